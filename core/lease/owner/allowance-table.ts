// Divides one half of a rate into fallback allowances, and tracks which sidecars may be using theirs. Invariants:
// - An allowance grows only by what is free of that half. A reduction frees nothing until it is acknowledged.
// - A sidecar counts as disconnected before its answer expires, so before it uses its allowance.

import type { AllowanceAnswer, AllowanceReport } from '../protocol/share-messages.ts';
import { type AllowanceInUse, AllowancesInUse, NO_ALLOWANCES_IN_USE } from './allowances-in-use.ts';

/** One half of a rate is divided equally among the sidecars, and the other half by their use. */
export const HALF_OF_RATE = 0.5;

/** The tolerance for floating-point sums of allowances. */
export const ROUNDING = 1e-9;

/** The owner sets an allowance aside after this fraction of the answer's validity, so before the sidecar uses it. */
const EARLIER = 0.8;
/** The most unacknowledged answers that are tracked separately. Further ones are merged. */
const MAX_SENT = 32;

/** Disconnections are detected and grouped in steps of this length: thousands of sidecars may disconnect at once. */
const STEP_MS = 50;

/** An answer that the sidecar may have. It does not use the allowance before `untilMs`. */
type SentAnswer = { readonly number: number; readonly allowance: number; readonly untilMs: number };

type Entry = {
  session: number;
  /** The number of the last answer. */
  answered: number;
  /** The largest allowance that the sidecar may have. */
  allowance: number;
  /** Any of these may be the last answer that the sidecar applied. */
  sent: SentAnswer[];
};

/** Sidecar ids are any strings that the owner chooses. */
export class AllowanceTable {
  readonly #entries = new Map<string, Entry>();
  readonly #disconnectedSinceMs = new Map<string, number>();
  /** The allowances of disconnected sidecars, summed by the time of disconnection. */
  readonly #inUseSums = new Map<number, AllowanceInUse>();
  /** Caches `inUse` until the next change. */
  #inUse: AllowancesInUse | undefined = NO_ALLOWANCES_IN_USE;
  #sum = 0;
  /** No answer expires before this time. */
  #nextSweepMs = Number.POSITIVE_INFINITY;

  /** The allowances of disconnected sidecars, as of the last `sweep`. The same object until something changes. */
  get inUse(): AllowancesInUse {
    this.#inUse ??= new AllowancesInUse([...this.#inUseSums.values()]);
    return this.#inUse;
  }

  /** The sidecars that count as disconnected. */
  get disconnectedIds(): Pick<ReadonlyMap<string, number>, 'size' | 'keys'> {
    return this.#disconnectedSinceMs;
  }

  /** The largest allowance that the sidecar may have. */
  allowanceOf(id: string): number {
    return this.#entries.get(id)?.allowance ?? 0;
  }

  /** The sidecar's allowance if it may be using it, as of the last `sweep`. Otherwise undefined. */
  inUseOf(id: string): AllowanceInUse | undefined {
    const sinceMs = this.#disconnectedSinceMs.get(id);
    return sinceMs === undefined ? undefined : { allowance: this.allowanceOf(id), sinceMs };
  }

  /**
   * Applies a report. A sidecar that begins a session counts as using its allowance from `sinceMs` until it
   * acknowledges an answer. `sinceMs` is undefined if it has nothing to fall back to.
   */
  report(
    id: string,
    { session, acked, part: allowance }: AllowanceReport,
    sinceMs: number | undefined,
    nowMs: number,
  ): void {
    const entry = this.#entries.get(id) ?? { session: -1, answered: acked, allowance: 0, sent: [] };
    this.#entries.set(id, entry);
    if (session < entry.session) return;
    if (session > entry.session) {
      entry.session = session;
      entry.sent = sinceMs === undefined ? [] : [{ number: entry.answered, allowance, untilMs: sinceMs }];
    }
    entry.sent = entry.sent.filter(({ number }) => number >= acked);
    const largest = entry.sent.reduce((most, sent) => Math.max(most, sent.allowance), 0);
    const isDisconnected = this.#check(id, entry, nowMs);
    // A disconnected sidecar may still use its larger allowance, so no other may get it.
    if (!isDisconnected || largest > entry.allowance) this.#setAllowance(id, entry, largest);
  }

