// Assigns retry times to denied callers. Each gets the next position in its bucket's queue, so callers that honor
// Retry-After do not collide. An assigned time is called a promise. retry-time.ts computes the times.
//
// Many callers never retry, such as the users of a web service, and their positions would lengthen every later wait
// without bound. Each queue therefore tracks how many of its promises expire unused. While that rate is high, a caller
// gets a position only after it has retried once. Until then its promise is tentative: it has a time, but does not
// delay other callers.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import {
  keepsPromisedTime,
  nextDueMs,
  type PromiseList,
  type RetryPromise,
  type RetryRequest,
} from './retry-time.ts';

/**
 * Maximum number of promised retry times per bucket. Further callers all get the time at the end of the queue, without
 * extending it.
 */
export const MAX_PROMISES = 1_024;

/**
 * Maximum number of promised retry times across all buckets, which takes about 10 MB. Each bucket may still have
 * FEW_PROMISES beyond this limit.
 */
export const MAX_ALL_PROMISES = 65_536;

/** The number of promises guaranteed to every bucket, so that a flood at other buckets cannot crowd out its queue. */
export const FEW_PROMISES = 8;

/** A retry that arrives more than this long after its promised time counts as a new call. */
export const PROMISE_EXPIRY_MS = 5_000;

/**
 * The no-show threshold. New promises are tentative while more than one recent caller, and more than this fraction of
 * them, never retried.
 */
const MAX_ABSENT_SHARE = 0.25;

/** The decay applied per caller, so that roughly the last 64 count. */
const DECAY = 63 / 64;

/** The retry times promised to denied callers, by bucket. */
export class RetryQueue {
  readonly #queues = new Map<BucketIndex, BucketQueue>();
  #promises = 0;

  /**
   * Returns the time at which this caller should retry, in whole milliseconds.
   *
   * A caller that retries early gets the same time again, unless it now needs more units. A caller that retries on time
   * can still be denied, if a call without a promise took the units. It then gets the earliest time at which enough
   * units remain after the other promises.
   */
  promise(row: BucketIndex, wanted: RetryRequest, nowMs: number): number {
    const queue = this.#queues.getOrInsertComputed(row, () => new BucketQueue());
    this.#counted(queue, () => queue.dropExpired(nowMs));
    const { callerHash, amount } = wanted;
    const promised = queue.byCaller.get(callerHash);
    if (promised !== undefined && keepsPromisedTime(promised, wanted, nowMs)) {
      promised.hasCome ||= nowMs >= promised.announcedMs;
      promised.announcedMs = announcedMs(promised, wanted, nowMs);
      return promised.announcedMs;
    }
    if (promised !== undefined) this.#counted(queue, () => queue.redeem(promised));
    const isReturning = promised !== undefined;
    const dueMs = nextDueMs(queue, wanted, isReturning, nowMs);
    const announced = Math.min(dueMs, wanted.latestMs ?? dueMs);
    if (!this.#hasRoom(queue)) this.#counted(queue, () => queue.dropTentative(nowMs));
    if (this.#hasRoom(queue))
      this.#counted(queue, () =>
        queue.add({ callerHash, amount, dueMs, isReturning, announcedMs: announced, hasCome: false }),
      );
    return announced;
  }

  /** A dry run of `promise`. */
  preview(row: BucketIndex, wanted: RetryRequest, nowMs: number): number {
    const queue = this.#queues.get(row);
    const known = queue?.byCaller.get(wanted.callerHash);
    const promised = known === undefined || isExpired(known, nowMs) ? undefined : known;
    if (promised !== undefined && keepsPromisedTime(promised, wanted, nowMs))
      return announcedMs(promised, wanted, nowMs);
    const others = (queue?.promises ?? []).filter((each) => each !== promised && !isExpired(each, nowMs));
    const dueMs = nextDueMs({ promises: others, end: undefined }, wanted, promised !== undefined, nowMs);
    return Math.min(dueMs, wanted.latestMs ?? dueMs);
  }

  /**
   * The number of queue positions ahead of this caller. If the caller has no promised retry time, this is the length of
   * the queue.
   */
  aheadOf(row: BucketIndex, callerHash: number): number {
    const queue = this.#queues.get(row);
    if (queue === undefined) return 0;
    const ownMs = queue.byCaller.get(callerHash)?.dueMs ?? Number.POSITIVE_INFINITY;
    return 1 + queue.promises.findLastIndex(({ dueMs }) => dueMs < ownMs);
  }

  /** True if this caller has a promise that is due and has not expired. */
  isExpected(row: BucketIndex, callerHash: number, nowMs: number): boolean {
    const promised = this.#queues.get(row)?.byCaller.get(callerHash);
    return promised !== undefined && promised.announcedMs <= nowMs && !isExpired(promised, nowMs);
  }

  /** The number of promises in all queues. */
  get promises(): number {
    return this.#promises;
  }

  /** The number of buckets with a queue. */
  get size(): number {
    return this.#queues.size;
  }

  /** True if any caller has a promise for this bucket. */
  has(row: BucketIndex): boolean {
    return this.#queues.has(row);
  }

  /** Records that the caller has retried and is held, so that it does not count as a no-show if its promise expires. */
  noteHeld(row: BucketIndex, callerHash: number): void {
    const promised = this.#queues.get(row)?.byCaller.get(callerHash);
    if (promised !== undefined) promised.hasCome = true;
  }

  /** Marks the caller's promised retry as fulfilled, so that its next call counts as a new call. */
  keep(row: BucketIndex, callerHash: number, nowMs: number): void {
    const queue = this.#queues.get(row);
    const promised = queue?.byCaller.get(callerHash);
    if (queue === undefined || promised === undefined) return;
    this.#counted(queue, () => {
      queue.redeem(promised);
      // Drop expired promises now. Otherwise the next sweep would count all the no-shows in a row, and overestimate
      // their proportion.
      queue.dropExpired(nowMs);
    });
    if (queue.size === 0) this.#queues.delete(row);
  }

  /** Drops the promises of a bucket that was evicted, or whose limit has changed. */
  forget(row: BucketIndex): void {
    this.#promises -= this.#queues.get(row)?.size ?? 0;
    this.#queues.delete(row);
  }

  /** Drops promises that have expired. */
  sweep(nowMs: number): void {
    for (const [row, queue] of this.#queues) {
      this.#counted(queue, () => queue.dropExpired(nowMs));
      if (queue.size === 0) this.#queues.delete(row);
    }
  }

  #hasRoom({ size }: BucketQueue): boolean {
    return size < FEW_PROMISES || (size < MAX_PROMISES && this.#promises < MAX_ALL_PROMISES);
  }

  #counted(queue: BucketQueue, change: () => void): void {
    this.#promises -= queue.size;
    change();
    this.#promises += queue.size;
  }
}

