// What decoders make of the bytes of one read.

import type { Fields } from './fields.ts';

export const NO_BYTES: Buffer = Buffer.alloc(0);

/** `data` is the body in these bytes, without its framing, up to its end or to what is malformed. It may be empty. */
export type BodyPiece =
  | { readonly kind: 'more' | 'malformed'; readonly data: Buffer }
  /** `rest` is what follows the message. */
  | { readonly kind: 'last'; readonly data: Buffer; readonly trailers: Fields; readonly rest: Buffer };

/** Decodes one body. */
export interface BodyDecoder {
  /** Takes the next bytes, and may overwrite them. To be called again only after `more`. */
  read(bytes: Buffer): BodyPiece;
}
