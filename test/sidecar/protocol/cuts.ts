// Splits bytes into chunks as a network might.

import * as fc from 'fast-check';

/** Splits the bytes at the given offsets. */
export function cutAt(bytes: Buffer, offsets: readonly number[]): readonly Buffer[] {
  const ends = [...offsets, bytes.length];
  return ends.map((end, index) => bytes.subarray(index === 0 ? 0 : ends[index - 1], end));
}

/** Splits the bytes into chunks of this size. The last may be shorter. */
export function inPieces(bytes: Buffer, pieceBytes: number): readonly Buffer[] {
  return cutAt(
    bytes,
    Array.from({ length: Math.ceil(bytes.length / pieceBytes) - 1 }, (_, index) => (index + 1) * pieceBytes),
  );
}

/** Splits the input into single bytes. */
export function bytewise(bytes: Buffer): readonly Buffer[] {
  return inPieces(bytes, 1);
}

/** The two extreme splits: one chunk, and single bytes. Equal results show that chunk boundaries do not matter. */
export function coarseAndFine(bytes: Buffer): readonly (readonly Buffer[])[] {
  return [[bytes], bytewise(bytes)];
}

/** The input as one chunk, as single bytes, and split in two at every offset. */
export function everyCut(bytes: Buffer): readonly (readonly Buffer[])[] {
  const places = Array.from({ length: bytes.length - 1 }, (_, index) => index + 1);
  return [...coarseAndFine(bytes), ...places.map((at) => cutAt(bytes, [at]))];
}

/** Generates arbitrary splits of `bytes`, including empty chunks. */
export function cutsOf(bytes: Buffer): fc.Arbitrary<readonly Buffer[]> {
  return fc.array(fc.nat(bytes.length), { maxLength: 8 }).map((offsets) =>
    cutAt(
      bytes,
      offsets.toSorted((a, b) => a - b),
    ),
  );
}
