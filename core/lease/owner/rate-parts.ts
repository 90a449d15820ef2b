// Divides one half of a rate into fallback allowances, and tracks which sidecars are disconnected and may be using
// theirs. An allowance grows only by what is free. A reduction frees nothing until the sidecar acknowledges it.

import type { PartAnswer, PartReport } from '../protocol/share-messages.ts';
import { type FallbackPart, FallbackParts, NO_FALLBACK_PARTS } from './fallback-parts.ts';

/** One half of a rate is divided equally among the sidecars, and the other half by their use. */
export const HALF = 0.5;

/** The tolerance for floating-point sums of allowances. */
export const ROUNDING = 1e-9;

/** The owner sets an allowance aside after this fraction of the answer's validity, so before the sidecar uses it. */
const EARLIER = 0.8;
/** The most unacknowledged answers that are tracked separately. Further ones are merged. */
const MAX_SENT = 32;

/** Disconnections are detected and grouped in steps of this length: thousands of sidecars may disconnect at once. */
const STEP_MS = 50;

/** An answer that the sidecar may have. It does not use the allowance before `untilMs`. */
type SentAnswer = { readonly number: number; readonly part: number; readonly untilMs: number };

type Entry = {
  session: number;
  /** The number of the last answer. */
  answered: number;
  /** The largest allowance that the sidecar may have. */
  part: number;
  /** Any of these may be the last answer that the sidecar applied. */
  sent: SentAnswer[];
};

/** Sidecar ids are any strings that the owner chooses. Times are whole monotonic milliseconds. */
export class RateParts {
  readonly #entries = new Map<string, Entry>();
  readonly #silentSinceMs = new Map<string, number>();
  /** The allowances of disconnected sidecars, summed by the time of disconnection. */
  readonly #silentSums = new Map<number, FallbackPart>();
  /** A cache; undefined after a change. */
  #silent: FallbackParts | undefined = NO_FALLBACK_PARTS;
  #sum = 0;
  /** No answer expires before this time. */
  #nextSweepMs = Number.POSITIVE_INFINITY;

  /** The allowances of disconnected sidecars, as of the last `sweep`. The same object until something changes. */
  get silent(): FallbackParts {
    this.#silent ??= new FallbackParts([...this.#silentSums.values()]);
    return this.#silent;
  }

  /** The sidecars that count as disconnected. */
  get silentIds(): Pick<ReadonlyMap<string, number>, 'size' | 'keys'> {
    return this.#silentSinceMs;
  }

  /** The largest allowance that the sidecar may have. */
  partOf(id: string): number {
    return this.#entries.get(id)?.part ?? 0;
  }

  /** The sidecar's allowance if it may be using it, as of the last `sweep`. Otherwise undefined. */
  silentPartOf(id: string): FallbackPart | undefined {
    const sinceMs = this.#silentSinceMs.get(id);
    return sinceMs === undefined ? undefined : { part: this.partOf(id), sinceMs };
  }

  /**
   * Applies a report. A sidecar that begins a session counts as using its allowance from `sinceMs` until it
   * acknowledges an answer. `sinceMs` is undefined if it has nothing to fall back to.
   */
  report(id: string, { session, acked, part }: PartReport, sinceMs: number | undefined, nowMs: number): void {
    const entry = this.#entries.get(id) ?? { session: -1, answered: acked, part: 0, sent: [] };
    this.#entries.set(id, entry);
    if (session < entry.session) return;
    if (session > entry.session) {
      entry.session = session;
      entry.sent = sinceMs === undefined ? [] : [{ number: entry.answered, part, untilMs: sinceMs }];
    }
    entry.sent = entry.sent.filter(({ number }) => number >= acked);
    const largest = entry.sent.reduce((most, sent) => Math.max(most, sent.part), 0);
    const isSilent = this.#check(id, entry, nowMs);
    if (!isSilent || largest > entry.part) this.#setPart(id, entry, largest);
  }

  /**
   * Grows an allowance towards `wanted`, as far as other sidecars and `missing` leave room. Returns the allowance to
   * send.
   */
  grow(id: string, wanted: number, unheard: number): number {
    const entry = this.#entryOf(id);
    if (wanted > entry.part && !this.#silentSinceMs.has(id))
      this.#setPart(id, entry, Math.min(wanted, entry.part + Math.max(0, HALF - this.#sum - unheard)));
    return Math.min(wanted, entry.part);
  }

  /** Records and returns an answer with the allowance that `grow` has just returned. */
  answer(id: string, part: number, goodMs: number, nowMs: number): Omit<PartAnswer, 'isCalm'> {
    const entry = this.#entryOf(id);
    entry.answered += 1;
    const joined = entry.sent.length < MAX_SENT ? undefined : entry.sent.pop();
    const untilMs = Math.min(
      nowMs + Math.floor(EARLIER * goodMs),
      joined?.untilMs ?? Number.POSITIVE_INFINITY,
    );
    entry.sent.push({ number: entry.answered, part: Math.max(part, joined?.part ?? 0), untilMs });
    this.#nextSweepMs = Math.min(this.#nextSweepMs, untilMs);
    return { session: entry.session, number: entry.answered, part, goodMs };
  }

  /** Marks the sidecars whose answers have expired as disconnected. */
  sweep(nowMs: number): void {
    if (nowMs < this.#nextSweepMs) return;
    this.#nextSweepMs = Number.POSITIVE_INFINITY;
    for (const [id, entry] of this.#entries) this.#check(id, entry, nowMs);
    this.#nextSweepMs = Math.max(this.#nextSweepMs, nowMs + STEP_MS);
  }

  /** Frees the sidecar's allowance. */
  remove(id: string): void {
    this.#sum -= this.partOf(id);
    this.#addSilent(id, -this.partOf(id));
    this.#entries.delete(id);
    this.#silentSinceMs.delete(id);
  }

  #entryOf(id: string): Entry {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw new Error('a sidecar that has not reported has no part');
    return entry;
  }

  /** Updates whether the sidecar counts as disconnected, and returns that. */
  #check(id: string, { sent, part }: Entry, nowMs: number): boolean {
    const untilMs = sent.reduce((first, each) => Math.min(first, each.untilMs), Number.POSITIVE_INFINITY);
    const isSilent = untilMs <= nowMs;
    if (!isSilent) this.#nextSweepMs = Math.min(this.#nextSweepMs, untilMs);
    if (isSilent === this.#silentSinceMs.has(id)) return isSilent;
    if (isSilent) this.#silentSinceMs.set(id, STEP_MS * Math.floor(untilMs / STEP_MS));
    this.#addSilent(id, isSilent ? part : -part);
    if (!isSilent) this.#silentSinceMs.delete(id);
    return isSilent;
  }

  #setPart(id: string, entry: Entry, part: number): void {
    this.#sum += part - entry.part;
    this.#addSilent(id, part - entry.part);
    entry.part = part;
  }

  /** Does nothing if the sidecar is connected. */
  #addSilent(id: string, more: number): void {
    const sinceMs = this.#silentSinceMs.get(id);
    if (sinceMs === undefined || more === 0) return;
    const part = (this.#silentSums.get(sinceMs)?.part ?? 0) + more;
    if (part > ROUNDING) this.#silentSums.set(sinceMs, { part, sinceMs });
    else this.#silentSums.delete(sinceMs);
    this.#silent = undefined;
  }
}
