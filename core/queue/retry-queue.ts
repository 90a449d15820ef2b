// Assigns retry times to denied callers. Each gets the next position in the queue of its bucket, so callers that obey
// Retry-After do not collide. An assigned time is a promise. retry-time.ts computes the times.

import type { Slot } from '../bucket/bucket-shape.ts';
import { isKept, nextDueMs, type Promised, type Promises, type WantedPlace } from './retry-time.ts';

/** Most promises per bucket. Further callers get the time at the end of the queue, which then no longer moves. */
export const MAX_PROMISES = 1_024;

/** Most promises of all buckets together, apart from FEW_PROMISES for each: about 10 MB. */
export const MAX_ALL_PROMISES = 65_536;

/** Every bucket may keep this many promises, so that a flood at other buckets cannot take its queue away. */
export const FEW_PROMISES = 8;

/** A retry that is later than this counts as a new call. */
export const PROMISE_EXPIRY_MS = 5_000;

type Line = Promises & { readonly promises: Promised[]; readonly byCaller: Map<number, Promised> };

/** The retry times promised to denied callers, by bucket. */
export class RetryQueue {
  readonly #lines = new Map<Slot, Line>();
  #promises = 0;

  /**
   * The time at which this caller should retry, in whole milliseconds.
   *
   * A caller that retries early gets the same time again, unless it now needs more. A caller on time can still be
   * denied, if a call without a promise took the units. It then gets the first time at which the other promises leave
   * it enough.
   */
  promise(slot: Slot, wanted: WantedPlace, nowMs: number): number {
    const line = this.#lineOf(slot, nowMs);
    const { callerHash, amount } = wanted;
    const promised = line.byCaller.get(callerHash);
    if (promised !== undefined && isKept(promised, wanted, nowMs)) {
      promised.toldMs = toldMs(promised, wanted, nowMs);
      return promised.toldMs;
    }
    if (promised !== undefined) this.#counted(line, () => take(line, promised));
    const wasPutOff = promised !== undefined;
    const dueMs = nextDueMs(line, wanted, wasPutOff, nowMs);
    const told = Math.min(dueMs, wanted.latestMs ?? dueMs);
    if (this.#hasRoom(line))
      this.#counted(line, () =>
        add(line, { callerHash, amount, dueMs, isReturning: wasPutOff, toldMs: told }),
      );
    return told;
  }

  /** A dry run of `promise`. */
  preview(slot: Slot, wanted: WantedPlace, nowMs: number): number {
    const promises = (this.#lines.get(slot)?.promises ?? []).filter((each) => !isExpired(each, nowMs));
    const promised = promises.find(({ callerHash }) => callerHash === wanted.callerHash);
    if (promised !== undefined && isKept(promised, wanted, nowMs)) return toldMs(promised, wanted, nowMs);
    const others = promises.filter((each) => each !== promised);
    const dueMs = nextDueMs({ promises: others, end: undefined }, wanted, promised !== undefined, nowMs);
    return Math.min(dueMs, wanted.latestMs ?? dueMs);
  }

  /** True if this caller has a promise that is due and has not expired. */
  isExpected(slot: Slot, callerHash: number, nowMs: number): boolean {
    const promised = this.#lines.get(slot)?.byCaller.get(callerHash);
    return promised !== undefined && promised.toldMs <= nowMs && !isExpired(promised, nowMs);
  }

  /** The number of promises in all queues. */
  get promises(): number {
    return this.#promises;
  }

  /** The number of buckets with a queue. */
  get size(): number {
    return this.#lines.size;
  }

  /** True if any caller has a promise for this bucket. */
  has(slot: Slot): boolean {
    return this.#lines.has(slot);
  }

  /** Fulfils the caller's promise. Its next call is a new call. */
  keep(slot: Slot, callerHash: number): void {
    const line = this.#lines.get(slot);
    const promised = line?.byCaller.get(callerHash);
    if (line === undefined || promised === undefined) return;
    this.#counted(line, () => take(line, promised));
    if (line.promises.length === 0) this.#lines.delete(slot);
  }

  /** Drops the promises of a bucket that was evicted, or whose limit has changed. */
  forget(slot: Slot): void {
    this.#promises -= this.#lines.get(slot)?.promises.length ?? 0;
    this.#lines.delete(slot);
  }

  /** Drops promises that have expired. */
  sweep(nowMs: number): void {
    for (const [slot, line] of this.#lines) {
      this.#counted(line, () => dropExpired(line, nowMs));
      if (line.promises.length === 0) this.#lines.delete(slot);
    }
  }

  #hasRoom({ promises: { length } }: Line): boolean {
    return length < FEW_PROMISES || (length < MAX_PROMISES && this.#promises < MAX_ALL_PROMISES);
  }

  #counted(line: Line, change: () => void): void {
    this.#promises -= line.promises.length;
    change();
    this.#promises += line.promises.length;
  }

  #lineOf(slot: Slot, nowMs: number): Line {
    const line = this.#lines.get(slot);
    if (line !== undefined) {
      this.#counted(line, () => dropExpired(line, nowMs));
      return line;
    }
    const created: Line = { promises: [], byCaller: new Map(), end: undefined };
    this.#lines.set(slot, created);
    return created;
  }
}

/**
 * The time to announce to a caller that keeps its position: the same as before until that has passed, then the rest.
 */
function toldMs(promised: Promised, { latestMs = promised.dueMs }: WantedPlace, nowMs: number): number {
  return nowMs < promised.toldMs ? promised.toldMs : Math.min(promised.dueMs, latestMs);
}

function add(line: Line, promised: Promised): void {
  let at = line.promises.length;
  while (at > 0 && (line.promises[at - 1] as Promised).dueMs > promised.dueMs) at--;
  line.promises.splice(at, 0, promised);
  line.end = undefined;
  line.byCaller.set(promised.callerHash, promised);
}

function take(line: Line, promised: Promised): void {
  line.promises.splice(line.promises.indexOf(promised), 1);
  line.end = undefined;
  line.byCaller.delete(promised.callerHash);
}

function isExpired({ dueMs }: Promised, nowMs: number): boolean {
  return dueMs + PROMISE_EXPIRY_MS < nowMs;
}

function dropExpired(line: Line, nowMs: number): void {
  let expired = 0;
  for (const promised of line.promises) {
    if (!isExpired(promised, nowMs)) break;
    line.byCaller.delete(promised.callerHash);
    expired += 1;
  }
  if (expired === 0) return;
  line.promises.splice(0, expired);
  line.end = undefined;
}
