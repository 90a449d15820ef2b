// Assigns retry times to denied callers. Each gets the next position in the queue of its bucket, so callers that obey
// Retry-After do not collide. An assigned time is a promise. retry-time.ts computes the times.

import type { Slot } from '../bucket/bucket-shape.ts';
import { isKept, nextDueMs, type PromiseList, type RetryPromise, type RetryRequest } from './retry-time.ts';

/** Most promises per bucket. Further callers get the time at the end of the queue, which then no longer moves. */
export const MAX_PROMISES = 1_024;

/** Most promises of all buckets together, apart from FEW_PROMISES for each: about 10 MB. */
export const MAX_ALL_PROMISES = 65_536;

/** Every bucket may keep this many promises, so that a flood at other buckets cannot take its queue away. */
export const FEW_PROMISES = 8;

/** A retry that is later than this counts as a new call. */
export const PROMISE_EXPIRY_MS = 5_000;

type BucketQueue = PromiseList & {
  readonly promises: RetryPromise[];
  readonly byCaller: Map<number, RetryPromise>;
};

/** The retry times promised to denied callers, by bucket. */
export class RetryQueue {
  readonly #queues = new Map<Slot, BucketQueue>();
  #promises = 0;

  /**
   * The time at which this caller should retry, in whole milliseconds.
   *
   * A caller that retries early gets the same time again, unless it now needs more. A caller on time can still be
   * denied, if a call without a promise took the units. It then gets the first time at which the other promises leave
   * it enough.
   */
  promise(slot: Slot, wanted: RetryRequest, nowMs: number): number {
    const queue = this.#queueOf(slot, nowMs);
    const { callerHash, amount } = wanted;
    const promised = queue.byCaller.get(callerHash);
    if (promised !== undefined && isKept(promised, wanted, nowMs)) {
      promised.announcedMs = announcedMs(promised, wanted, nowMs);
      return promised.announcedMs;
    }
    if (promised !== undefined) this.#counted(queue, () => take(queue, promised));
    const wasDelayed = promised !== undefined;
    const dueMs = nextDueMs(queue, wanted, wasDelayed, nowMs);
    const announced = Math.min(dueMs, wanted.latestMs ?? dueMs);
    if (this.#hasRoom(queue))
      this.#counted(queue, () =>
        add(queue, { callerHash, amount, dueMs, isReturning: wasDelayed, announcedMs: announced }),
      );
    return announced;
  }

  /** A dry run of `promise`. */
  preview(slot: Slot, wanted: RetryRequest, nowMs: number): number {
    const promises = (this.#queues.get(slot)?.promises ?? []).filter((each) => !isExpired(each, nowMs));
    const promised = promises.find(({ callerHash }) => callerHash === wanted.callerHash);
    if (promised !== undefined && isKept(promised, wanted, nowMs))
      return announcedMs(promised, wanted, nowMs);
    const others = promises.filter((each) => each !== promised);
    const dueMs = nextDueMs({ promises: others, end: undefined }, wanted, promised !== undefined, nowMs);
    return Math.min(dueMs, wanted.latestMs ?? dueMs);
  }

  /** True if this caller has a promise that is due and has not expired. */
  isExpected(slot: Slot, callerHash: number, nowMs: number): boolean {
    const promised = this.#queues.get(slot)?.byCaller.get(callerHash);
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
  has(slot: Slot): boolean {
    return this.#queues.has(slot);
  }

  /** Fulfils the caller's promise. Its next call is a new call. */
  keep(slot: Slot, callerHash: number): void {
    const queue = this.#queues.get(slot);
    const promised = queue?.byCaller.get(callerHash);
    if (queue === undefined || promised === undefined) return;
    this.#counted(queue, () => take(queue, promised));
    if (queue.promises.length === 0) this.#queues.delete(slot);
  }

  /** Drops the promises of a bucket that was evicted, or whose limit has changed. */
  forget(slot: Slot): void {
    this.#promises -= this.#queues.get(slot)?.promises.length ?? 0;
    this.#queues.delete(slot);
  }

  /** Drops promises that have expired. */
  sweep(nowMs: number): void {
    for (const [slot, queue] of this.#queues) {
      this.#counted(queue, () => dropExpired(queue, nowMs));
      if (queue.promises.length === 0) this.#queues.delete(slot);
    }
  }

  #hasRoom({ promises: { length } }: BucketQueue): boolean {
    return length < FEW_PROMISES || (length < MAX_PROMISES && this.#promises < MAX_ALL_PROMISES);
  }

  #counted(queue: BucketQueue, change: () => void): void {
    this.#promises -= queue.promises.length;
    change();
    this.#promises += queue.promises.length;
  }

  #queueOf(slot: Slot, nowMs: number): BucketQueue {
    const queue = this.#queues.get(slot);
    if (queue !== undefined) {
      this.#counted(queue, () => dropExpired(queue, nowMs));
      return queue;
    }
    const created: BucketQueue = { promises: [], byCaller: new Map(), end: undefined };
    this.#queues.set(slot, created);
    return created;
  }
}

/**
 * The time to announce to a caller that keeps its position: the same as before until that has passed, then the rest.
 */
function announcedMs(
  promised: RetryPromise,
  { latestMs = promised.dueMs }: RetryRequest,
  nowMs: number,
): number {
  return nowMs < promised.announcedMs ? promised.announcedMs : Math.min(promised.dueMs, latestMs);
}

function add(queue: BucketQueue, promised: RetryPromise): void {
  let at = queue.promises.length;
  while (at > 0 && (queue.promises[at - 1] as RetryPromise).dueMs > promised.dueMs) at--;
  queue.promises.splice(at, 0, promised);
  queue.end = undefined;
  queue.byCaller.set(promised.callerHash, promised);
}

function take(queue: BucketQueue, promised: RetryPromise): void {
  queue.promises.splice(queue.promises.indexOf(promised), 1);
  queue.end = undefined;
  queue.byCaller.delete(promised.callerHash);
}

function isExpired({ dueMs }: RetryPromise, nowMs: number): boolean {
  return dueMs + PROMISE_EXPIRY_MS < nowMs;
}

function dropExpired(queue: BucketQueue, nowMs: number): void {
  let expired = 0;
  for (const promised of queue.promises) {
    if (!isExpired(promised, nowMs)) break;
    queue.byCaller.delete(promised.callerHash);
    expired += 1;
  }
  if (expired === 0) return;
  queue.promises.splice(0, expired);
  queue.end = undefined;
}
