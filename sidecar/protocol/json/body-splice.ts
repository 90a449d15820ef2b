// The only changes that we may make to a body.

/** Bytes to put in the place of `removedBytes` bytes at `at`. */
export type Splice = { readonly at: number; readonly removedBytes: number; readonly inserted: string };

/** A copy of the body with these splices in it, which do not overlap; all other bytes are the same. Without any it is the body itself. */
export function applySplices(body: Buffer, splices: readonly Splice[]): Buffer {
  return splices.length === 0 ? body : Buffer.concat(splicedParts(body, splices));
}

/** The same in parts, which share their bytes with the body. */
export function splicedParts(body: Buffer, splices: readonly Splice[]): Buffer[] {
  const parts: Buffer[] = [];
  let from = 0;
  for (const { at, removedBytes, inserted } of splices.toSorted((a, b) => a.at - b.at)) {
    parts.push(body.subarray(from, at), Buffer.from(inserted));
    from = at + removedBytes;
  }
  return [...parts, body.subarray(from)];
}
