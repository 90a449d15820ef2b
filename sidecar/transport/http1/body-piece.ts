// The interface of body decoders, and their result for one read.

import type { Fields } from './fields.ts';

export const NO_BYTES: Buffer = Buffer.alloc(0);

/**
 * The result of one read. `data` is the decoded body content, and may be empty. It extends to the end of the input, or
 * to the first malformed byte.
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
