// Calls that wait inside the sidecar, or at an owner, instead of being refused: one fair line per bucket that is short, and when each
// line and each call must be looked at.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { Subject } from '../call/subject.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { LimitRule } from '../policy/plan.ts';
import { FairQueue, type Seat } from './fair-queue.ts';
import { type Tag, TagTree } from './tag-tree.ts';

/** A call is not held at the end of a line of so many, and nowhere in one of twice as many. */
export const MAX_HELD = 10_000;

/** One call that is held. Identity is the object itself. */
export type HeldCall = Pick<
  DecideRequest,
  'call' | 'cost' | 'metering' | 'output' | 'isUnbounded' | 'countedBy' | 'terms' | 'weightUnder'
> & {
  /** Who shares the line fairly with whom. */
  readonly subject: Subject;
  readonly callerHash: number;
  /** It came when it was told to, and found too little: it is served before those of its subject who were not told. */
  readonly isReturning?: boolean;
  /** What it was held for at first. */
  readonly heldBy?: LimitRule | undefined;
  readonly joinedAtMs: number;
  /** When it must be decided at the latest. */
  readonly deadlineMs: number;
};

type Line = {
  readonly slot: Slot;
  readonly calls: FairQueue<HeldCall>;
  /** Older lines are tried first. */
  readonly order: number;
  /** The largest call that has waited since the line was last empty. */
  largestAmount: number;
  nextTry: Tag<Slot> | undefined;
  /** It has had its turn here, and goes before `calls`. It may stand in another line. */
  leader: HeldCall | undefined;
  /** A call has come back to the front, and none has had its turn since. */
  wasJumped: boolean;
  /** Since when its head is known to wait. */
  headSinceMs: number | undefined;
};

type Place = {
  readonly line: Line;
  readonly seat: Seat<HeldCall>;
  readonly deadline: Tag<HeldCall>;
  /** It has come back to the front: its subject was charged for its turn before. */
  readonly hasJumped: boolean;
};

/** Tried at the next opportunity. */
const AT_ONCE = Number.NEGATIVE_INFINITY;

/** Lines of held calls by the bucket they wait for. What concerns one call takes time in the logarithm of their number. */
export class HoldQueue {
  readonly #lines = new Map<Slot, Line>();
  readonly #placeOf = new Map<HeldCall, Place>();
  /** The lines that a call leads. */
  readonly #ledBy = new Map<HeldCall, Set<Line>>();
  readonly #tries = new TagTree<Slot>();
  readonly #deadlines = new TagTree<HeldCall>();
  #arrivals = 0;

  /** Calls held now. */
  get size(): number {
    return this.#placeOf.size;
  }

