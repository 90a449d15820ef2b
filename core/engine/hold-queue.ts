// Calls that wait a moment inside the sidecar instead of being refused, in fair order: start-time fair queueing
// (Goyal, Vin, Cheng 1996) over subjects, one line per bucket that is short.

import type { DecideRequest } from '../decide-request.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Slot } from './bucket-table.ts';

/** Calls held per bucket. */
export const MAX_HELD = 1_024;

/** Subjects remembered per line; beyond it the one that joined longest ago counts as new. */
export const MAX_SUBJECTS = 4 * MAX_HELD;

/** One call that is held. Identity is the object itself. */
export type HeldCall = Pick<
  DecideRequest,
  'call' | 'cost' | 'metering' | 'output' | 'isUnbounded' | 'countedBy' | 'terms'
> & {
  /** Who shares the line fairly with whom. */
  readonly subject: string;
  readonly callerHash: number;
  /** It came when it was told to, and found too little: it is served before those of its subject who were not told. */
  readonly isReturning?: boolean;
  /** What it was held for at first. */
  readonly heldBy?: LimitRule | undefined;
  readonly joinedAtMs: number;
  /** When it must be decided at the latest. */
  readonly deadlineMs: number;
};

type Entry = {
  readonly held: HeldCall;
  readonly amount: number;
  /** Of the line when the call joined it. */
  readonly virtualTime: number;
  readonly startTag: number;
  readonly order: number;
};

type Line = {
  /** Ascending by start tag, then by arrival. */
  readonly entries: Entry[];
  /** Finish tag of each subject's last call in this line, in order of joining. */
  readonly finishTags: Map<string, number>;
  /** Start tag of the call that left from the head last: a subject that returns is lifted to it and cannot claim the past. */
  virtualTime: number;
  heldAmount: number;
  /** The largest call that has waited since the line was last empty. */
  largestAmount: number;
  nextTryMs: number;
};

type Place = { readonly slot: Slot; readonly order: number };

/** Tried at the next opportunity. */
const AT_ONCE = Number.NEGATIVE_INFINITY;

