// Stores the held calls in a sidecar or at an owner. There is one fair queue for each bucket that lacks units. It also
// tracks when to retry each queue, and each call's deadline.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { FairnessSubject } from '../call/subject.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { LimitRule } from '../policy/plan.ts';
import { FairQueue, type QueuePosition } from './fair-queue.ts';
import { type Tag, TagTree } from './tag-tree.ts';

/**
 * A call cannot join the end of a queue that is this long. Once the queue is twice this long, a call cannot join at any
 * position.
 */
export const MAX_HELD = 10_000;

/** One held call. Compare by identity. */
export type HeldCall = Pick<
  DecideRequest,
  | 'call'
  | 'cost'
  | 'hold'
  | 'metering'
  | 'output'
  | 'isUnbounded'
  | 'why'
  | 'isWithoutTokens'
  | 'countedBy'
  | 'terms'
  | 'weightUnder'
> & {
  /** The caller identity that is used for fair queueing. */
  readonly subject: FairnessSubject;
  readonly callerHash: number;
  /** True for a retry that arrived on time and still did not fit. It goes before the other calls of its subject. */
  readonly isReturning?: boolean;
  /** The limit that first held the call. */
  readonly heldBy?: LimitRule | undefined;
  readonly joinedAtMs: number;
  /** The time by which the call must be decided. It may change only just before the call moves to another queue. */
  deadlineMs: number;
};

type BucketQueue = {
  readonly row: BucketIndex;
  readonly calls: FairQueue<HeldCall>;
  /** The queue's creation order. Older queues are tried first. */
  readonly order: number;
  /** The largest call that has waited since the queue was last empty. */
  largestAmount: number;
  nextTry: Tag<BucketIndex> | undefined;
  /**
   * A call that has already had its turn in this queue, and is served before `calls`. It may currently be waiting in
   * another queue.
   */
  leader: HeldCall | undefined;
  /** True if a call has jumped to the front, and no call has been served in fair order since. */
  wasJumped: boolean;
  /** When the current head was first seen waiting. */
  headSinceMs: number | undefined;
};

type HeldEntry = {
  readonly queue: BucketQueue;
  readonly position: QueuePosition<HeldCall>;
  readonly deadline: Tag<HeldCall>;
  /** True if the call jumped to the front. Its subject was already charged for the turn. */
  readonly hasJumped: boolean;
};

/** Marks a queue to be tried at the next opportunity. */
const IMMEDIATELY = Number.NEGATIVE_INFINITY;

/** Queues of held calls, by the bucket that they wait for. Operations on one call take O(log n) time. */
export class HoldQueue {
  readonly #queues = new Map<BucketIndex, BucketQueue>();
  readonly #entries = new Map<HeldCall, HeldEntry>();
  /** The queues in which a call is the `leader`. */
  readonly #ledBy = new Map<HeldCall, Set<BucketQueue>>();
  readonly #tries = new TagTree<BucketIndex>();
  readonly #deadlines = new TagTree<HeldCall>();
  #arrivals = 0;

  /** The number of held calls. */
  get size(): number {
    return this.#entries.size;
  }

