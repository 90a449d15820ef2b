// The fields of a request for images, audio or video. These APIs take the same fields as JSON or as a form.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { readFieldsInSteps, readObjectInSteps } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import { scanOf } from '../json/json-outline.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { consumeNull } from '../read-request/request-fields.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
/**
 * Maximum size of a value that is decoded; longer values are only measured. Speech input may have 4,096 characters, of
 * up to 12 bytes each in JSON.
 */
const MAX_TEXT_BYTES = 65_536;

export type MediaField = {
  /** A string, number or boolean as text. Undefined for anything else, or if it is very long. */
  readonly text: string | undefined;
  /** The raw value. For a repeated form field, the last value. */
  readonly bytes: Buffer;
  /** The number of items for a list; otherwise 1. */
  readonly items: number;
};

/** The parsed fields by name. A field that is absent or null has no entry. */
export type MediaFields<Name extends string> = ReadonlyMap<Name, MediaField>;

/** Which fields are read. */
export type FieldNames<Name extends string> = {
  readonly names: readonly Name[];
  /** Fields that a form may repeat, with or without `[]`. */
  readonly lists?: readonly Name[];
  /** A JSON object whose members count as fields of the body. */
  readonly inner?: string;
};

type FormPart = { readonly name: string; readonly value: Buffer };

/** Limits on the number of form parts and their header size. They are far above what any API uses. */
const MAX_PARTS = 1_024;
const MAX_HEAD_BYTES = 4_096;

const FORM_TYPE =
  /^multipart\/form-data(?:; *charset=[\w-]+)?; *boundary=(?:"([^"\\]{1,200})"|([^\s";,]{1,200}))(?:; *charset=[\w-]+)?$/i;
const DISPOSITION =
  /^content-disposition: *form-data; *name=(?:"([^"\\%]*)"|([\w[\].-]+))(?:; *filename\*?=(?:"[^"]*"|[^\s";]+))*$/i;
/** Matches the other part headers that do not affect how a part is interpreted. */
const HARMLESS = /^content-(?:type:|length:|transfer-encoding: *(?:binary|8bit|7bit)$)/i;

/**
 * Returns a parser for JSON and form bodies. It returns undefined for a body that is malformed or has a duplicate
 * field.
 */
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
  if (consumeNull(scan)) return;
  if (fields.has(name)) scan.fail('a field is specified more than once');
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

/** The maximum count. It exceeds what any provider accepts, and is small enough that products of counts stay exact. */
const MAX_COUNT = 10_000;

/**
 * Parses a field as a non-negative integer, rounding up. Returns `absent` if it is missing, and NaN if it is invalid.
 */
export function countOf(field: MediaField | undefined, absent: number): number {
  if (field === undefined) return absent;
  const count = /^\d+(?:\.\d+)?$/.test(field.text ?? '') ? Math.ceil(Number(field.text)) : Number.NaN;
  return count <= MAX_COUNT ? count : Number.NaN;
}

/** Returns a field's text, `absent` if it is missing, or '' if it is not text. */
export function wordOf(field: MediaField | undefined, absent: string): string {
  return field === undefined ? absent : (field.text ?? '');
}

// Splits a multipart/form-data body (RFC 7578) into its parts, without copying. The form fields determine the price, so
// a form is accepted only if every server would parse it the same way.

/** Returns the parts in order, or undefined if the body is not an unambiguous form. */
export function* readForm(body: Buffer, contentType: string): Steps<FormPart[] | undefined> {
  const [, quoted, boundary = quoted] = FORM_TYPE.exec(contentType) ?? [];
  if (boundary === undefined) return undefined;
  const delimiter = Buffer.from(`--${boundary}`, 'latin1');
  if (!body.subarray(0, delimiter.length).equals(delimiter)) return undefined;
  const parts: FormPart[] = [];
  let start = delimiter.length;
  // After the last delimiter come two dashes, and perhaps a line break.
  while (body.length - start > 4 && parts.length < MAX_PARTS) {
    const end = body.indexOf(delimiter, start);
    const part = end < 0 ? undefined : toPart(body.subarray(start, end));
    if (part === undefined) return undefined;
    parts.push(part);
    start = end + delimiter.length;
    yield;
  }
  return /^--(?:\r\n)?$/.test(body.toString('latin1', start, start + 5)) ? parts : undefined;
}

/** `bytes` is everything between two delimiters: a line break, headers, an empty line, the value and a line break. */
function toPart(bytes: Buffer): FormPart | undefined {
  const headEnd = bytes.subarray(0, MAX_HEAD_BYTES).indexOf('\r\n\r\n');
  const valueEnd = bytes.length - 2;
  if (headEnd < 0 || headEnd + 4 > valueEnd || bytes.toString('latin1', valueEnd) !== '\r\n')
    return undefined;
  const [before, ...lines] = bytes.toString('latin1', 0, headEnd).split('\r\n');
  if (before !== '' || lines.some((line) => /[\r\n]/.test(line))) return undefined;
  const [disposition = '', ...others] = lines.filter((line) => !HARMLESS.test(line));
  const [, quoted, name = quoted] = DISPOSITION.exec(disposition) ?? [];
  if (name === undefined || others.length > 0) return undefined;
  return { name, value: bytes.subarray(headEnd + 4, valueEnd) };
}
