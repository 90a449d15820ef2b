// A chunk: the units of a multi-cluster budget that the hub has leased to one cluster, for one key and period. Both
// sides store their totals in the budget's usage record, so totals and usage are written atomically.
// Invariant: values are immutable, so they can be compared by identity.

import { isMap } from '../common/plain-value.ts';

/**
 * The cluster's view of a chunk. The cluster may spend `leasedTotal - returned` units in the period. Both totals only
 * increase.
 */
export type Chunk = {
  /** Unique per record, so the hub can detect a cluster that lost its record, or two clusters with the same name. */
  readonly holder: string;
  /** Wall-clock time; MAX_SAFE_INTEGER for a budget that never resets. */
  readonly periodEndMs: number;
  readonly leasedTotal: number;
  readonly returned: number;
  /** The cluster's peak unspent balance in the period. It is an upper bound on the shares of the cluster's sidecars. */
  readonly most: number;
  /**
   * The wall-clock time at which an override expires and the budget shrinks. The cluster then returns its unspent
   * units.
   */
  readonly untilMs?: number | undefined;
};

/** The hub's view of a chunk. `leasedBefore` is the number of units leased to earlier holders, which count as spent. */
export type ChunkAccount = Chunk & {
  readonly cluster: string;
  readonly leasedBefore: number;
  readonly spent: number;
};

/** Validates JSON data as a Chunk. */
export function isChunk(data: unknown): data is Chunk {
  if (!isMap(data) || typeof data.holder !== 'string') return false;
  return [data.periodEndMs, data.leasedTotal, data.returned, data.most, data.untilMs ?? 0].every(isTotal);
}

/** Validates JSON data as a list of ChunkAccount. */
export function isChunkAccounts(data: unknown): data is readonly ChunkAccount[] {
  const isAccount = (each: unknown): boolean =>
    isMap(each) &&
    typeof each.cluster === 'string' &&
    [each.leasedBefore, each.spent].every(isTotal) &&
    isChunk(each);
  return Array.isArray(data) && data.every(isAccount);
}

function isTotal(data: unknown): boolean {
  return typeof data === 'number' && data >= 0;
}
