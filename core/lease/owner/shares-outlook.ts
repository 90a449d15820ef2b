// Predicts what a reserve request can expect from buckets whose units are leased out or set aside.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Call } from '../../call/call.ts';
import type { ReserveRequest } from '../protocol/reserve-messages.ts';
import { DISCONNECTION_SWEEP_MS, HALF_OF_RATE } from '../protocol/safety.ts';
import type { BucketShares } from './bucket-shares.ts';

/** The fields of a reserve request that shares depend on. */
export type CallAtOwner = Pick<ReserveRequest, 'rules' | 'cost'> & {
  readonly sidecar: string;
  readonly call: Call;
  /** When the request reached the owner. */
  readonly sinceMs: number;
};

/** The expected availability of leased buckets for a reserve request. */
export type SharesOutlook = {
  /** Keyed by bucket row: units that the request must leave for other sidecars. */
  readonly forOthers: ReadonlyMap<BucketIndex, number>;
  /**
   * The buckets that have set aside the allowance of the request's own sidecar. That sidecar is only late, so their
   * rate is expected to recover.
   */
  readonly recovering: readonly BucketIndex[];
  /** The deadline for other sidecars to return the missing units. */
  readonly comesByMs: number;
  /**
   * True if the request comes from a new sidecar and lacks units of a lightly used rate, while a new owner is still
   * determining how much of that rate remains. A denial at this point could be based on usage that never happened.
   * Existing sidecars can use their fallback allowances in the meantime.
   */
  readonly isUnknown: boolean;
};

/**
 * For a slow limit, returns the time at which a call stops waiting for set-aside units. The units are released when
 * their sidecars report, which is expected soon. `returnedMs` is when a sidecar last reconnected.
 */
export function releasedByMs(
  { limitShares, free }: BucketShares,
  units: number,
  returnedMs: number,
  nowMs: number,
): number {
  if (!free.limit.isSlow || free.level >= units || free.level + free.aside < units)
    return Number.NEGATIVE_INFINITY;
  // Keep waiting while the whole limit is set aside, because a denial could not give an accurate retry time.
  if (limitShares.missingEqual === HALF_OF_RATE) return nowMs + DISCONNECTION_SWEEP_MS;
  const { tuning, takeover } = limitShares.owner;
  return Math.max(returnedMs + tuning.recall.slowWaitMs, takeover.reportedByMs);
}

/** See `SharesOutlook.isUnknown`. `returnedMs` is when a sidecar last reconnected. */
export function isLevelUnknown(
  bucket: BucketShares,
  sidecar: string,
  returnedMs: number,
  nowMs: number,
): boolean {
  const { limitShares } = bucket;
  const { limit, rule } = limitShares;
  const { tuning, takeover } = limitShares.owner;
  if (nowMs >= takeover.startedAtMs + tuning.requests.missingTimeoutMs || !limitShares.isNewAmongOld(sidecar))
    return false;
  // Do not hold under `failureMode: Open`, because a sidecar that times out allows the call itself.
  if (limit.isSlow || rule.shadow || rule.failureMode === 'Open' || !bucket.granter.isLight(nowMs))
    return false;
  const knownMs = Math.max(returnedMs + tuning.recall.slowWaitMs, bucket.emptyAtMs + limit.fillMs);
  return limitShares.missingEqual > 0 || nowMs < knownMs;
}
