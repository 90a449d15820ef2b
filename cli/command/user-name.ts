// The one rule for a user's name on the command line. It is that of a gateway, so a command can name every caller.

import { CLEAN_ID, MAX_ID_LENGTH } from '../../core/call/call.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';

const HINT = `1 to ${MAX_ID_LENGTH} characters, without ASCII control characters`;

/** Parses a user's name, or a glob of such names. */
export function userName(form: 'NAME' | 'GLOB'): SettingParser<string> {
  return {
    form,
    hint: HINT,
    secret: false,
    parse: (text) =>
      CLEAN_ID.test(text)
        ? { kind: 'valid', value: text }
        : { kind: 'invalid', problem: `must have ${HINT}` },
  };
}
