// The first bytes that each side sends in a CONNECT tunnel.

import type { Duplex } from 'node:stream';
import { type Fields, toFieldLines } from '../../transport/http1/fields.ts';
import { isHelloComplete } from '../hosts/client-hello.ts';
import { detectProtocol } from '../hosts/first-bytes.ts';

const REQUEST_LINE = /^[A-Z-]{3,16} \/[\x21-\x7e]* HTTP\/1\.[01]\r\n/;
const TLS_HANDSHAKE = 0x16;
const MAX_LINE_BYTES = 16 * 1_024;

/** The response that opens a tunnel. It has no framing headers (RFC 9110, 9.3.6). */
export function toEstablished(fields: Fields): string {
  return `HTTP/1.1 200 Connection established\r\n${toFieldLines(fields)}\r\n`;
}

/** Whether the first bytes of a client begin with a complete request line. */
export function beginsRequest(first: Buffer): boolean {
  return REQUEST_LINE.test(first.toString('latin1', 0, MAX_LINE_BYTES));
}

/**
 * Calls `onRead` once with the client's first bytes, or with what it sent before it ended. If they begin TLS, they
 * include the whole first record, and `isHello` is true. The caller must take over the stream in `onRead`.
 */
export function readOpening(near: Duplex, onRead: (bytes: Buffer, isHello: boolean) => void): void {
  let bytes = Buffer.alloc(0);
  const finish = (isHello = false): void => {
    near.off('data', take).off('end', finish);
    onRead(bytes, isHello);
  };
  const take = (more: Buffer): void => {
    bytes = Buffer.concat([bytes, more]);
    const protocol = bytes[0] === TLS_HANDSHAKE ? detectProtocol(bytes.subarray(0, 3)) : 'other';
    if (protocol === 'other') finish();
    else if (isHelloComplete(bytes)) finish(true);
  };
  near.on('data', take).on('end', finish);
}
