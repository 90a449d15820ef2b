// Reads the conversation that a response continues: an id, or an object with an id.

import type { Steps } from '../../../../runtime/slices.ts';
import { readFieldsInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { readId } from '../../read-request/request-fields.ts';

const OPEN_OBJECT = 0x7b;
const KEYS = new JsonKeyTable(['id']);

/** Consumes the value of `conversation`. Returns its id, or undefined if it is null or has none. */
export function* readConversation(scan: JsonScan): Steps<string | undefined> {
  if (scan.peek() !== OPEN_OBJECT) return readId(scan);
  let id: string | undefined;
  yield* readFieldsInSteps(scan, KEYS, () => {
    id = readId(scan);
  });
  return id;
}
