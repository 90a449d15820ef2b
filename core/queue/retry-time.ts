// The time that the next caller in a line is told.
//
// A line plays its bucket ahead: from the real level now, through every promise in the order of their times, to the
// moment at which the bucket would be empty after all of them (the theoretical arrival time of GCRA). What a newcomer
// took, a refund gave back or a caller never came for is thus in the next answer. A bucket earns nothing beyond its size
// while a caller is awaited, so one without room to spare is played as empty at the caller's time, not before. A bucket
// whose units come back one by one is played so instead (window-room.ts).

import { roomAtMs, type WindowRoom } from '../bucket/window-room.ts';

/** Callers may be late by a tenth of their place before the bucket lacks what they did not take in time. */
const SPACING = 1.1;

/**
 * Jitter is upward only and at most this share of one place, and never above 5 s. With the spacing, N callers refused
 * together are all told a time within 1.2 N places (and a millisecond each where places are that short); 1.25 N is what
 * backpressure.md allows.
 */
const JITTER_SHARE = 0.1;
const MAX_JITTER_MS = 5_000;

/**
 * The bucket holds enough so long before a caller comes who was put off: more than the error of the arithmetic here, less
 * than the millisecond in which times are told.
 */
const ROUNDING_MS = 1e-3;

/** A bucket that earns evenly. Milliseconds; fractions are kept. */
type EvenBucket = {
  /** Since when the bucket has been empty, had it earned all it holds since then; later than now for debt. */
  readonly emptyAtMs: number;
  readonly msPerUnit: number;
  /** How long the bucket earns its size; Infinity where lateness loses nothing. */
  readonly capacityMs: number;
};

/** A bucket whose units each come back some time after they were taken. */
type WindowBucket = { readonly room: WindowRoom; readonly msPerUnit: number };

/** What a refused caller asks of a bucket, and how the bucket stands. */
export type WantedPlace = (EvenBucket | WindowBucket) & {
  /** Names the caller: a 32-bit number. */
  readonly callerHash: number;
  readonly amount: number;
  /** Before this time the call cannot pass whoever else stays away. A guess, such as the wait for a gauge, is none. */
  readonly leastMs: number;
  /** When the bucket could serve it if nobody else was promised a place. */
  readonly earliestMs: number;
  /** Whoever stands further behind is told this time first. Absent where it would only be told again then. */
  readonly latestMs?: number | undefined;
};

/** What a caller takes, and when. */
type Place = { readonly amount: number; readonly dueMs: number };

/** A caller who was promised a place. */
export type Promised = Place & {
  readonly callerHash: number;
  /** It came in time once and was refused nevertheless. */
  readonly isReturning: boolean;
  /** When it was told to come: at its time, or before that as long as it stands far behind. */
  toldMs: number;
};

/** Who was promised a place at one bucket. */
export type Promises = {
  /** Ascending by time. */
  readonly promises: readonly Promised[];
  /** When the bucket would be empty behind all of them, remembered: a flood asks a long line again and again. */
  end: (EvenBucket & { readonly endMs: number; readonly validUntilMs: number }) | undefined;
};

/** Whoever comes early is told the same time again, unless it cannot pass by then. */
export function isKept({ dueMs }: Promised, { leastMs }: WantedPlace, nowMs: number): boolean {
  return nowMs < dueMs && leastMs <= dueMs;
}

/** The time for a caller who is not among those who were promised one. */
export function nextDueMs(line: Promises, wanted: WantedPlace, wasPutOff: boolean, nowMs: number): number {
  const gapMs = wasPutOff ? firstGapMs(line.promises, wanted, nowMs) : undefined;
  if (gapMs !== undefined) return gapMs;
  return Math.max(wanted.earliestMs, Math.ceil(endMs(line, wanted, nowMs))) + jitterMs(wanted);
}

/** When the bucket holds the amount behind everybody who was promised a place. */
function endMs(line: Promises, wanted: WantedPlace, nowMs: number): number {
  if (line.promises.length === 0) return wanted.earliestMs;
  if ('room' in wanted) return roomBehindMs(line.promises, wanted);
  return emptyBehindMs(line, wanted, nowMs) + wanted.amount * wanted.msPerUnit * SPACING;
}

/** When the bucket would be empty behind everybody. */
function emptyBehindMs(line: Promises, bucket: EvenBucket, nowMs: number): number {
  const { emptyAtMs, msPerUnit, capacityMs } = bucket;
  const { end } = line;
  const isSame = end?.emptyAtMs === emptyAtMs && end.msPerUnit === msPerUnit && end.capacityMs === capacityMs;
  if (end !== undefined && isSame && nowMs <= end.validUntilMs) return end.endMs;
  let endMs = emptyAtMs;
  for (const promised of line.promises)
    endMs = emptyAfter(promised, { emptyMs: endMs, nowMs, msPerUnit, capacityMs });
  // Until the first of them is due, the time now plays no part.
  const validUntilMs = Math.max(nowMs, line.promises[0]?.dueMs ?? nowMs);
  line.end = { emptyAtMs, msPerUnit, capacityMs, endMs, validUntilMs };
  return endMs;
}

/**
 * The first time, in whole milliseconds, at which the bucket holds the amount before somebody else comes for it; undefined
 * where that would fail a caller who was put off once already. Whoever was not can be put off once.
 */
function firstGapMs(promises: readonly Promised[], wanted: WantedPlace, nowMs: number): number | undefined {
  if ('room' in wanted)
    return Math.max(wanted.earliestMs, Math.ceil(roomBehindMs(promises.filter(isReturning), wanted)));
  const { amount, earliestMs, ...bucket } = wanted;
  let gapMs: number | undefined;
  let emptyMs = bucket.emptyAtMs;
  const holdsMs = (units: number): number => emptyMs + units * bucket.msPerUnit + ROUNDING_MS;
  const serve = (each: Place): void => {
    emptyMs = emptyAfter(each, { ...bucket, emptyMs, nowMs });
  };
  for (const promised of promises) {
    const dueMs = Math.max(earliestMs, Math.ceil(holdsMs(amount)));
    // Whoever is told the same millisecond may come first.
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

/** When the bucket has room behind these callers, each of whom may be late by as much as `SPACING` says. */
function roomBehindMs(
  promises: readonly Promised[],
  { room, msPerUnit, amount }: WindowBucket & Pick<WantedPlace, 'amount'>,
): number {
  const lastsMs = room.lastsMs + msPerUnit * (SPACING - 1);
  return roomAtMs({ ...room, lastsMs }, promises, amount);
}

function isReturning(promised: Promised): boolean {
  return promised.isReturning;
}

/** When the bucket would be empty after this promise, if it would be at `emptyMs` before. */
function emptyAfter(
  { amount, dueMs }: Place,
  at: {
    readonly emptyMs: number;
    readonly nowMs: number;
    readonly msPerUnit: number;
    readonly capacityMs: number;
  },
): number {
  return Math.max(at.emptyMs, Math.max(at.nowMs, dueMs) - at.capacityMs) + amount * at.msPerUnit;
}

function jitterMs({ amount, msPerUnit, callerHash }: WantedPlace): number {
  const most = Math.min(amount * msPerUnit * JITTER_SHARE, MAX_JITTER_MS);
  return Math.floor(most * ((callerHash >>> 0) / 2 ** 32));
}