/** Lines of held calls by the bucket they wait for. */
export class HoldQueue {
  readonly #lines = new Map<Slot, Line>();
  readonly #placeOf = new Map<HeldCall, Place>();
  #arrivals = 0;
  /** No deadline ends before this. Calls that left may have had the one that it names. */
  #soonestDeadlineMs = Number.POSITIVE_INFINITY;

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
    return this.#lines.get(slot)?.entries.length ?? 0;
  }

  /** Units that the calls waiting for this bucket will take together. */
  heldAmount(slot: Slot): number {
    return this.#lines.get(slot)?.heldAmount ?? 0;
  }

  /**
   * The share of `heldAmount` that is served before a call that this subject would add now: all of its own, and of the others
   * what is fair.
   */
  shareBefore(slot: Slot, subject: string): number {
    const line = this.#lines.get(slot);
    if (line === undefined || line.heldAmount === 0) return 1;
    const startTag = startTagOf(line, subject);
    let amount = 0;
    for (const entry of line.entries) {
      if (entry.startTag > startTag) break;
      amount += entry.amount;
    }
    return amount / line.heldAmount;
  }

  /** No call that waits for this bucket will take more units; 0 when nobody waits. */
  largestAmount(slot: Slot): number {
    return this.#lines.get(slot)?.largestAmount ?? 0;
  }

  /** Subjects remembered in the line of this bucket. */
  subjects(slot: Slot): number {
    return this.#lines.get(slot)?.finishTags.size ?? 0;
  }

  /** Adds a call to the line of a bucket. A line whose head changes is tried at once. */
  join(slot: Slot, held: HeldCall, amount: number): void {
    this.#insert(slot, held, { amount, order: this.#arrivals++ });
    this.#soonestDeadlineMs = Math.min(this.#soonestDeadlineMs, held.deadlineMs);
  }

  /** A held call now waits for another bucket. Among calls with the same start tag it keeps its age. */
  move(slot: Slot, held: HeldCall, amount: number): void {
    const order = this.#placeOf.get(held)?.order;
    if (order === undefined) throw new Error('a call that is not held cannot move');
    this.leave(held);
    this.#insert(slot, held, { amount, order });
  }

  /** The call whose turn it is. */
  head(slot: Slot): HeldCall | undefined {
    return this.#lines.get(slot)?.entries[0]?.held;
  }

  /** Removes a call that was served. False if it is not held. */
  leave(held: HeldCall): boolean {
    const taken = this.#take(held);
    if (taken?.wasHead) taken.line.virtualTime = Math.max(taken.line.virtualTime, taken.entry.startTag);
    return taken !== undefined;
  }

  /**
   * Removes a call that was not served: it gave up, or its time is over. Its subject stands as if it had never come, or a flood
   * that cannot be served would keep the subject from being served at all. False if it is not held.
   */
  abandon(held: HeldCall): boolean {
    const taken = this.#take(held);
    if (taken === undefined) return false;
    const { line, entry } = taken;
    const later = line.entries.filter(
      (each) => each.held.subject === held.subject && each.startTag > entry.startTag,
    );
    line.finishTags.set(held.subject, restack(line.entries, later, entry.startTag));
    if (later.length > 0) line.nextTryMs = AT_ONCE;
    return true;
  }

  #take(
    held: HeldCall,
  ): { readonly line: Line; readonly entry: Entry; readonly wasHead: boolean } | undefined {
    const slot = this.#placeOf.get(held)?.slot;
    const line = slot === undefined ? undefined : this.#lines.get(slot);
    if (slot === undefined || line === undefined) return undefined;
    const at = line.entries.findIndex((entry) => entry.held === held);
    const entry = line.entries[at];
    if (entry === undefined) throw new Error('a held call is missing from its line');
    line.entries.splice(at, 1);
    line.heldAmount -= entry.amount;
    if (at === 0) line.nextTryMs = AT_ONCE;
    this.#placeOf.delete(held);
    if (line.entries.length === 0) this.#lines.delete(slot);
    return { line, entry, wasHead: at === 0 };
  }

  /** When the head of this line should be tried again; Infinity = only when the bucket changes. */
  tryAt(slot: Slot, atMs: number): void {
    const line = this.#lines.get(slot);
    if (line !== undefined) line.nextTryMs = atMs;
  }

  /** The buckets whose heads should be tried now. */
  dueSlots(nowMs: number): Slot[] {
    return [...this.#lines].flatMap(([slot, { nextTryMs }]) => (nextTryMs <= nowMs ? [slot] : []));
  }

  /**
   * No head has to be tried and no deadline ends before this time; Infinity when nothing is held. It may be too early,
   * when the call whose deadline it is has left.
   */
  nextWakeMs(): number {
    if (this.size === 0) return Number.POSITIVE_INFINITY;
    let earliestMs = this.#soonestDeadlineMs;
    for (const line of this.#lines.values()) earliestMs = Math.min(earliestMs, line.nextTryMs);
    return earliestMs;
  }

  /** Calls whose deadline has come. */
  expired(nowMs: number): HeldCall[] {
    if (nowMs < this.#soonestDeadlineMs) return [];
    const expired: HeldCall[] = [];
    this.#soonestDeadlineMs = Number.POSITIVE_INFINITY;
    for (const held of this.#placeOf.keys()) {
      if (held.deadlineMs <= nowMs) expired.push(held);
      else this.#soonestDeadlineMs = Math.min(this.#soonestDeadlineMs, held.deadlineMs);
    }
    return expired;
  }

  #insert(slot: Slot, held: HeldCall, { amount, order }: { amount: number; order: number }): void {
    const line = this.#lines.get(slot) ?? createLine();
    this.#lines.set(slot, line);
    const others = held.isReturning
      ? line.entries.filter((each) => each.held.subject === held.subject && !each.held.isReturning)
      : [];
    const startTag = others[0]?.startTag ?? startTagOf(line, held.subject);
    remember(line.finishTags, held.subject, restack(line.entries, others, startTag + amount));
    insert(line.entries, { held, amount, virtualTime: line.virtualTime, startTag, order });
    line.heldAmount += amount;
    line.largestAmount = Math.max(line.largestAmount, amount);
    if (line.entries[0]?.held === held) line.nextTryMs = AT_ONCE;
    this.#placeOf.set(held, { slot, order });
  }
}

/** Behind the subject's own calls, and never in the past. */
function startTagOf({ virtualTime, finishTags }: Line, subject: string): number {
  return Math.max(virtualTime, finishTags.get(subject) ?? 0);
}

function createLine(): Line {
  return {
    entries: [],
    finishTags: new Map(),
    virtualTime: 0,
    heldAmount: 0,
    largestAmount: 0,
    nextTryMs: AT_ONCE,
  };
}

function remember(finishTags: Map<string, number>, subject: string, finishTag: number): void {
  finishTags.delete(subject);
  finishTags.set(subject, finishTag);
  if (finishTags.size <= MAX_SUBJECTS) return;
  for (const oldest of finishTags.keys()) {
    finishTags.delete(oldest);
    return;
  }
}

function insert(entries: Entry[], entry: Entry): void {
  let at = entries.length;
  while (at > 0 && isBefore(entry, entries[at - 1])) at--;
  entries.splice(at, 0, entry);
}

function isBefore(a: Entry, b: Entry | undefined): boolean {
  return b !== undefined && (a.startTag < b.startTag || (a.startTag === b.startTag && a.order < b.order));
}

/** Puts these calls of one subject behind that tag, one after the other. Returns the finish tag of the last one. */
function restack(entries: Entry[], moved: readonly Entry[], fromTag: number): number {
  if (moved.length === 0) return fromTag;
  entries.splice(0, entries.length, ...entries.filter((entry) => !moved.includes(entry)));
  let finishTag = fromTag;
  for (const each of moved) {
    const startTag = Math.max(each.virtualTime, finishTag);
    finishTag = startTag + each.amount;
    insert(entries, { ...each, startTag });
  }
  return finishTag;
}
