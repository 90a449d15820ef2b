// The owner's state for all buckets of one shared limit: the equal allowances, and what missing sidecars may have. A
// sidecar is missing if an earlier owner knew it and it has not reported to this one.
// Invariant: equal allowances add up to a half at most. Once that much is reported, no missing sidecar has an
// allowance.

import type { LimitRule } from '../../policy/plan.ts';
import {
  type EqualAllowanceAnswer,
  type EqualAllowanceReport,
  LONGEST_OUTAGE_MS,
} from '../protocol/share-messages.ts';
import {
  IDLE_GOOD_MS,
  isLeasable,
  MOST_GOOD_MS,
  refilledIn,
  type SharedLimit,
  scaleOf,
  toSharedLimit,
  toWidestLimit,
} from '../protocol/shared-limit.ts';
import { AllowanceTable, HALF_OF_RATE, ROUNDING } from './allowance-table.ts';
import { FadingSum } from './fading-sum.ts';
import type { BudgetShares } from './share-size.ts';

/** Work that costs a message or a step per sidecar is done for at most this many sidecars. */
export const FEW_SIDECARS = 32;
/** Each sidecar adds this much to the validity of answers, so that renewing them takes 200 reports a second. */
const GOOD_MS_EACH = 15;
/** A limit is crowded above this many share reports and reserve requests a second. */
const CROWDED_PER_S = 600;

/** How an ownership began. */
export type Beginning = {
  readonly startedAtMs: number;
  /** The time at which the owner assumes that unsaved buckets were empty. -Infinity if it knew their levels. */
  readonly emptyAtMs: number;
  readonly budgetShares: BudgetShares;
};

/** `lastSent` is the allowance in the last answer. For `isNewAmongOld` see the method. */
type Member = { isIdle: boolean; lastSent: number; readonly isNewAmongOld: boolean };

export class LimitShares {
  /** The equal allowances. A budget has none. */
  readonly allowances = new AllowanceTable();
  readonly #members = new Map<string, Member>();
  readonly #beginning: Beginning;
  #rule: LimitRule;
  #limit: SharedLimit;
  /** The fraction of the limit assumed for missing sidecars until any allowance is reported; 0 if none is missing. */
  #assumed: number;
  /** Sums of equal allowances: those reported from earlier owners, and those of dead sidecars, which may restart. */
  #inherited = 0;
  #gone = 0;
  #outageSinceMs: number;
  #isOutageKnown = false;
  /** Units that dead sidecars may have spent from any bucket, less the refill until `atMs`. */
  #lost = { units: 0, atMs: 0 };
  #isChanged = false;
  /** Share reports and reserve requests in about the last second. */
  readonly #reports = new FadingSum();

  /** `hasMissing`: an earlier owner may have given allowances to sidecars that have not reported to this one. */
  constructor(rule: LimitRule, beginning: Beginning, hasMissing: boolean) {
    this.#rule = rule;
    this.#limit = toWidestLimit(rule);
    this.#beginning = beginning;
    this.#assumed = hasMissing && !this.#limit.isBudget ? 1 : 0;
    this.#outageSinceMs = beginning.startedAtMs - LONGEST_OUTAGE_MS;
  }

  get rule(): LimitRule {
    return this.#rule;
  }

  /** Units that may have been spent from every bucket are counted for a bucket of these numbers: see `unitsIn`. */
  get limit(): SharedLimit {
    return this.#limit;
  }