  /** The buckets that calls wait for. */
  slots(): Slot[] {
    return [...this.#lines.keys()];
  }

  /** Is anybody waiting for this bucket? Then a newcomer waits behind them, even if its own cost would fit. */
  hasLine(slot: Slot): boolean {
    return this.#lines.has(slot);
  }

  /** Calls waiting for this bucket. */
  length(slot: Slot): number {
    return this.#lines.get(slot)?.calls.length ?? 0;
  }

  /** Units that the calls waiting for this bucket will take together. */
  heldAmount(slot: Slot): number {
    return this.#lines.get(slot)?.calls.amount ?? 0;
  }

  /** The share of `heldAmount` that is served before a call that this subject would add now. */
  shareBefore(slot: Slot, subject: Subject, weight: number): number {
    const calls = this.#lines.get(slot)?.calls;
    return calls === undefined || calls.amount === 0 ? 1 : calls.amountBefore(subject, weight) / calls.amount;
  }

  /** May a call join behind this share of the line? A flood that has filled it leaves room for those who would go before it. */
  hasRoom(slot: Slot, share: number): boolean {
    return (1 + share) * this.length(slot) < 2 * MAX_HELD;
  }

  /** No call that waits for this bucket will take more units; 0 when nobody waits. */
  largestAmount(slot: Slot): number {
    return this.#lines.get(slot)?.largestAmount ?? 0;
  }

  /** Adds a call to the line of a bucket, where its party has this weight. A line whose head changes is tried at once. */
  join(slot: Slot, held: HeldCall, amount: number, weight: number): void {
    this.#insert(slot, held, { amount, weight, order: this.#arrivals++, hasJumped: false });
  }

  /** A held call now waits for another bucket. Among calls with the same start tag it keeps its age. */
  move(slot: Slot, held: HeldCall, amount: number, weight: number): void {
    const { order } = this.#whereIs(held).deadline;
    this.leave(held);
    this.#insert(slot, held, { amount, weight, order, hasJumped: false });
  }

  /** May this call go to the front of a line? One at a time does, and never two in a row: half of the turns stay in fair order. */
  mayJump(slot: Slot, held: HeldCall): boolean {
    const line = this.#lines.get(slot);
    return line === undefined || line.leader === held || (line.leader === undefined && !line.wasJumped);
  }

  /** The head of a line goes to the front of one where it `mayJump`. It stays the head of those where it is, until `release`. */
  jump(slot: Slot, held: HeldCall, amount: number, weight: number): void {
    const place = this.#whereIs(held);
    this.#lead(place.line, held);
    place.line.headSinceMs = undefined;
    this.#unseat(held, place, true);
    this.#insert(slot, held, { amount, weight, order: place.deadline.order, hasJumped: true });
  }

  /** The line of this bucket goes on without the call that has jumped from it. */
  release(slot: Slot): void {
    const line = this.#lines.get(slot);
    if (line?.leader === undefined) return;
    const before = line.leader;
    this.#ledBy.get(before)?.delete(line);
    line.leader = undefined;
    this.#changed(line, before);
  }

  /** The bucket in whose line a held call stands. */
  slotOf(held: HeldCall): Slot {
    return this.#whereIs(held).line.slot;
  }

  /** The call whose turn it is. */
  head(slot: Slot): HeldCall | undefined {
    const line = this.#lines.get(slot);
    return line && headOf(line);
  }

  /** The head of this line waits. Returns for how long it has, since this was first said of it. */
  headWaits(slot: Slot, nowMs: number): number {
    const line = this.#lines.get(slot);
    if (line === undefined) return 0;
    line.headSinceMs ??= nowMs;
    return nowMs - line.headSinceMs;
  }

  /** Removes a call that was served. False if it is not held. */
  leave(held: HeldCall): boolean {
    return this.#take(held, true);
  }

  /** Removes a call that was not served: it gave up, or its time is over. False if it is not held. */
  abandon(held: HeldCall): boolean {
    return this.#take(held, false);
  }

  /** When the head of this line should be tried again; Infinity = only when the bucket changes. */
  tryAt(slot: Slot, atMs: number): void {
    const line = this.#lines.get(slot);
    if (line === undefined) return;
    this.#tries.remove(line.nextTry);
    line.nextTry = this.#tries.add(slot, { at: atMs, order: line.order });
  }

  /** The buckets whose heads should be tried now. */
  dueSlots(nowMs: number): Slot[] {
    return this.#tries.upTo(nowMs);
  }

  /** When the next head has to be tried or the next deadline ends; Infinity when nothing is held. */
  nextWakeMs(): number {
    const never = Number.POSITIVE_INFINITY;
    return Math.min(this.#tries.first?.at ?? never, this.#deadlines.first?.at ?? never);
  }

  /** Calls whose deadline has come, the oldest first. */
  expired(nowMs: number): HeldCall[] {
    return this.#deadlines.upTo(nowMs);
  }

  #whereIs(held: HeldCall): Place {
    const place = this.#placeOf.get(held);
    if (place === undefined) throw new Error('a call that is not held stands in no line');
    return place;
  }

  #insert(
    slot: Slot,
    held: HeldCall,
    joining: { amount: number; weight: number; order: number; hasJumped: boolean },
  ): void {
    const { amount, weight, order, hasJumped } = joining;
    const line = this.#lines.get(slot) ?? this.#open(slot);
    const { subject, isReturning = false } = held;
    const before = headOf(line);
    const seat = line.calls.join(held, { subject, weight, amount, order, isReturning });
    line.largestAmount = Math.max(line.largestAmount, amount);
    const deadline = this.#deadlines.add(held, { at: held.deadlineMs, order });
    this.#placeOf.set(held, { line, seat, deadline, hasJumped });
    if (hasJumped) {
      this.#lead(line, held);
      line.wasJumped = true;
    }
    this.#changed(line, before);
  }

  #open(slot: Slot): Line {
    const calls = new FairQueue<HeldCall>();
    const line = {
      slot,
      calls,
      order: this.#arrivals++,
      largestAmount: 0,
      nextTry: undefined,
      leader: undefined,
      wasJumped: false,
      headSinceMs: undefined,
    };
    this.#lines.set(slot, line);
    return line;
  }

  #lead(line: Line, held: HeldCall): void {
    line.leader = held;
    this.#ledBy.set(held, (this.#ledBy.get(held) ?? new Set<Line>()).add(line));
  }

  #take(held: HeldCall, wasServed: boolean): boolean {
    const place = this.#placeOf.get(held);
    if (place === undefined) return false;
    this.#unseat(held, place, wasServed);
    for (const { slot } of this.#ledBy.get(held) ?? []) this.release(slot);
    this.#ledBy.delete(held);
    return true;
  }

  #unseat(held: HeldCall, { line, seat, deadline, hasJumped }: Place, wasServed: boolean): void {
    const before = headOf(line);
    const hadTurn = wasServed && !hasJumped;
    this.#placeOf.delete(held);
    this.#deadlines.remove(deadline);
    line.calls.leave(seat, hadTurn);
    if (hadTurn) line.wasJumped = false;
    this.#changed(line, before);
  }

  /** `before`: its head until now. */
  #changed(line: Line, before: HeldCall | undefined): void {
    const head = headOf(line);
    if (head === undefined) {
      this.#lines.delete(line.slot);
      this.#tries.remove(line.nextTry);
    } else if (head !== before) {
      line.headSinceMs = undefined;
      this.tryAt(line.slot, AT_ONCE);
    }
  }
}

function headOf({ leader, calls }: Line): HeldCall | undefined {
  return leader ?? calls.head;
}
