// Edits a body by replacing byte ranges. All other bytes stay as they are.

/** Replaces `removedBytes` bytes at offset `at` with `inserted`. */
export type Splice = { readonly at: number; readonly removedBytes: number; readonly inserted: string };

/**
 * Returns a copy of the body with the splices applied. They must not overlap. Without splices, returns the body itself.
 */
export function applySplices(body: Buffer, splices: readonly Splice[]): Buffer {
  return splices.length === 0 ? body : Buffer.concat(splicedParts(body, splices));
}

/** Like `applySplices`, but returns parts that share their bytes with the body. */
export function splicedParts(body: Buffer, splices: readonly Splice[]): Buffer[] {
  const parts: Buffer[] = [];
  let from = 0;
  for (const { at, removedBytes, inserted } of splices.toSorted((a, b) => a.at - b.at)) {
    parts.push(body.subarray(from, at), Buffer.from(inserted));
    from = at + removedBytes;
  }
  return [...parts, body.subarray(from)];
}
