// Encodes and decodes invoke-with-response-stream events. Each has the form `{"bytes":"…"}`, where the value is the
// model's native event in base64.

import { KeySearch } from '../../json/key-search.ts';

export const CHUNK = 'chunk';

const QUOTE = 0x22;
const BYTES = new KeySearch('bytes');

/** Decodes the model event in the payload `bytes[start, end)`. Returns an empty buffer if there is none. */
export function decodeChunk(bytes: Buffer, start: number, end: number): Buffer {
  const from = base64At(bytes, start, end);
  const quote = bytes.indexOf(QUOTE, from);
  return Buffer.from(bytes.toString('latin1', from, quote < 0 ? end : Math.min(quote, end)), 'base64');
}

/** Like `decodeChunk`, for a payload that arrives in fragments. The first fragment must contain the key. */
export function createChunkDecoder(take: (decoded: Buffer) => void): (piece: Buffer) => void {
  /** Leftover characters of an incomplete base64 group; undefined before the first fragment. */
  let carried: string | undefined;
  let isOver = false;
  return (piece) => {
    if (isOver) return;
    const from = carried === undefined ? base64At(piece, 0, piece.length) : 0;
    const quote = piece.indexOf(QUOTE, from);
    isOver = quote >= 0;
    // JSON may escape a slash.
    const text =
      (carried ?? '') + piece.toString('latin1', from, isOver ? quote : piece.length).replaceAll('\\', '');
    const length = isOver ? text.length : text.length - (text.length % 4);
    carried = text.slice(length);
    take(Buffer.from(text.slice(0, length), 'base64'));
  };
}

/** Encodes a model event as a frame payload. */
export function encodeChunk(json: string): string {
  return `{"bytes":"${Buffer.from(json).toString('base64')}"}`;
}

/** Returns the offset at which the base64 value starts, or `end` if there is no value. */
function base64At(bytes: Buffer, start: number, end: number): number {
  const key = BYTES.find(bytes, start, end);
  return key < 0 ? end : Math.min(BYTES.valueOfFound(bytes, key, end) + 1, end);
}