  /** The buckets that calls wait for. */
  rows(): BucketIndex[] {
    return [...this.#queues.keys()];
  }

  /** True if calls wait for this bucket. A new call then queues behind them, even if its own cost would fit. */
  hasQueue(row: BucketIndex): boolean {
    return this.#queues.has(row);
  }

  /** The number of calls that wait for this bucket. */
  length(row: BucketIndex): number {
    return this.#queues.get(row)?.calls.length ?? 0;
  }

  /** The number of calls of this weight that wait for this bucket. */
  lengthOf(row: BucketIndex, weight: number): number {
    return this.#queues.get(row)?.calls.lengthOf(weight) ?? 0;
  }

  /** The total units of the calls that wait for this bucket. */
  heldAmount(row: BucketIndex): number {
    return this.#queues.get(row)?.calls.amount ?? 0;
  }

  /** The fraction of `heldAmount` that is served before a new call of this subject. */
  shareBefore(row: BucketIndex, subject: FairnessSubject, weight: number): number {
    const calls = this.#queues.get(row)?.calls;
    return calls === undefined || calls.amount === 0 ? 1 : calls.amountBefore(subject, weight) / calls.amount;
  }

  /**
   * Whether the queue can accept a call that would wait behind the fraction `share` of it. Even during a flood, there
   * is still room for calls that would be served earlier.
   */
  hasRoom(row: BucketIndex, share: number): boolean {
    return (1 + share) * this.length(row) < 2 * MAX_HELD;
  }

  /** An upper bound on the cost of any call waiting for this bucket, or 0 if no call is waiting. */
  largestAmount(row: BucketIndex): number {
    return this.#queues.get(row)?.largestAmount ?? 0;
  }

  /** Adds a call to a bucket's queue, with its party's weight. A queue whose head changes is tried immediately. */
  join(row: BucketIndex, held: HeldCall, amount: number, weight: number): void {
    this.#insert(row, held, { amount, weight, order: this.#arrivals++, hasJumped: false });
  }

  /** Moves a held call to the queue of another bucket. It keeps its arrival number, which breaks ties. */
  move(row: BucketIndex, held: HeldCall, amount: number, weight: number): void {
    const { order } = this.#entryOf(held).deadline;
    this.leave(held);
    this.#insert(row, held, { amount, weight, order, hasJumped: false });
  }

  /**
   * True if the call may jump to the front of the queue. Only one call may do so at a time, and never two in a row, so
   * at least half of the turns follow the fair order.
   */
  mayJump(row: BucketIndex, held: HeldCall): boolean {
    const queue = this.#queues.get(row);
    return queue === undefined || queue.leader === held || (queue.leader === undefined && !queue.wasJumped);
  }

  /**
   * Moves a call from the head of one queue to the front of another, provided that `mayJump` allows it. The call keeps
   * blocking its old queues until `release` is called.
   */
  jump(row: BucketIndex, held: HeldCall, amount: number, weight: number): void {
    const entry = this.#entryOf(held);
    this.#lead(entry.queue, held);
    entry.queue.headSinceMs = undefined;
    this.#dequeue(held, entry, true);
    this.#insert(row, held, { amount, weight, order: entry.deadline.order, hasJumped: true });
  }

  /** Unblocks a queue whose head has jumped to another queue. */
  release(row: BucketIndex): void {
    const queue = this.#queues.get(row);
    if (queue?.leader === undefined) return;
    const before = queue.leader;
    this.#ledBy.get(before)?.delete(queue);
    queue.leader = undefined;
    this.#changed(queue, before);
  }

  /** The bucket in whose queue a held call waits. */
  rowOf(held: HeldCall): BucketIndex {
    return this.#entryOf(held).queue.row;
  }

  /** The call whose turn it is. */
  head(row: BucketIndex): HeldCall | undefined {
    const queue = this.#queues.get(row);
    return queue && headOf(queue);
  }

  /** The call whose turn it would be if only calls whose weight passes `test` were waiting. */
  headWhere(row: BucketIndex, test: (weight: number) => boolean): HeldCall | undefined {
    return this.#queues.get(row)?.calls.headWhere(test);
  }

  /** The weight with which a held call has joined its queue. */
  weightOf(held: HeldCall): number {
    return this.#entryOf(held).position.party.weight;
  }

  /**
   * Records that the call at the head of this queue is waiting. Returns how long it has been since this was first
   * recorded for that call.
   */
  headWaits(row: BucketIndex, nowMs: number): number {
    const queue = this.#queues.get(row);
    if (queue === undefined) return 0;
    queue.headSinceMs ??= nowMs;
    return nowMs - queue.headSinceMs;
  }

  /** Removes a call that was served. False if it is not held. */
  leave(held: HeldCall): boolean {
    return this.#remove(held, true);
  }

  /** Removes a call that was not served: it was cancelled or has timed out. False if it is not held. */
  abandon(held: HeldCall): boolean {
    return this.#remove(held, false);
  }

  /** Sets when to try the head of this queue again. With Infinity, it is tried only when the bucket changes. */
  tryAt(row: BucketIndex, atMs: number): void {
    const queue = this.#queues.get(row);
    if (queue === undefined) return;
    this.#tries.remove(queue.nextTry);
    queue.nextTry = this.#tries.add(row, { at: atMs, order: queue.order });
  }

  /** The buckets whose heads should be tried now. */
  dueRows(nowMs: number): BucketIndex[] {
    return this.#tries.upTo(nowMs);
  }

  /** The time of the next try or the next deadline; Infinity if no call is held. */
  nextWakeMs(): number {
    const never = Number.POSITIVE_INFINITY;
    return Math.min(this.#tries.first?.at ?? never, this.#deadlines.first?.at ?? never);
  }

  /** The calls that have reached their deadline, oldest first. */
  expired(nowMs: number): HeldCall[] {
    return this.#deadlines.upTo(nowMs);
  }

  #entryOf(held: HeldCall): HeldEntry {
    const entry = this.#entries.get(held);
    if (entry === undefined) throw new Error('the call has no queue entry because it is not held');
    return entry;
  }

  #insert(
    row: BucketIndex,
    held: HeldCall,
    joining: { amount: number; weight: number; order: number; hasJumped: boolean },
  ): void {
    const { amount, weight, order, hasJumped } = joining;
    const queue = this.#queues.get(row) ?? this.#open(row);
    const { subject, isReturning = false } = held;
    const before = headOf(queue);
    const position = queue.calls.join(held, { subject, weight, amount, order, isReturning });
    queue.largestAmount = Math.max(queue.largestAmount, amount);
    const deadline = this.#deadlines.add(held, { at: held.deadlineMs, order });
    this.#entries.set(held, { queue, position, deadline, hasJumped });
    if (hasJumped) {
      this.#lead(queue, held);
      queue.wasJumped = true;
    }
    this.#changed(queue, before);
  }

