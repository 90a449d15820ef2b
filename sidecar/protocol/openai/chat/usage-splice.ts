// Builds the edit that makes a streamed request ask for usage, if the client did not and the body is unambiguous.

import type { Steps } from '../../../../runtime/slices.ts';
import type { Splice } from '../../json/body-splice.ts';
import { readFieldsInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';

const LOWER_F = 0x66;
const LOWER_N = 0x6e;
const OPEN_OBJECT = 0x7b;

const OPTION_KEYS = new JsonKeyTable(['include_usage']);

/**
 * Consumes the value of `stream_options`. Returns the splice that makes it ask for usage. Returns undefined if it
 * already does, or if the value is invalid, which the provider will report.
 */
export function* readStreamOptions(scan: JsonScan): Steps<Splice | undefined> {
  const first = scan.peek();
  const at = scan.pos;
  if (first !== OPEN_OBJECT) {
    scan.skip();
    return first === LOWER_N ? { at, removedBytes: 4, inserted: '{"include_usage":true}' } : undefined;
  }
  let splice: Splice | undefined = {
    at: at + 1,
    removedBytes: 0,
    inserted: scan.isEmpty() ? '"include_usage":true' : '"include_usage":true,',
  };
  yield* readFieldsInSteps(scan, OPTION_KEYS, () => {
    const isFalse = scan.peek() === LOWER_F;
    splice = isFalse ? { at: scan.pos, removedBytes: 5, inserted: 'true' } : undefined;
    scan.skip();
  });
  return splice;
}

/** The splice for a body without `stream_options` whose last member ends before the `}` at `at`. */
export function addStreamOptions(at: number): Splice {
  return { at, removedBytes: 0, inserted: ',"stream_options":{"include_usage":true}' };
}
