// Caches the latin1 text of a body chunk. The writer, the usage reader and the tool rules each need this text, one
// after another.

import { NO_BYTES } from './body-piece.ts';

/** The size of one read. A slice of a larger buffer is not cached, because it would retain the entire buffer. */
const MAX_KEPT_BYTES = 64 * 1_024;

let lastPiece = NO_BYTES;
let lastText = '';

/** One character for each byte. A piece must not change after it was passed here. */
export function latin1Of(piece: Buffer): string {
  if (piece === lastPiece) return lastText;
  const text = piece.toString('latin1');
  if (piece.buffer.byteLength > MAX_KEPT_BYTES) return text;
  lastPiece = piece;
  lastText = text;
  return text;
}