/** The promises for one bucket. Each is in `byCaller`, and in either `promises` or `#tentative`, ascending by time. */
class BucketQueue implements PromiseList {
  /** The promises that hold a position. */
  promises: RetryPromise[] = [];
  end: PromiseList['end'] = undefined;
  readonly byCaller = new Map<number, RetryPromise>();
  readonly #tentative: RetryPromise[] = [];
  /** A decaying count of the promises that have ended. */
  #ended = 0;
  /** A decaying count of the promises that ended because the caller never retried. */
  #absent = 0;

  get size(): number {
    return this.byCaller.size;
  }

  add(promised: RetryPromise): void {
    this.byCaller.set(promised.callerHash, promised);
    if (this.#areManyAbsent && !isProven(promised)) this.#addTentative(promised);
    else {
      insert(this.promises, promised);
      this.end = undefined;
    }
  }

  /** Removes the promise of a caller that has retried. */
  redeem(promised: RetryPromise): void {
    const list = this.promises.includes(promised) ? this.promises : this.#tentative;
    list.splice(list.indexOf(promised), 1);
    this.end = undefined;
    this.byCaller.delete(promised.callerHash);
    this.#count(false);
  }

  dropExpired(nowMs: number): void {
    this.#dropFirst(this.#tentative, countExpired(this.#tentative, nowMs));
    const expired = countExpired(this.promises, nowMs);
    if (expired === 0) return;
    this.#dropFirst(this.promises, expired);
    this.end = undefined;
  }

  /**
   * Makes room for a new promise by dropping a tentative one, if there is any. It drops an overdue one if possible, and
   * otherwise the latest.
   */
  dropTentative(nowMs: number): void {
    if ((this.#tentative[0]?.dueMs ?? nowMs) < nowMs) this.#dropFirst(this.#tentative, 1);
    else {
      const latest = this.#tentative.pop();
      if (latest !== undefined) this.byCaller.delete(latest.callerHash);
    }
  }

  get #areManyAbsent(): boolean {
    return this.#absent > Math.max(1, MAX_ABSENT_SHARE * this.#ended);
  }

  /** Drops overdue promises. If there were too many no-shows, callers that have never retried lose their positions. */
  #dropFirst(list: RetryPromise[], count: number): void {
    if (count === 0) return;
    const wereManyAbsent = this.#areManyAbsent;
    for (const { callerHash, hasCome } of list.splice(0, count)) {
      this.byCaller.delete(callerHash);
      this.#count(!hasCome);
    }
    if (wereManyAbsent || !this.#areManyAbsent) return;
    for (const promised of this.promises) if (!isProven(promised)) this.#addTentative(promised);
    this.promises = this.promises.filter(isProven);
    this.end = undefined;
  }

  /** A tentative promise has no queue position, and keeps only its announced time. */
  #addTentative(promised: RetryPromise): void {
    promised.dueMs = promised.announcedMs;
    insert(this.#tentative, promised);
  }

  #count(isAbsent: boolean): void {
    this.#ended = DECAY * this.#ended + 1;
    this.#absent = DECAY * this.#absent + Number(isAbsent);
  }
}

/**
 * Returns the retry time to report to a caller that keeps its queue position. The previously reported time is repeated
 * until it has passed. After that, the actual due time is reported, capped at `latestMs`.
 */
function announcedMs(
  promised: RetryPromise,
  { latestMs = promised.dueMs }: RetryRequest,
  nowMs: number,
): number {
  return nowMs < promised.announcedMs ? promised.announcedMs : Math.min(promised.dueMs, latestMs);
}

/** True if the caller has retried before, and so is expected to retry again. */
function isProven({ isReturning, hasCome }: RetryPromise): boolean {
  return isReturning || hasCome;
}

function insert(list: RetryPromise[], promised: RetryPromise): void {
  list.splice(1 + list.findLastIndex(({ dueMs }) => dueMs <= promised.dueMs), 0, promised);
}

function isExpired({ dueMs }: RetryPromise, nowMs: number): boolean {
  return dueMs + PROMISE_EXPIRY_MS < nowMs;
}

function countExpired(list: readonly RetryPromise[], nowMs: number): number {
  const at = list.findIndex((promised) => !isExpired(promised, nowMs));
  return at === -1 ? list.length : at;
}
