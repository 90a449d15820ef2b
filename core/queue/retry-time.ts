// Computes the retry time for the next caller in a retry queue.
//
// The bucket is simulated from its real level now, through every promise in order of time. That gives the moment at
// which it would be empty after all of them: the theoretical arrival time of GCRA. Each result thus reflects new calls,
// refunds, and callers that never retried.
//
// A bucket stops refilling at its capacity. So a bucket without spare capacity counts as empty at the caller's time,
// not before. Buckets whose units return one by one are simulated in window-room.ts.

import { roomAtMs, type WindowRoom } from '../bucket/window-room.ts';

/**
 * Retry times are spaced 10 % further apart than necessary, so that a late caller does not cause the next one to fail.
 */
const SPACING = 1.1;

/**
 * The maximum jitter, as a fraction of one queue position. Jitter is always positive, and at most 5 s. With the
 * spacing, N callers that are denied together all get a time within 1.2 N positions, plus up to a millisecond each for
 * very short positions. The required bound is 1.25 N.
 */
const JITTER_SHARE = 0.1;
const MAX_JITTER_MS = 5_000;

/**
 * A safety margin for callers that retry on time and are denied again. It is larger than the floating-point error here,
 * and smaller than the 1 ms resolution of reported retry times.
 */
const ROUNDING_MS = 1e-3;

/** A bucket that refills evenly. Times are fractional milliseconds. */
type EvenBucket = {
  /**
   * The time at which the level was 0, extrapolated from the refill rate. It is in the future if the bucket is in debt.
   */
  readonly emptyAtMs: number;
  readonly msPerUnit: number;
  /** The time to refill from empty to full; Infinity if no refill is lost when a caller retries late. */
  readonly capacityMs: number;
};

/** A bucket in which each unit returns a fixed time after it was taken. */
type WindowBucket = { readonly room: WindowRoom; readonly msPerUnit: number };

/** What a denied caller needs from a bucket, and the bucket's state. */
export type RetryRequest = (EvenBucket | WindowBucket) & {
  /** Identifies the caller: a 32-bit number. */
  readonly callerHash: number;
  readonly amount: number;
  /**
   * A hard lower bound on when the call can pass, even without other callers. Estimated waits, such as a gauge's, are
   * not included.
   */
  readonly leastMs: number;
  /** When the bucket could serve the call if there were no other promises. */
  readonly earliestMs: number;
  /**
   * The latest retry time to report, even if the caller's position is later. Absent if a retry at that time would only
   * be denied again.
   */
  readonly latestMs?: number | undefined;
};

/** The units that a caller will take, and when. */
type PlannedCharge = { readonly amount: number; readonly dueMs: number };

/** A retry time promised to one caller. */
export type RetryPromise = {
  readonly callerHash: number;
  readonly amount: number;
  dueMs: number;
  /** True if the caller has retried on time and was denied anyway. */
  readonly isReturning: boolean;
  /**
   * The retry time that was reported to the caller. It equals `dueMs`, but may be earlier if the caller is far back in
   * the queue.
   */
  announcedMs: number;
  /**
   * True if the caller has already retried but is still waiting, because it is held or its position is later in the
   * queue.
   */
  hasCome: boolean;
};

/** The promises for one bucket. */
export type PromiseList = {
  /** Sorted by time. */
  readonly promises: readonly RetryPromise[];
  /**
   * When the bucket would be empty after all promises. Cached, because a flood queries a long queue again and again.
   */
  end: (EvenBucket & { readonly endMs: number; readonly validUntilMs: number }) | undefined;
};

/**
 * Whether a caller that retries early keeps its promised time. It does, unless the call could not be allowed by that
 * time.
 */
export function keepsPromisedTime(
  { dueMs }: RetryPromise,
  { leastMs }: RetryRequest,
  nowMs: number,
): boolean {
  return nowMs < dueMs && leastMs <= dueMs;
}

/** The retry time for a caller that has no promise in this queue. */
export function nextDueMs(
  queue: PromiseList,
  wanted: RetryRequest,
  wasDelayed: boolean,
  nowMs: number,
): number {
  const gapMs = wasDelayed ? firstGapMs(queue.promises, wanted, nowMs) : undefined;
  if (gapMs !== undefined) return gapMs;
  return Math.max(wanted.earliestMs, Math.ceil(endMs(queue, wanted, nowMs))) + jitterMs(wanted);
}

