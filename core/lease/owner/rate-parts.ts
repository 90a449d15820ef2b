// Who has which part of one half of a rate, and who may be living on it. A part grows only by what is free, and a smaller one frees
// nothing until its sidecar has acknowledged it.

import type { PartAnswer, PartReport } from '../protocol/share-messages.ts';
import { type FallbackPart, FallbackParts, NO_FALLBACK_PARTS } from './fallback-parts.ts';

/** One half of a rate is alike for all sidecars, the other goes by their use. */
export const HALF = 0.5;

/** Sums of parts are not exact. */
export const ROUNDING = 1e-9;

/** The owner sets a part aside after so much of the time after which its sidecar lives on it. */
const EARLIER = 0.8;
/** Answers that are told apart, for a sidecar that acknowledges none. */
const MAX_SENT = 32;

/** Silence is looked for, and counted, in steps of this time: thousands of sidecars may fall silent at once. */
const STEP_MS = 50;

/** An answer that the sidecar may have, and until when it does not live on the part in it. */
type SentAnswer = { readonly number: number; readonly part: number; readonly untilMs: number };

type Entry = {
  session: number;
  /** The number of the last answer. */
  answered: number;
  /** The largest that it may have. */
  part: number;
  /** Any of them may be the last that it took. */
  sent: SentAnswer[];
};

/** Sidecars are named as the owner likes. Time is whole monotonic milliseconds. */
export class RateParts {
  readonly #entries = new Map<string, Entry>();
  readonly #silentSinceMs = new Map<string, number>();
  /** Their parts, added up by that time. */
  readonly #silentSums = new Map<number, FallbackPart>();
  /** Undefined after a change. */
  #silent: FallbackParts | undefined = NO_FALLBACK_PARTS;
  #sum = 0;
  /** No answer expires before. */
  #nextSweepMs = Number.POSITIVE_INFINITY;

  /** As of the last `sweep`. The same object for as long as nothing changes. */
  get silent(): FallbackParts {
    this.#silent ??= new FallbackParts([...this.#silentSums.values()]);
    return this.#silent;
  }

  /** Whose parts these are. */
  get silentIds(): Pick<ReadonlyMap<string, number>, 'size' | 'keys'> {
    return this.#silentSinceMs;
  }

  /** The largest part that the sidecar may have. */
  partOf(id: string): number {
    return this.#entries.get(id)?.part ?? 0;
  }

  /** Undefined unless the sidecar may be living on its part, as of the last `sweep`. */
  silentPartOf(id: string): FallbackPart | undefined {
    const sinceMs = this.#silentSinceMs.get(id);
    return sinceMs === undefined ? undefined : { part: this.partOf(id), sinceMs };
  }

  /**
   * Takes a report. One that begins a session may have lived on its part since `sinceMs`, and does until it acknowledges an answer;
   * undefined: it has nothing to live on.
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

  /** Enlarges a part towards `wanted`, as far as neither others nor those with `unheard` have it. Returns what its sidecar is to have. */
  grow(id: string, wanted: number, unheard: number): number {
    const entry = this.#entryOf(id);
    if (wanted > entry.part && !this.#silentSinceMs.has(id))
      this.#setPart(id, entry, Math.min(wanted, entry.part + Math.max(0, HALF - this.#sum - unheard)));
    return Math.min(wanted, entry.part);
  }

  /** The sidecar is told of a part that `grow` has just returned. */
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

  /** Finds out who may be living on its part by now. */
  sweep(nowMs: number): void {
    if (nowMs < this.#nextSweepMs) return;
    this.#nextSweepMs = Number.POSITIVE_INFINITY;
    for (const [id, entry] of this.#entries) this.#check(id, entry, nowMs);
    this.#nextSweepMs = Math.max(this.#nextSweepMs, nowMs + STEP_MS);
  }

  /** Its part is free. */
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

  /** Returns whether it is silent. */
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

  /** Does nothing unless the sidecar is silent. */
  #addSilent(id: string, more: number): void {
    const sinceMs = this.#silentSinceMs.get(id);
    if (sinceMs === undefined || more === 0) return;
    const part = (this.#silentSums.get(sinceMs)?.part ?? 0) + more;
    if (part > ROUNDING) this.#silentSums.set(sinceMs, { part, sinceMs });
    else this.#silentSums.delete(sinceMs);
    this.#silent = undefined;
  }
}
