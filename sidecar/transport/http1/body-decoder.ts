// Chooses the body decoder for a framing.

import { type BodyDecoder, type BodyPiece, NO_BYTES } from './body-piece.ts';
import { ChunkDecoder } from './chunk-decoder.ts';
import { NO_FIELDS } from './fields.ts';
import type { BodyFraming } from './head.ts';

/**
 * Creates the decoder for a body. If the body ends when its connection closes, the decoder never returns a `last`
 * piece.
 */
export function createBodyDecoder(framing: BodyFraming): BodyDecoder {
  if (framing === 'chunked') return new ChunkDecoder();
  return new LengthDecoder(framing === 'until-close' ? Number.POSITIVE_INFINITY : framing);
}

class LengthDecoder implements BodyDecoder {
  #missingBytes: number;

  constructor(length: number) {
    this.#missingBytes = length;
  }

  read(bytes: Buffer): BodyPiece {
    const end = this.#missingBytes;
    this.#missingBytes -= bytes.length;
    if (bytes.length < end) return { kind: 'more', data: bytes };
    if (bytes.length === end) return { kind: 'last', data: bytes, trailers: NO_FIELDS, rest: NO_BYTES };
    return { kind: 'last', data: bytes.subarray(0, end), trailers: NO_FIELDS, rest: bytes.subarray(end) };
  }
}