  /** The numbers of a bucket with this variant of the rule. */
  limitOf(variant: LimitRule): SharedLimit {
    if (this.#rule.overrides === undefined || this.#limit.burst === 0) return this.#limit;
    return toSharedLimit(variant);
  }

  /** What such units come to in a bucket with these numbers. */
  unitsIn(limit: SharedLimit, units: number): number {
    return Math.ceil(units * scaleOf(limit, this.#limit));
  }

  /** Is each share bounded by the use of its sidecar? */
  get isSizedByUse(): boolean {
    return this.#limit.isBudget && this.#beginning.budgetShares === 'by-use';
  }

  /** When the limit's buckets count as empty; -Infinity if their use was known. */
  get emptyAtMs(): number {
    return this.#limit.isSlow ? Number.NEGATIVE_INFINITY : this.#beginning.emptyAtMs;
  }

  /** The largest sum of equal allowances that missing sidecars can have. */
  get missingEqual(): number {
    if (this.#assumed === 0 || this.#inherited === 0) return HALF_OF_RATE * this.#assumed;
    return this.#inherited < HALF_OF_RATE - ROUNDING ? HALF_OF_RATE - this.#inherited : 0;
  }

  /** The same for the allowances by use of one bucket. Other sidecars have `reported` this much of those. */
  missingAllowances(reported: number): number {
    if (this.missingEqual === 0) return 0;
    return Math.max(
      0,
      Math.min(HALF_OF_RATE - reported, this.#inherited === 0 ? HALF_OF_RATE * this.#assumed : HALF_OF_RATE),
    );
  }

  /** Since when a missing sidecar may have used its allowance without the buckets accounting for it. */
  missingSinceMs(nowMs: number): number {
    return this.#assumed === 0 ? nowMs : Math.min(nowMs, Math.max(this.#outageSinceMs, this.emptyAtMs));
  }

  /** How long an answer is valid. */
  goodMs(isIdle: boolean): number {
    if (isIdle) return IDLE_GOOD_MS;
    return Math.max(this.#limit.goodMs, Math.min(MOST_GOOD_MS, GOOD_MS_EACH * this.#members.size));
  }

  /** Does the limit cause too many messages at its owner? As of the last `countReport`. */
  get isCrowded(): boolean {
    return this.#reports.lastValue > CROWDED_PER_S;
  }

  /** Counts a share report or a reserve request for any bucket of the limit. */
  countReport(nowMs: number): void {
    this.#reports.increase(1, 1_000, nowMs);
  }

  /** Is the sidecar's equal allowance 0? Then it must get none by use: the next owner would not miss it. */
  lacksAllowance(id: string): boolean {
    return this.#members.has(id) && this.allowances.allowanceOf(id) <= ROUNDING;
  }

  /** Did the sidecar join without an allowance, while others have allowances from an earlier owner? */
  isNewAmongOld(id: string): boolean {
    return this.#members.get(id)?.isNewAmongOld === true;
  }

  /** Applies the changed rule; undefined if it was removed. Sidecars may hold nothing of one that is not leasable. */
  reshape(rule: LimitRule | undefined): void {
    this.#rule = rule ?? this.#rule;
    this.#limit =
      rule !== undefined && isLeasable(rule) ? toWidestLimit(rule) : { ...this.#limit, burst: 0, perMs: 0 };
  }

  /** Applies a report. Returns units that may have been spent from every bucket. */
  report(id: string, report: EqualAllowanceReport, nowMs: number): number {
    const known = this.#members.get(id);
    if (known === undefined && report.part > 0) this.#inherit(report, nowMs);
    const isNewAmongOld =
      known?.isNewAmongOld ?? (report.part === 0 && this.missingEqual + this.#inherited > 0);
    this.#members.set(id, { isIdle: report.isIdle, lastSent: known?.lastSent ?? report.part, isNewAmongOld });
    const sinceMs = known === undefined ? this.missingSinceMs(nowMs) : nowMs;
    this.allowances.report(id, report, report.part > 0 ? sinceMs : undefined, nowMs);
    this.#isChanged = true;
    return known === undefined
      ? Math.min(report.spentBefore, refilledIn(this.#limit, nowMs - this.emptyAtMs))
      : 0;
  }

  /** Builds the answer with a sidecar's equal allowance; undefined if the sidecar has not reported. */
  answer(id: string, isCalm: boolean, nowMs: number): EqualAllowanceAnswer | undefined {
    const member = this.#members.get(id);
    if (member === undefined) return undefined;
    member.lastSent = this.#grow(id);
    const goodMs =
      member.isIdle && this.#members.size <= FEW_SIDECARS ? MOST_GOOD_MS : this.goodMs(member.isIdle);
    const sinceMs = Math.min(
      this.allowances.inUse.sinceMs,
      this.missingEqual > 0 ? this.missingSinceMs(nowMs) : nowMs,
    );
    const answer = this.allowances.answer(id, member.lastSent, goodMs, nowMs);
    return { ...answer, rule: this.#rule.id, isCalm, silentMs: nowMs - sinceMs };
  }

  /** The sidecars to notify now of a changed allowance. If there are many, they get it with their next answer. */
  takeChanged(): readonly string[] {
    if (!this.#isChanged || this.#members.size > FEW_SIDECARS) return [];
    this.#isChanged = false;
    return [...this.#members]
      .filter(([id, { lastSent }]) => Math.abs(this.#grow(id) - lastSent) > ROUNDING)
      .map(([id]) => id);
  }

  /** Lowers the fraction of the limit that is assumed for missing sidecars. It must be above 0. */
  assume(part: number): void {
    this.#isChanged ||= part < this.#assumed;
    this.#assumed = Math.min(this.#assumed, part);
  }

  /** Call this when no sidecar is missing any more. Returns units that dead ones may have spent from every bucket. */
  allReported(nowMs: number): number {
    // Without this condition, a restart of all processes would be charged a day's refill.
    const unaccounted = this.#isOutageKnown ? this.missingEqual + this.missingAllowances(0) : 0;
    const units = unaccounted * refilledIn(this.#limit, nowMs - this.missingSinceMs(nowMs));
    this.#assumed = 0;
    this.#isChanged = true;
    return units;
  }

  /** Removes a sidecar that died or left. Returns units that it may have spent from every bucket. */
  gone(id: string, nowMs: number): number {
    if (!this.#members.delete(id)) return 0;
    this.allowances.sweep(nowMs);
    const inUse = this.allowances.inUseOf(id);
    this.#gone += this.allowances.allowanceOf(id);
    this.allowances.remove(id);
    this.#isChanged = true;
    return inUse === undefined ? 0 : inUse.allowance * refilledIn(this.#limit, nowMs - inUse.sinceMs);
  }

  /** Records units that may have been spent from buckets that the owner has never seen. */
  lose(units: number, nowMs: number): void {
    this.#lost = { units: Math.min(this.#limit.burst, this.lostUnits(nowMs) + units), atMs: nowMs };
  }

  /** The units that such an unseen bucket lacks of being full. */
  lostUnits(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#lost.units - refilledIn(this.#limit, nowMs - this.#lost.atMs)));
  }

  #grow(id: string): number {
    return this.allowances.grow(id, HALF_OF_RATE / this.#members.size, this.missingEqual);
  }

  #inherit({ part, silentMs }: EqualAllowanceReport, nowMs: number): void {
    // A restarted sidecar reports its allowance again. Counted twice, it would hide a missing sidecar.
    const again = Math.min(part, this.#gone);
    this.#gone -= again;
    this.#inherited += part - again;
    if (silentMs >= LONGEST_OUTAGE_MS) return;
    this.#isOutageKnown = true;
    // Allow for the report's time in flight, and for shares that expired a little earlier.
    this.#outageSinceMs = Math.max(this.#outageSinceMs, nowMs - silentMs - this.#limit.goodMs);
  }
}