  /** Grows an allowance towards `wanted`, as far as others and `missing` leave room. Returns the one to send. */
  grow(id: string, wanted: number, missing: number): number {
    const entry = this.#entryOf(id);
    if (wanted > entry.allowance && !this.#disconnectedSinceMs.has(id))
      this.#setAllowance(
        id,
        entry,
        Math.min(wanted, entry.allowance + Math.max(0, HALF_OF_RATE - this.#sum - missing)),
      );
    return Math.min(wanted, entry.allowance);
  }

  /** Records and returns an answer with the allowance that `grow` has just returned. */
  answer(id: string, allowance: number, goodMs: number, nowMs: number): Omit<AllowanceAnswer, 'isCalm'> {
    const entry = this.#entryOf(id);
    entry.answered += 1;
    // A merged answer has the larger allowance and the earlier end, so too little is never set aside.
    const joined = entry.sent.length < MAX_SENT ? undefined : entry.sent.pop();
    const untilMs = Math.min(
      nowMs + Math.floor(EARLIER * goodMs),
      joined?.untilMs ?? Number.POSITIVE_INFINITY,
    );
    entry.sent.push({
      number: entry.answered,
      allowance: Math.max(allowance, joined?.allowance ?? 0),
      untilMs,
    });
    this.#nextSweepMs = Math.min(this.#nextSweepMs, untilMs);
    return { session: entry.session, number: entry.answered, part: allowance, goodMs };
  }

  /** Marks the sidecars whose answers have expired as disconnected. */
  sweep(nowMs: number): void {
    if (nowMs < this.#nextSweepMs) return;
    this.#nextSweepMs = Number.POSITIVE_INFINITY;
    for (const [id, entry] of this.#entries) this.#check(id, entry, nowMs);
    this.#nextSweepMs = Math.max(this.#nextSweepMs, nowMs + STEP_MS);
  }

  remove(id: string): void {
    this.#sum -= this.allowanceOf(id);
    this.#addInUse(id, -this.allowanceOf(id));
    this.#entries.delete(id);
    this.#disconnectedSinceMs.delete(id);
  }

  #entryOf(id: string): Entry {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw new Error('a sidecar that has not reported has no allowance');
    return entry;
  }

  /** Updates whether the sidecar counts as disconnected, and returns that. */
  #check(id: string, { sent, allowance }: Entry, nowMs: number): boolean {
    const untilMs = sent.reduce((first, each) => Math.min(first, each.untilMs), Number.POSITIVE_INFINITY);
    const isDisconnected = untilMs <= nowMs;
    if (!isDisconnected) this.#nextSweepMs = Math.min(this.#nextSweepMs, untilMs);
    if (isDisconnected === this.#disconnectedSinceMs.has(id)) return isDisconnected;
    if (isDisconnected) this.#disconnectedSinceMs.set(id, STEP_MS * Math.floor(untilMs / STEP_MS));
    this.#addInUse(id, isDisconnected ? allowance : -allowance);
    if (!isDisconnected) this.#disconnectedSinceMs.delete(id);
    return isDisconnected;
  }

  #setAllowance(id: string, entry: Entry, allowance: number): void {
    this.#sum += allowance - entry.allowance;
    this.#addInUse(id, allowance - entry.allowance);
    entry.allowance = allowance;
  }

  /** Changes the sum of the allowances in use, if the sidecar is disconnected. */
  #addInUse(id: string, more: number): void {
    const sinceMs = this.#disconnectedSinceMs.get(id);
    if (sinceMs === undefined || more === 0) return;
    const allowance = (this.#inUseSums.get(sinceMs)?.allowance ?? 0) + more;
    if (allowance > ROUNDING) this.#inUseSums.set(sinceMs, { allowance, sinceMs });
    else this.#inUseSums.delete(sinceMs);
    this.#inUse = undefined;
  }
}
