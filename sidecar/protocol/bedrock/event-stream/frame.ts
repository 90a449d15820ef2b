// One frame of an Amazon event stream (https://smithy.io/2.0/aws/amazon-eventstream.html). Numbers are big-endian:
//
//   frame length (4) | headers length (4) | CRC-32 so far (4) | headers | payload | CRC-32 so far (4)
//
// Checksums are written but not checked: the client checks those of the frames that it gets.

import { crc32 } from 'node:zlib';

export const EVENT_STREAM_TYPE = 'application/vnd.amazon.eventstream';

export const PRELUDE_BYTES = 12;
export const CHECKSUM_BYTES = 4;
/** A payload has at most 24 MiB, and the headers at most 128 KiB. */
const MAX_FRAME_BYTES = PRELUDE_BYTES + 128 * 1_024 + 24 * 1_024 * 1_024 + CHECKSUM_BYTES;

/** A pseudo event type for an exception or error frame, which ends the stream. */
export const FAILURE = '!';

const STRING = 7;
/** The size of a header's value, by its type. -1 means that the value starts with its length, in two bytes. */
const VALUE_BYTES = [0, 0, 1, 2, 4, 8, -1, -1, 8, 16];

/** Returns the length of the frame at offset `at`, or 0 if its prelude is invalid. The prelude must be complete. */
export function frameBytesAt(bytes: Buffer, at: number): number {
  const frameBytes = bytes.readUInt32BE(at);
  const isValid = frameBytes <= MAX_FRAME_BYTES && payloadAt(bytes, at) - at + CHECKSUM_BYTES <= frameBytes;
  return isValid ? frameBytes : 0;
}

/** Returns the payload offset of the frame at offset `at`. The prelude must be complete. */
export function payloadAt(bytes: Buffer, at: number): number {
  return at + PRELUDE_BYTES + bytes.readUInt32BE(at + 4);
}

/** The event type in the headers of a frame, or `FAILURE`; '' if there is none. Never throws. */
export function eventTypeOf(headers: Buffer): string {
  let [type, isEvent] = ['', true];
  for (let at = 0; at < headers.length;) {
    const typeAt = at + 1 + (headers[at] ?? 0);
    const end = valueEnd(headers, typeAt);
    const name = headers.toString('latin1', at + 1, typeAt);
    if (name === ':event-type') type = headers.toString('latin1', typeAt + 3, end);
    if (name === ':message-type') isEvent = headers.toString('latin1', typeAt + 3, end) === 'event';
    at = end;
  }
  return isEvent ? type : FAILURE;
}

/**
 * Returns the end offset of a header value. `typeAt` is the offset of its type byte. For an unknown type, returns the
 * end of the headers.
 */
function valueEnd(headers: Buffer, typeAt: number): number {
  const size = VALUE_BYTES[headers[typeAt] ?? VALUE_BYTES.length];
  if (size === undefined || (size < 0 && typeAt + 3 > headers.length)) return headers.length;
  return size < 0 ? typeAt + 3 + headers.readUInt16BE(typeAt + 1) : typeAt + 1 + size;
}

/** Writes an event, or an exception, with a JSON payload. `type` is ASCII. */
export function toFrame(kind: 'event' | 'exception', type: string, json: string): Buffer {
  const headers = Buffer.concat([
    toHeader(`:${kind}-type`, type),
    toHeader(':content-type', 'application/json'),
    toHeader(':message-type', kind),
  ]);
  const frame = Buffer.concat([
    Buffer.alloc(PRELUDE_BYTES),
    headers,
    Buffer.from(json),
    Buffer.alloc(CHECKSUM_BYTES),
  ]);
  frame.writeUInt32BE(frame.length, 0);
  frame.writeUInt32BE(headers.length, 4);
  for (const end of [PRELUDE_BYTES - CHECKSUM_BYTES, frame.length - CHECKSUM_BYTES])
    frame.writeUInt32BE(crc32(frame.subarray(0, end)), end);
  return frame;
}

function toHeader(name: string, value: string): Buffer {
  return Buffer.from([name.length, ...Buffer.from(name), STRING, 0, value.length, ...Buffer.from(value)]);
}