  #open(row: BucketIndex): BucketQueue {
    const calls = new FairQueue<HeldCall>();
    const queue = {
      row,
      calls,
      order: this.#arrivals++,
      largestAmount: 0,
      nextTry: undefined,
      leader: undefined,
      wasJumped: false,
      headSinceMs: undefined,
    };
    this.#queues.set(row, queue);
    return queue;
  }

  #lead(queue: BucketQueue, held: HeldCall): void {
    queue.leader = held;
    this.#ledBy.set(held, (this.#ledBy.get(held) ?? new Set<BucketQueue>()).add(queue));
  }

  #remove(held: HeldCall, wasServed: boolean): boolean {
    const entry = this.#entries.get(held);
    if (entry === undefined) return false;
    this.#dequeue(held, entry, wasServed);
    for (const { row } of this.#ledBy.get(held) ?? []) this.release(row);
    this.#ledBy.delete(held);
    return true;
  }

  #dequeue(held: HeldCall, { queue, position, deadline, hasJumped }: HeldEntry, wasServed: boolean): void {
    const before = headOf(queue);
    const hadTurn = wasServed && !hasJumped;
    this.#entries.delete(held);
    this.#deadlines.remove(deadline);
    queue.calls.leave(position, hadTurn);
    if (hadTurn) queue.wasJumped = false;
    this.#changed(queue, before);
  }

  /** Handles a change to the queue. `before` is its previous head. */
  #changed(queue: BucketQueue, before: HeldCall | undefined): void {
    const head = headOf(queue);
    if (head === undefined) {
      this.#queues.delete(queue.row);
      this.#tries.remove(queue.nextTry);
    } else if (head !== before) {
      queue.headSinceMs = undefined;
      this.tryAt(queue.row, IMMEDIATELY);
    }
  }
}

function headOf({ leader, calls }: BucketQueue): HeldCall | undefined {
  return leader ?? calls.head;
}
