// The first bytes that each side sends in a CONNECT tunnel.

import { type Fields, toFieldLines } from '../../transport/http1/fields.ts';

const REQUEST_LINE = /^[A-Z-]{3,16} \/[\x21-\x7e]* HTTP\/1\.[01]\r\n/;
const MAX_LINE_BYTES = 16 * 1_024;

/** The response that opens a tunnel. It has no framing headers (RFC 9110, 9.3.6). */
export function toEstablished(fields: Fields): string {
  return `HTTP/1.1 200 Connection established\r\n${toFieldLines(fields)}\r\n`;
}

/** Whether the first bytes of a client begin with a complete request line. */
export function beginsRequest(first: Buffer): boolean {
  return REQUEST_LINE.test(first.toString('latin1', 0, MAX_LINE_BYTES));
}
