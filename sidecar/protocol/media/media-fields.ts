// The fields of a request for images, audio or video. These APIs take the same fields as JSON or as a form.

import type { Steps } from '../../../runtime/slices.ts';
import { readFieldsInSteps, readObjectInSteps } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import { scanOf } from '../json/json-outline.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { takeNull } from '../read-request/request-fields.ts';
import { readForm } from './form.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
/** Longer values are only measured. Speech takes 4,096 characters, of up to 12 bytes each as JSON. */
const MAX_TEXT_BYTES = 65_536;

export type MediaField = {
  /** A string, number or boolean as text. Undefined for anything else, or if it is very long. */
  readonly text: string | undefined;
  /** The value as it was sent; of a list in a form, the last. */
  readonly bytes: Buffer;
  /** The items of a list; otherwise 1. */
  readonly items: number;
};

/** A field that is absent or null has no entry. */
export type MediaFields<Name extends string> = ReadonlyMap<Name, MediaField>;

/** Which fields are read. */
export type FieldNames<Name extends string> = {
  readonly names: readonly Name[];
  /** Those that a form may repeat, with or without `[]`. */
  readonly lists?: readonly Name[];
  /** A JSON object whose members count as fields of the body. */
  readonly inner?: string;
};

/** Returns a reader of such bodies. It returns undefined for a body that is malformed or names a field twice. */
export function createFieldReader<Name extends string>({
  names,
  lists = [],
  inner,
}: FieldNames<Name>): (body: Buffer, contentType: string) => Steps<MediaFields<Name> | undefined> {
  const keys = new JsonKeyTable(names);
  const outerKeys = new JsonKeyTable<string>(inner === undefined ? names : [...names, inner]);
  return function* (body, contentType) {
    if (/^multipart\//i.test(contentType)) return yield* readFormFields(body, contentType, { names, lists });
    const scan = yield* scanOf(body);
    const fields = new Map<Name, MediaField>();
    const read = (name: Name): Steps => readJsonField(scan, fields, name);
    yield* readFieldsInSteps(scan, outerKeys, (name) =>
      name === inner ? readObjectInSteps(scan, keys, read) : read(name as Name),
    );
    return scan.atEnd() ? fields : undefined;
  };
}

function* readFormFields<Name extends string>(
  body: Buffer,
  contentType: string,
  { names, lists }: Required<Omit<FieldNames<Name>, 'inner'>>,
): Steps<MediaFields<Name> | undefined> {
  const parts = yield* readForm(body, contentType);
  const fields = new Map<Name, MediaField>();
  for (const { name: written, value } of parts ?? []) {
    const name = names.find((each) => each === written.replace(/\[\d*\]$/, ''));
    if (name === undefined) continue;
    const items = 1 + (fields.get(name)?.items ?? 0);
    if (!lists.includes(name) && (items > 1 || name !== written)) return undefined;
    fields.set(name, {
      text: value.length > MAX_TEXT_BYTES ? undefined : value.toString(),
      bytes: value,
      items,
    });
  }
  return parts && fields;
}

function* readJsonField<Name>(scan: JsonScan, fields: Map<Name, MediaField>, name: Name): Steps {
  if (takeNull(scan)) return;
  if (fields.has(name)) scan.fail('a field is given twice');
  const first = scan.peek();
  const start = scan.pos;
  let text: string | undefined;
  let items = 1;
  if (first === QUOTE) text = scan.readString(MAX_TEXT_BYTES);
  else if (first === OPEN_ARRAY) items = yield* countItems(scan);
  else if (scan.skip() && first !== OPEN_OBJECT)
    text = scan.bytes.toString('latin1', start, Math.min(scan.pos, start + 64));
  fields.set(name, { text, bytes: scan.bytes.subarray(start, scan.pos), items });
}

function* countItems(scan: JsonScan): Steps<number> {
  let items = 0;
  scan.enterArray();
  while (scan.nextItem() && scan.skip()) {
    items += 1;
    if (scan.isDue()) yield;
  }
  return items;
}

/** More than any provider takes, and small enough that products of such counts stay exact. */
const MAX_COUNT = 10_000;

/** A field as a whole number from 0 on, rounded up; `absent` without the field. NaN if it is anything else. */
export function countOf(field: MediaField | undefined, absent: number): number {
  if (field === undefined) return absent;
  const count = /^\d+(?:\.\d+)?$/.test(field.text ?? '') ? Math.ceil(Number(field.text)) : Number.NaN;
  return count <= MAX_COUNT ? count : Number.NaN;
}

/** A field as text; `absent` without the field, and '' if it is not text. */
export function wordOf(field: MediaField | undefined, absent: string): string {
  return field === undefined ? absent : (field.text ?? '');
}
