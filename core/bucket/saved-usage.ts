// The persisted usage of a bucket, and how it decays over time.
// Invariant: saved usage may exceed actual usage but is never lower, so a restart never frees units.

import type { BucketShape } from './bucket-shape.ts';
import type { SetBack } from './budget-period.ts';
import type { Chunk, ChunkAccount } from './chunk.ts';
import type { Extras } from './extras.ts';
import { refilledUnits } from './refill.ts';
import type { SkippedUsage } from './skipped-usage.ts';

/**
 * The idle expiry of a budget. `afterMs` is the `resetAfterIdle` duration. `atMs` is the wall-clock time at which the
 * budget resets unless another call arrives.
 */
export type IdleEnd = {
  readonly afterMs: number;
  readonly atMs: number;
  /** The value of `atMs` before the clock was set back. */
  readonly formerMs?: number | undefined;
};

/** A snapshot of a bucket's usage. */
export type SavedUsage = {
  readonly used: number;
  /** The wall-clock time at which `used` was measured. */
  readonly wallMs: number;
  /**
   * `mostAllowed` is the highest limit in the current period. `periodEndMs` is the wall-clock end of a budget's period,
   * or 0 for other buckets.
   */
  readonly mostAllowed: number;
  readonly periodEndMs: number;
  /** The top-ups of a budget in that period. */
  readonly extras?: Extras | undefined;
  readonly idleEnd?: IdleEnd | undefined;
  readonly setBack?: SetBack | undefined;
  readonly skipped?: readonly SkippedUsage[] | undefined;
  /** For a budget that has run short: what its next call needs. See needs.ts. */
  readonly needed?: number | undefined;
  /** For a multi-cluster budget: the cluster's chunk or, at the hub, the accounts of all clusters. */
  readonly chunk?: Chunk | undefined;
  readonly accounts?: readonly ChunkAccount[] | undefined;
};

/** How far a window bucket's saved usage may lag behind its latest charge, as a fraction of the window. */
const STALE_FRACTION = 1 / 16;

/** True if the saved usage of a window bucket is too old to cover a charge that is made now. */
export function isOutdated({ wallMs }: SavedUsage, windowMs: number, nowWallMs: number): boolean {
  return nowWallMs - wallMs > windowMs * STALE_FRACTION;
}

/**
 * Whether all saved usage of a window bucket has expired. Per-unit times are not saved, so all units expire together.
 */
export function hasExpired(
  { wallMs }: Pick<SavedUsage, 'wallMs'>,
  windowMs: number,
  nowWallMs: number,
): boolean {
  return nowWallMs - wallMs >= windowMs * (1 + STALE_FRACTION);
}

/**
 * Returns how much has refilled since the usage was saved: the whole units, and the numerator of the fractional unit.
 * Not valid for budgets.
 */
export function regained(
  saved: Pick<SavedUsage, 'wallMs'>,
  shape: BucketShape,
  nowWallMs: number,
): { readonly units: number; readonly part: number } {
  if (shape.side === undefined) return refilledUnits(shape, Math.max(0, nowWallMs - saved.wallMs));
  return { units: hasExpired(saved, shape.windowMs, nowWallMs) ? Number.POSITIVE_INFINITY : 0, part: 0 };
}

/**
 * Returns the usage that a bucket with this capacity inherits. The usage is capped so that the policy edit adds no
 * debt, as when a limit is lowered.
 */
export function fitUsage(use: SavedUsage, capacity: number): SavedUsage {
  return { ...use, used: Math.min(use.used, capacity + Math.max(0, use.used - use.mostAllowed)) };
}
