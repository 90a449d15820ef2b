// The interface of body decoders, and their result for one read.

import type { Fields } from './fields.ts';

export const NO_BYTES: Buffer = Buffer.alloc(0);

/**
 * `data` is the body content in these bytes, without framing, up to the end or the first malformed byte. It may be
 * empty.
 */
export type BodyPiece =
  | { readonly kind: 'more' | 'malformed'; readonly data: Buffer }
  /** `rest` is the bytes after the message. */
  | { readonly kind: 'last'; readonly data: Buffer; readonly trailers: Fields; readonly rest: Buffer };

/** Decodes one body. */
export interface BodyDecoder {
  /** Decodes the next bytes, and may overwrite them. Call it again only after `more`. */
  read(bytes: Buffer): BodyPiece;
}
