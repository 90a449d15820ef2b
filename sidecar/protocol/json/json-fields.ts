// Reads selected members of a JSON object, and skips the rest.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { JsonKeyTable, NO_KEY } from './json-keys.ts';
import type { Item, JsonScan } from './json-scan.ts';

const OPEN_OBJECT = 0x7b;

const TYPE = new JsonKeyTable(['type']);
const MAX_TYPE_BYTES = 64;
const TYPES = new WeakMap<Item, { readonly type: string | undefined; readonly values: number }>();

/**
 * Consumes an object. Calls `read` for each member in `keys`, and skips all others. `read` must consume the member's
 * value. A duplicate name is an error, because parsers disagree about which one wins.
 */
export function readFields<Name extends string>(
  scan: JsonScan,
  keys: JsonKeyTable<Name>,
  read: (name: Name) => void,
): void {
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = fieldToRead(scan, keys, seen);
    if (index !== NO_KEY) {
      seen |= 1 << index;
      read(keys.names[index] as Name); // The index comes from the same table.
    }
  }
}

/**
 * Looks up the key that was just consumed, and returns its index in `keys`. Returns NO_KEY if the member was skipped or
 * is invalid. `seen` has a bit set for each index that was already read.
 */
function fieldToRead(scan: JsonScan, keys: JsonKeyTable, seen: number): number {
  const index = scan.keyIn(keys);
  const name = index < 0 ? undefined : keys.names[index];
  if (name === undefined) scan.skip();
  else if ((seen & (1 << index)) === 0) return index;
  else scan.fail(`${name} is specified more than once`);
  return NO_KEY;
}

/** Like `readFields` if the next value is an object. Skips any other value. */
export function readFieldsIfObject<Name extends string>(
  scan: JsonScan,
  keys: JsonKeyTable<Name>,
  read: (name: Name) => void,
): void {
  if (scan.peek() === OPEN_OBJECT) readFields(scan, keys, read);
  else scan.skip();
}

/** Consumes the value of a field. It either does so synchronously, or returns the steps that do so. */
// biome-ignore lint/suspicious/noConfusingVoidType: most have nothing to return
export type FieldReader<Name> = (name: Name) => Steps<unknown> | void;

/** Like `readFields`, but in steps. */
export function* readFieldsInSteps<Name extends string>(
  scan: JsonScan,
  keys: JsonKeyTable<Name>,
  read: FieldReader<Name>,
): Steps {
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = fieldToRead(scan, keys, seen);
    if (index !== NO_KEY) {
      seen |= 1 << index;
      const steps = read(keys.names[index] as Name); // The index comes from the same table.
      if (steps !== undefined) yield* steps;
    }
    if (scan.isDue()) yield;
  }
}

/** Like `readFieldsIfObject`, but in steps. */
export function* readObjectInSteps<Name extends string>(
  scan: JsonScan,
  keys: JsonKeyTable<Name>,
  read: FieldReader<Name>,
): Steps {
  if (scan.peek() === OPEN_OBJECT) yield* readFieldsInSteps(scan, keys, read);
  else scan.skip();
}

/** Consumes any value, and returns its bytes without copying them. */
export function consumeValue(scan: JsonScan): Buffer {
  scan.peek();
  const start = scan.pos;
  scan.skip();
  return scan.bytes.subarray(start, scan.pos);
}

/**
 * Consumes any value. If the value is an object with a `type` field, returns that field. Returns '' if the field is not
 * a short string.
 */
export function* consumeType(scan: JsonScan): Steps<string | undefined> {
  const item = scan.peekItem();
  const known = item && TYPES.get(item);
  if (item && known && scan.pass(item, known.values)) return known.type;
  const valuesBefore = scan.values;
  let type: string | undefined;
  yield* readObjectInSteps(scan, TYPE, () => {
    type = scan.readString(MAX_TYPE_BYTES) ?? '';
  });
  if (item && scan.problem === undefined) TYPES.set(item, { type, values: scan.values - valuesBefore });
  return type;
}
