// The use of a bucket as it persists across restarts, and how much of it still counts later.
// Invariant: saved use may be above the true use, but never below. So a restart gives no units away.

import type { BucketShape } from './bucket-shape.ts';
import type { SetBack } from './budget-period.ts';
import type { Chunk, ChunkAccount } from './chunk.ts';
import type { Extras } from './extras.ts';
import { refilledUnits } from './refill.ts';

/** `resetAfterIdle` (`afterMs`), and the wall-clock time at which it resets the budget unless a call comes. */
export type IdleEnd = {
  readonly afterMs: number;
  readonly atMs: number;
  /** What `atMs` was before the clock was set back. */
  readonly formerMs?: number | undefined;
};

/** The use of one bucket at one time. */
export type SavedUse = {
  readonly used: number;
  /** When `used` units were used, by the wall clock. */
  readonly wallMs: number;
  /** The highest limit in the running period, and the wall-clock end of a budget's period (otherwise 0). */
  readonly mostAllowed: number;
  readonly periodEndMs: number;
  /** The extra amounts of a budget in that period. */
  readonly extras?: Extras | undefined;
  readonly idleEnd?: IdleEnd | undefined;
  readonly setBack?: SetBack | undefined;
  /** Of a budget over all clusters: the chunk in a cluster, or the clusters' accounts at the hub. */
  readonly chunk?: Chunk | undefined;
  readonly accounts?: readonly ChunkAccount[] | undefined;
};

/** The saved use of a window bucket may be older than its latest charge by this fraction of the window. */
const STALE_FRACTION = 1 / 16;

/** True if the saved use of a window bucket is too old to cover a charge that is made now. */
export function isOutdated({ wallMs }: SavedUse, windowMs: number, nowWallMs: number): boolean {
  return nowWallMs - wallMs > windowMs * STALE_FRACTION;
}

/** True if all saved use of a window bucket has come back. The time of each unit is not saved, so all last alike. */
export function hasExpired(
  { wallMs }: Pick<SavedUse, 'wallMs'>,
  windowMs: number,
  nowWallMs: number,
): boolean {
  return nowWallMs - wallMs >= windowMs * (1 + STALE_FRACTION);
}

/** The whole units that a bucket has got back since, and the numerator of the next unit. Not for budgets. */
export function regained(
  saved: Pick<SavedUse, 'wallMs'>,
  shape: BucketShape,
  nowWallMs: number,
): { readonly units: number; readonly part: number } {
  if (shape.side === undefined) return refilledUnits(shape, Math.max(0, nowWallMs - saved.wallMs));
  return { units: hasExpired(saved, shape.windowMs, nowWallMs) ? Number.POSITIVE_INFINITY : 0, part: 0 };
}