/** The time at which the bucket will have the requested amount, after serving all promised retries. */
function endMs(queue: PromiseList, wanted: RetryRequest, nowMs: number): number {
  if (queue.promises.length === 0) return wanted.earliestMs;
  if ('room' in wanted) return roomBehindMs(queue.promises, wanted);
  return emptyBehindMs(queue, wanted, nowMs) + wanted.amount * wanted.msPerUnit * SPACING;
}

/** When the bucket would be empty after serving all promises. */
function emptyBehindMs(queue: PromiseList, bucket: EvenBucket, nowMs: number): number {
  const { emptyAtMs, msPerUnit, capacityMs } = bucket;
  const { end } = queue;
  const isSame = end?.emptyAtMs === emptyAtMs && end.msPerUnit === msPerUnit && end.capacityMs === capacityMs;
  if (end !== undefined && isSame && nowMs <= end.validUntilMs) return end.endMs;
  let endMs = emptyAtMs;
  for (const promised of queue.promises)
    endMs = emptyAfter(promised, { emptyMs: endMs, nowMs, msPerUnit, capacityMs });
  // The result does not depend on the current time until the first promise is due.
  const validUntilMs = Math.max(nowMs, queue.promises[0]?.dueMs ?? nowMs);
  queue.end = { emptyAtMs, msPerUnit, capacityMs, endMs, validUntilMs };
  return endMs;
}

/**
 * Finds the first whole millisecond at which the bucket has the requested amount before another caller is due. Using
 * that gap may delay other callers, but each may be delayed only once. Returns undefined if a caller would be delayed a
 * second time.
 */
function firstGapMs(
  promises: readonly RetryPromise[],
  wanted: RetryRequest,
  nowMs: number,
): number | undefined {
  if ('room' in wanted)
    return Math.max(wanted.earliestMs, Math.ceil(roomBehindMs(promises.filter(isReturning), wanted)));
  const { amount, earliestMs, ...bucket } = wanted;
  let gapMs: number | undefined;
  let emptyMs = bucket.emptyAtMs;
  const holdsMs = (units: number): number => emptyMs + units * bucket.msPerUnit + ROUNDING_MS;
  const serve = (each: PlannedCharge): void => {
    emptyMs = emptyAfter(each, { ...bucket, emptyMs, nowMs });
  };
  for (const promised of promises) {
    const dueMs = Math.max(earliestMs, Math.ceil(holdsMs(amount)));
    // Require a strictly earlier time, because a caller due in the same millisecond may arrive first.
    if (gapMs === undefined && dueMs < promised.dueMs) {
      gapMs = dueMs;
      serve({ amount, dueMs });
    }
    if (gapMs !== undefined && promised.isReturning && holdsMs(promised.amount) > promised.dueMs)
      return undefined;
    serve(promised);
  }
  return gapMs;
}

/**
 * The time at which the bucket has room after serving these callers. Each caller is assumed to be as late as `SPACING`
 * allows.
 */
function roomBehindMs(
  promises: readonly RetryPromise[],
  { room, msPerUnit, amount }: WindowBucket & Pick<RetryRequest, 'amount'>,
): number {
  const lastsMs = room.lastsMs + msPerUnit * (SPACING - 1);
  return roomAtMs({ ...room, lastsMs }, promises, amount);
}

function isReturning(promised: RetryPromise): boolean {
  return promised.isReturning;
}

/**
 * Returns the time at which the bucket is empty after serving this promise. `emptyMs` is the corresponding time before
 * serving it.
 */
function emptyAfter(
  { amount, dueMs }: PlannedCharge,
  at: {
    readonly emptyMs: number;
    readonly nowMs: number;
    readonly msPerUnit: number;
    readonly capacityMs: number;
  },
): number {
  return Math.max(at.emptyMs, Math.max(at.nowMs, dueMs) - at.capacityMs) + amount * at.msPerUnit;
}

function jitterMs({ amount, msPerUnit, callerHash }: RetryRequest): number {
  const most = Math.min(amount * msPerUnit * JITTER_SHARE, MAX_JITTER_MS);
  return Math.floor(most * ((callerHash >>> 0) / 2 ** 32));
}
