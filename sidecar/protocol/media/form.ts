// Splits a multipart/form-data body (RFC 7578) into its parts, without copying. It accepts only forms that every server
// reads in the same way, because their fields set the price.

import type { Steps } from '../../../runtime/slices.ts';

export type FormPart = { readonly name: string; readonly value: Buffer };

/** No API that takes a form has nearly as many fields, or headers nearly as long. */
const MAX_PARTS = 1_024;
const MAX_HEAD_BYTES = 4_096;

const FORM_TYPE =
  /^multipart\/form-data(?:; *charset=[\w-]+)?; *boundary=(?:"([^"\\]{1,200})"|([^\s";,]{1,200}))(?:; *charset=[\w-]+)?$/i;
const DISPOSITION =
  /^content-disposition: *form-data; *name=(?:"([^"\\%]*)"|([\w[\].-]+))(?:; *filename\*?=(?:"[^"]*"|[^\s";]+))*$/i;
/** The other headers that do not change what a part means. */
const HARMLESS = /^content-(?:type:|length:|transfer-encoding: *(?:binary|8bit|7bit)$)/i;

/** The parts in their order. Undefined if the body is not such a form. */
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

/** `bytes` is all between two delimiters: a line break, headers, an empty line, the value and a line break. */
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
