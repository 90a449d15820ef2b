// A chunk: the units of a budget over all clusters that the hub has leased to one cluster, for one key and period.
// Both ends save their totals in the budget's use record, so totals and use are one write.
// Invariant: a value never changes, so the same object means the same totals.

import { isMap } from '../common/plain-value.ts';

/** A chunk at its cluster, which may spend `leasedTotal - returned` units in the period. Both totals only rise. */
export type Chunk = {
  /** New for each record. So the hub notices a cluster that has lost its record, and two with one name. */
  readonly holder: string;
  /** By the wall clock; MAX_SAFE_INTEGER for a budget that never resets. */
  readonly periodEndMs: number;
  readonly leasedTotal: number;
  readonly returned: number;
  /** The most that the cluster has held unspent in the period. Its sidecars' shares stay within that. */
  readonly most: number;
  /** When an override ends and lowers the amount, by the wall clock. The cluster then returns what it holds. */
  readonly untilMs?: number | undefined;
};

/** A chunk at the hub. `leasedBefore` of its units went to earlier holders, and count as spent. */
export type ChunkAccount = Chunk & {
  readonly cluster: string;
  readonly leasedBefore: number;
  readonly spent: number;
};

/** Checks JSON data. */
export function isChunk(data: unknown): data is Chunk {
  if (!isMap(data) || typeof data.holder !== 'string') return false;
  return [data.periodEndMs, data.leasedTotal, data.returned, data.most, data.untilMs ?? 0].every(isTotal);
}

/** Checks JSON data. */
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
