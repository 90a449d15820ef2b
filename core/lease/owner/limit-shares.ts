// What holds for every bucket of one shared limit, at its owner: the half that is alike for all sidecars, and what those may have that an
// earlier owner knew and this one has not heard.
//
// Equal parts add up to a half. So once sidecars with that much were heard, nobody else has a part of this limit, whoever is missing.

import type { LimitRule } from '../../policy/plan.ts';
import {
  type EqualPartAnswer,
  type EqualPartReport,
  LONGEST_SILENCE_MS,
} from '../protocol/share-messages.ts';
import {
  IDLE_GOOD_MS,
  isSpreadable,
  MOST_GOOD_MS,
  refilledIn,
  type SharedLimit,
  toSharedLimit,
} from '../protocol/shared-limit.ts';
import { HALF, RateParts, ROUNDING } from './rate-parts.ts';

/** What costs a message or a step for each sidecar is done for so many at most. */
export const FEW_SIDECARS = 32;
/** Answers are good for so long for each sidecar, so that renewing them takes 200 reports a second. */
const GOOD_MS_EACH = 15;
/** A limit is crowded from so many reports of shares and asks a second. */
const CROWDED_PER_S = 600;

/** How an ownership began. */
export type Beginning = {
  readonly startedAtMs: number;
  /** When every bucket that is not saved was empty, for all that the owner knew. -Infinity: it knew what was left. */
  readonly emptyAtMs: number;
};

/** `told`: the part in the last answer. `isNewAmongOld`: see the method. */
type Member = { isIdle: boolean; told: number; readonly isNewAmongOld: boolean };

/** Time is whole monotonic milliseconds. */
export class LimitShares {
  /** The equal parts. A budget has none. */
  readonly parts = new RateParts();
  readonly #members = new Map<string, Member>();
  readonly #beginning: Beginning;
  #rule: LimitRule;
  #limit: SharedLimit;
  /** What sidecars that were not heard are taken to have of the limit, where no other one had a part; 0: nobody is missing. */
  #assumed: number;
  /** Equal parts of earlier owners that were reported; and those of sidecars that are gone, which may come again after a restart. */
  #heard = 0;
  #gone = 0;
  #silentSinceMs: number;
  #isSilenceKnown = false;
  /** What dead sidecars may have spent of any bucket, less what has refilled until `atMs`. */
  #lost = { units: 0, atMs: 0 };
  #isChanged = false;
  /** Reports of shares and asks, in a sum that fades over a second. */
  #reports = { count: 0, atMs: 0 };

  /** `hasUnheard`: an earlier owner may have given parts of it to sidecars that this one has not heard. */
  constructor(rule: LimitRule, beginning: Beginning, hasUnheard: boolean) {
    this.#rule = rule;
    this.#limit = toSharedLimit(rule);
    this.#beginning = beginning;
    this.#assumed = hasUnheard && !this.#limit.isBudget ? 1 : 0;
    this.#silentSinceMs = beginning.startedAtMs - LONGEST_SILENCE_MS;
  }

  get rule(): LimitRule {
    return this.#rule;
  }

  get limit(): SharedLimit {
    return this.#limit;
  }

  /** When its buckets were empty; -Infinity where their use was known. */
  get emptyAtMs(): number {
    return this.#limit.isSlow ? Number.NEGATIVE_INFINITY : this.#beginning.emptyAtMs;
  }

