// The setting that holds the keys of webhooks.

import type { SettingParser } from '../../runtime/setting-parsers.ts';

/** Standard Webhooks: 24 to 64 bytes. */
const KEY = /^whsec_[A-Za-z0-9+/]{32,86}={0,2}$/;

const HINT =
  'whsec_ and 24 to 64 random bytes in base64, as from `openssl rand -base64 32`; several with commas';

export function webhookKeys(): SettingParser<readonly Buffer[]> {
  return {
    form: 'KEY,...',
    hint: HINT,
    secret: true,
    parse: (text) => {
      const keys = text.split(',').map((key) => key.trim());
      if (!keys.every((key) => KEY.test(key)))
        return { kind: 'invalid', problem: `is no key; write ${HINT}` };
      return { kind: 'valid', value: keys.map((key) => Buffer.from(key.slice('whsec_'.length), 'base64')) };
    },
  };
}
