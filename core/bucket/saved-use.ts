// How much of a bucket was used, as it outlives the process, and how much of that is still used later.

import type { BucketShape } from './bucket-shape.ts';
import type { Extras } from './extras.ts';
import { refilledUnits } from './refill.ts';

/** When a budget starts at 0 unless a call comes, by the wall clock, and under which `resetAfterIdle` that was set. */
export type IdleEnd = { readonly afterMs: number; readonly atMs: number };

/** The use of one bucket at one time. */
export type SavedUse = {
  /** Units used; below the truth never. */
  readonly used: number;
  /** When that was, by the wall clock. */
  readonly wallMs: number;
  /** The highest limit of a budget in its running period, and the end of that by the wall clock; 0 for other buckets. */
  readonly mostAllowed: number;
  readonly periodEndMs: number;
  /** Of a budget: what was given beyond `mostAllowed` in that period. */
  readonly extras?: Extras | undefined;
  readonly idleEnd?: IdleEnd | undefined;
};

/** What was saved of a bucket with a side may be older than what was used by this share of its window. */
const STALE_SHARE = 1 / 16;

/** Is it too old to stand for what such a bucket, with a side, was charged since? */
export function isOutdated({ wallMs }: SavedUse, lastsMs: number, nowWallMs: number): boolean {
  return nowWallMs - wallMs > lastsMs * STALE_SHARE;
}

/**
 * What a bucket that is no budget has got back since: whole units, and the numerator over the window of the one that is
 * being earned. When each unit comes back that a side keeps is not saved.
 */
export function regained(
  { wallMs }: Pick<SavedUse, 'wallMs'>,
  shape: BucketShape,
  nowWallMs: number,
): { readonly units: number; readonly part: number } {
  const elapsedMs = Math.max(0, nowWallMs - wallMs);
  if (shape.side === undefined) return refilledUnits(shape, elapsedMs);
  const isOver = elapsedMs >= shape.windowMs * (1 + STALE_SHARE);
  return { units: isOver ? Number.POSITIVE_INFINITY : 0, part: 0 };
}
