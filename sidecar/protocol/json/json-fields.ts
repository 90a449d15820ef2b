// An object of which a few members matter.

import type { Steps } from '../../../runtime/slices.ts';
import { KeyTable, NO_KEY } from './json-keys.ts';
import type { JsonScan } from './json-scan.ts';

const OPEN_OBJECT = 0x7b;

const TYPE = new KeyTable(['type']);
const MAX_TYPE_BYTES = 64;

/**
 * Takes an object and hands each member that the table names to `read`, which must take its value; steps over all
 * others. A name that is given twice is a problem: parsers disagree about which one counts.
 */
export function readFields<Name extends string>(
  scan: JsonScan,
  keys: KeyTable<Name>,
  read: (name: Name) => void,
): void {
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = fieldToRead(scan, keys, seen);
    if (index !== NO_KEY) {
      seen |= 1 << index;
      read(keys.names[index] as Name); // An index of that table.
    }
  }
}

/**
 * The index of the member whose key was just taken. NO_KEY where its value is not to be read: it is stepped over, or is a problem.
 * `seen` has a bit for each index that was read before.
 */
function fieldToRead(scan: JsonScan, keys: KeyTable, seen: number): number {
  const index = scan.keyIn(keys);
  const name = index < 0 ? undefined : keys.names[index];
  if (name === undefined) scan.skip();
  else if ((seen & (1 << index)) === 0) return index;
  else scan.fail(`${name} is given twice`);
  return NO_KEY;
}

/** As `readFields` where an object comes next; any other value is stepped over. */
export function readFieldsIfObject<Name extends string>(
  scan: JsonScan,
  keys: KeyTable<Name>,
  read: (name: Name) => void,
): void {
  if (scan.peek() === OPEN_OBJECT) readFields(scan, keys, read);
  else scan.skip();
}

/** Takes the value of a field: at once, or in the steps that it returns. */
// biome-ignore lint/suspicious/noConfusingVoidType: most have nothing to return
export type FieldReader<Name> = (name: Name) => Steps<unknown> | void;

/** As `readFields`, in steps. */
export function* readFieldsInSteps<Name extends string>(
  scan: JsonScan,
  keys: KeyTable<Name>,
  read: FieldReader<Name>,
): Steps {
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = fieldToRead(scan, keys, seen);
    if (index !== NO_KEY) {
      seen |= 1 << index;
      const steps = read(keys.names[index] as Name); // An index of that table.
      if (steps !== undefined) yield* steps;
    }
    if (scan.isDue()) yield;
  }
}

/** As `readFieldsIfObject`, in steps. */
export function* readObjectInSteps<Name extends string>(
  scan: JsonScan,
  keys: KeyTable<Name>,
  read: FieldReader<Name>,
): Steps {
  if (scan.peek() === OPEN_OBJECT) yield* readFieldsInSteps(scan, keys, read);
  else scan.skip();
}

/** Takes any value: the `type` of an object that has one, '' where that is no short text. */
export function* takeType(scan: JsonScan): Steps<string | undefined> {
  let type: string | undefined;
  yield* readObjectInSteps(scan, TYPE, () => {
    type = scan.readString(MAX_TYPE_BYTES) ?? '';
  });
  return type;
}
