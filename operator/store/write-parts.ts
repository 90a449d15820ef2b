// Splits a large set of changes into several writes.

import { MAX_WRITE_BYTES, MAX_WRITE_CHANGES, type StoreChange } from './store.ts';

/** Room that each write leaves for the caller's fence. */
const SPARE_CHANGES = 8;
const SPARE_BYTES = 4_096;

/** Splits changes, in order, into batches that each fit one write. A change that is too large gets its own batch. */
export function toWriteParts(changes: Iterable<StoreChange>, maxBytes = MAX_WRITE_BYTES): StoreChange[][] {
  const parts: StoreChange[][] = [];
  let bytes = 0;
  for (const change of changes) {
    const size =
      Buffer.byteLength(change.key) + (change.kind === 'put' ? Buffer.byteLength(change.value) : 0);
    const part = parts.at(-1);
    const fits = bytes + size <= maxBytes - SPARE_BYTES;
    if (part === undefined || !fits || part.length >= MAX_WRITE_CHANGES - SPARE_CHANGES) {
      parts.push([change]);
      bytes = size;
    } else {
      part.push(change);
      bytes += size;
    }
  }
  return parts;
}