  /** The most that sidecars which were not heard have of the equal half. */
  get unheardEqual(): number {
    if (this.#assumed === 0 || this.#heard === 0) return HALF * this.#assumed;
    return this.#heard < HALF - ROUNDING ? HALF - this.#heard : 0;
  }

  /** The same of the half of one bucket that goes by use, of which others have reported so much. */
  unheardByUse(heard: number): number {
    if (this.unheardEqual === 0) return 0;
    return Math.max(0, Math.min(HALF - heard, this.#heard === 0 ? HALF * this.#assumed : HALF));
  }

  /** Since when a sidecar that was not heard before may have lived on its part, as far as the buckets do not know of it. */
  unheardSinceMs(nowMs: number): number {
    return this.#assumed === 0 ? nowMs : Math.min(nowMs, Math.max(this.#silentSinceMs, this.emptyAtMs));
  }

  /** For how long an answer is good. */
  goodMs(isIdle: boolean): number {
    if (isIdle) return IDLE_GOOD_MS;
    return Math.max(this.#limit.goodMs, Math.min(MOST_GOOD_MS, GOOD_MS_EACH * this.#members.size));
  }

  /** Does its owner hear too much of it? As of the last `countReport`. */
  get isCrowded(): boolean {
    return this.#reports.count > CROWDED_PER_S;
  }

  /** A share of any bucket is reported, or a call asks for one. */
  countReport(nowMs: number): void {
    const { count, atMs } = this.#reports;
    this.#reports = { count: 1 + count * Math.exp((atMs - nowMs) / 1_000), atMs: nowMs };
  }

  /** Does the sidecar know equal parts, and have none? Then it must have no other part: the next owner would not miss it. */
  lacksPart(id: string): boolean {
    return this.#members.has(id) && this.parts.partOf(id) <= ROUNDING;
  }

  /** Did the sidecar come without a part, where others have parts of an earlier owner? */
  isNewAmongOld(id: string): boolean {
    return this.#members.get(id)?.isNewAmongOld === true;
  }

  /** The rule has other numbers; undefined: it is gone. Of one that spreads out no more nothing may be held. */
  reshape(rule: LimitRule | undefined): void {
    this.#rule = rule ?? this.#rule;
    this.#limit =
      rule !== undefined && isSpreadable(rule) ? toSharedLimit(rule) : { ...this.#limit, burst: 0, perMs: 0 };
  }

  /** Takes a report. Returns units that may have been spent of every bucket. */
  report(id: string, report: EqualPartReport, nowMs: number): number {
    const known = this.#members.get(id);
    if (known === undefined && report.part > 0) this.#hear(report, nowMs);
    const isNewAmongOld = known?.isNewAmongOld ?? (report.part === 0 && this.unheardEqual + this.#heard > 0);
    this.#members.set(id, { isIdle: report.isIdle, told: known?.told ?? report.part, isNewAmongOld });
    const sinceMs = known === undefined ? this.unheardSinceMs(nowMs) : nowMs;
    this.parts.report(id, report, report.part > 0 ? sinceMs : undefined, nowMs);
    this.#isChanged = true;
    return known === undefined
      ? Math.min(report.spentBefore, refilledIn(this.#limit, nowMs - this.emptyAtMs))
      : 0;
  }

  /** The equal part of a sidecar; undefined for one that has not reported. */
  answer(id: string, isCalm: boolean, nowMs: number): EqualPartAnswer | undefined {
    const member = this.#members.get(id);
    if (member === undefined) return undefined;
    member.told = this.#grow(id);
    const goodMs =
      member.isIdle && this.#members.size <= FEW_SIDECARS ? MOST_GOOD_MS : this.goodMs(member.isIdle);
    const sinceMs = Math.min(
      this.parts.silent.sinceMs,
      this.unheardEqual > 0 ? this.unheardSinceMs(nowMs) : nowMs,
    );
    const answer = this.parts.answer(id, member.told, goodMs, nowMs);
    return { ...answer, rule: this.#rule.id, isCalm, silentMs: nowMs - sinceMs };
  }

  /** Sidecars that are to hear of another part now. Many hear of it with their next answer. */
  takeChanged(): readonly string[] {
    if (!this.#isChanged || this.#members.size > FEW_SIDECARS) return [];
    this.#isChanged = false;
    return [...this.#members]
      .filter(([id, { told }]) => Math.abs(this.#grow(id) - told) > ROUNDING)
      .map(([id]) => id);
  }

  /** Sidecars that were not heard are taken to have no more than this part, above 0, where nothing better is known. */
  assume(part: number): void {
    this.#isChanged ||= part < this.#assumed;
    this.#assumed = Math.min(this.#assumed, part);
  }

  /** Whoever was not heard is dead. Returns units that may have been spent of every bucket. */
  allHeard(nowMs: number): number {
    // A day's refill would be charged for a restart of everything.
    const missing = this.#isSilenceKnown ? this.unheardEqual + this.unheardByUse(0) : 0;
    const units = missing * refilledIn(this.#limit, nowMs - this.unheardSinceMs(nowMs));
    this.#assumed = 0;
    this.#isChanged = true;
    return units;
  }

  /** The sidecar is dead, or has left. Returns units that may have been spent of every bucket. */
  gone(id: string, nowMs: number): number {
    if (!this.#members.delete(id)) return 0;
    this.parts.sweep(nowMs);
    const silent = this.parts.silentPartOf(id);
    this.#gone += this.parts.partOf(id);
    this.parts.remove(id);
    this.#isChanged = true;
    return silent === undefined ? 0 : silent.part * refilledIn(this.#limit, nowMs - silent.sinceMs);
  }

  /** So many units may have been spent of buckets that the owner has never seen. */
  lose(units: number, nowMs: number): void {
    this.#lost = { units: Math.min(this.#limit.burst, this.lostUnits(nowMs) + units), atMs: nowMs };
  }

  /** What such a bucket lacks of being full. */
  lostUnits(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#lost.units - refilledIn(this.#limit, nowMs - this.#lost.atMs)));
  }

  #grow(id: string): number {
    return this.parts.grow(id, HALF / this.#members.size, this.unheardEqual);
  }

  #hear({ part, silentMs }: EqualPartReport, nowMs: number): void {
    const again = Math.min(part, this.#gone);
    this.#gone -= again;
    this.#heard += part - again;
    if (silentMs >= LONGEST_SILENCE_MS) return;
    this.#isSilenceKnown = true;
    // The report was under way, and single shares may have expired a little earlier.
    this.#silentSinceMs = Math.max(this.#silentSinceMs, nowMs - silentMs - this.#limit.goodMs);
  }
}
