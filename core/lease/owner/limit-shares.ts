// The owner's state for all buckets of one shared limit: the equal allowances, and what missing sidecars may have. A
// sidecar is missing if an earlier owner knew it and it has not reported to this one.
//
//   the equal allowances of missing sidecars ≤ missingEqual = 1/2 - those that others have reported from earlier owners
//
// That holds because the earlier owner kept all equal allowances within 1/2. This one does too: it gives no part of
// `missingEqual` to another sidecar. A sidecar without an equal allowance never gets one by use. So once the whole half
// is reported, no missing sidecar has any allowance. The half that is divided by usage is bounded alike, for each key.
// Only while no sidecar has reported an allowance is the bound 1/2 × `missingFraction`, which is a guess after a timeout.
//
// Example: A, B, C and D had 1/8 each, and D is disconnected when the owner changes.
//
//   nobody has reported       reported 0     missingEqual 1/2
//   A, B and C report         reported 3/8   missingEqual 1/8   each would like 1/6, but keeps 1/8
//   D reports, or is dead     missingEqual 0

import type { LimitRule } from '../../policy/plan.ts';
import { WEIGHTS } from '../../policy/priority.ts';
import {
  HALF_OF_RATE,
  IDLE_VALIDITY_MS,
  LONGEST_OUTAGE_MS,
  MAX_VALIDITY_MS,
  ROUNDING,
} from '../protocol/safety.ts';
import type { EqualAllowanceReply, EqualAllowanceReport } from '../protocol/share-messages.ts';
import {
  isLeasable,
  refilledIn,
  type SharedLimit,
  scaleOf,
  toSharedLimit,
  toWidestLimit,
} from '../protocol/shared-limit.ts';
import { AllowanceTable } from './allowance-table.ts';
import { FadingSum } from './fading-sum.ts';
import type { OwnerContext } from './owner-context.ts';

/** Per-sidecar state. `lastSent` is the allowance in the last reply. For `parts`, see `setPriorityWeight`. See also the `isNewAmongOld` method. */
type Member = { isIdle: boolean; lastSent: number; parts: number; readonly isNewAmongOld: boolean };

export class LimitShares {
  readonly owner: OwnerContext;
  /** The equal allowances. A budget has none. */
  readonly allowances: AllowanceTable;
  /**
   * The fraction of the limit that missing sidecars are assumed to have, until some sidecar reports an allowance. It is
   * 0 if no sidecar is missing.
   */
  missingFraction: number;
  /** The number of the shard's sidecars, including the missing ones, as of the last `sweep`. */
  #sidecars: number;
  readonly #members = new Map<string, Member>();
  /** The sum of the members' `parts`. */
  #parts = 0;
  #rule: LimitRule;
  #limit: SharedLimit;
  /** No missing sidecar has used its allowance before this time. */
  #outageSinceMs: number;
  #isOutageKnown = false;
  /** Units that dead sidecars may have spent from any bucket, minus the amount refilled up to `atMs`. */
  #lost = { units: 0, atMs: 0 };
  #isChanged = false;
  /** Share reports and reserve requests in about the last second. */
  readonly #reports = new FadingSum();

  /**
   * `hasMissing` is true if an earlier owner may have given allowances to sidecars that have not reported to this owner
   * yet.
   */
  constructor(owner: OwnerContext, rule: LimitRule, hasMissing: boolean) {
    this.owner = owner;
    this.allowances = new AllowanceTable(owner.tuning.shares.maxUnacknowledged);
    this.#sidecars = owner.takeover.missingCount;
    this.#rule = rule;
    this.#limit = toWidestLimit(rule);
    this.missingFraction = hasMissing && !this.#limit.isBudget ? 1 : 0;
    this.#outageSinceMs = owner.takeover.startedAtMs - LONGEST_OUTAGE_MS;
  }

  get rule(): LimitRule {
    return this.#rule;
  }

  /**
   * The parameters of the rule's largest bucket. A charge that applies to every bucket is stored at this bucket's
   * scale.
   */
  get limit(): SharedLimit {
    return this.#limit;
  }

  /** The parameters of a bucket with this variant of the rule. */
  limitOf(variant: LimitRule): SharedLimit {
    if (this.#rule.overrides === undefined || this.#limit.burst === 0) return this.#limit;
    return toSharedLimit(variant);
  }

  /** Converts `units` from the scale of the largest bucket to the scale of a bucket with the parameters `limit`. */
  scaledTo(limit: SharedLimit, units: number): number {
    return Math.ceil(units * scaleOf(limit, this.#limit));
  }

  /** True if each share is bounded by the usage of its sidecar. */
  get isSizedByUsage(): boolean {
    return this.#limit.isBudget && this.owner.takeover.budgetShares !== 'large';
  }

  /** The time at which the limit's buckets are assumed to have been empty; -Infinity if their levels were known. */
  get emptyAtMs(): number {
    return this.#limit.isSlow ? Number.NEGATIVE_INFINITY : this.owner.takeover.emptyAtMs;
  }

  /** The largest sum of equal allowances that missing sidecars can have. */
  get missingEqual(): number {
    const { inherited } = this.allowances;
    if (this.missingFraction === 0 || inherited === 0) return HALF_OF_RATE * this.missingFraction;
    return inherited < HALF_OF_RATE - ROUNDING ? HALF_OF_RATE - inherited : 0;
  }

  /**
   * Like `missingEqual`, for one bucket's usage-based allowances. `reported` is the sum that other sidecars have
   * reported.
   */
  missingByUsage(reported: number): number {
    if (this.missingEqual === 0) return 0;
    const most = this.allowances.inherited === 0 ? HALF_OF_RATE * this.missingFraction : HALF_OF_RATE;
    return Math.max(0, Math.min(HALF_OF_RATE - reported, most));
  }

  /**
   * The earliest time at which a missing sidecar may have refilled units that are not reflected in the buckets. If a
   * bucket started empty, it reflects all refill before its start.
   */
  missingSinceMs(nowMs: number): number {
    return this.missingFraction === 0
      ? nowMs
      : Math.min(nowMs, Math.max(this.#outageSinceMs, this.emptyAtMs));
  }

  /** How long a reply is valid. */
  validityMs(isIdle: boolean): number {
    const { takeover, tuning } = this.owner;
    // The other kinds of shares are chosen for outages, so their sidecars should not wait longer in one.
    const mayRelax = this.#limit.isBudget && takeover.budgetShares === 'by-use';
    const isRelaxed = mayRelax && this.#sidecars > tuning.shares.manySidecars;
    if (isIdle || isRelaxed) return IDLE_VALIDITY_MS;
    const forAllMs = tuning.shares.validityPerSidecarMs * this.#members.size;
    return Math.max(this.#limit.validityMs, Math.min(MAX_VALIDITY_MS, forAllMs));
  }

  /** True if the limit causes too many messages at its owner, as of the last `countReport`. */
  get isCrowded(): boolean {
    return this.#reports.lastValue > this.owner.tuning.rounds.crowdedPerS;
  }

  /** Counts a share report or a reserve request for any bucket of the limit. */
  countReport(nowMs: number): void {
    this.#reports.increase(1, 1_000, nowMs);
  }

  /**
   * Whether the sidecar's equal allowance is 0. Such a sidecar must not get a usage-based allowance either, because the
   * next owner uses the equal allowances to detect that a sidecar has not reported.
   */
  lacksAllowance(id: string): boolean {
    return this.#members.has(id) && this.allowances.allowanceOf(id) <= ROUNDING;
  }

  /** True if the sidecar joined without an allowance, while others have allowances from an earlier owner. */
  isNewAmongOld(id: string): boolean {
    return this.#members.get(id)?.isNewAmongOld === true;
  }

  /**
   * Applies the changed rule, or undefined if it was removed. Sidecars may not keep shares of a rule that is not
   * leasable.
   */
  reshape(rule: LimitRule | undefined): void {
    this.#rule = rule ?? this.#rule;
    this.#limit =
      rule !== undefined && isLeasable(rule) ? toWidestLimit(rule) : { ...this.#limit, burst: 0, perMs: 0 };
  }

  /** Since when any of these sidecars may have been using its allowance; `nowMs` if none of them is disconnected. */
  inUseSinceMs(ids: readonly string[], nowMs: number): number {
    this.allowances.sweep(nowMs);
    return Math.min(nowMs, ...ids.map((id) => this.allowances.inUseOf(id)?.sinceMs ?? nowMs));
  }

  /**
   * Applies a report. Returns units that may have been spent from every bucket. A restarted sidecar may have been using
   * the allowance of its earlier process since `resumedSinceMs`. For other sidecars, pass `nowMs`.
   */
  report(id: string, report: EqualAllowanceReport, resumedSinceMs: number, nowMs: number): number {
    const known = this.#members.get(id);
    if (known === undefined && report.allowance > 0) this.#boundOutage(report.silentMs, nowMs);
    // The allowance is about to stop counting as missing, but the process that used it will never report that usage.
    const isResumed = known === undefined && report.allowance > 0 && this.owner.takeover.isSuccessor(id);
    const unreported = isResumed ? this.#refilledByMissing(report.allowance, nowMs) : 0;
    const isNewAmongOld =
      known?.isNewAmongOld ?? (report.allowance === 0 && this.missingEqual + this.allowances.inherited > 0);
    this.#members.set(id, {
      isIdle: report.isIdle,
      lastSent: known?.lastSent ?? report.allowance,
      parts: known?.parts ?? 1,
      isNewAmongOld,
    });
    if (known === undefined) this.#parts += 1;
    // A previously missing sidecar is treated as disconnected until it acknowledges a reply.
    const sinceMs = known === undefined ? Math.min(resumedSinceMs, this.missingSinceMs(nowMs)) : nowMs;
    this.allowances.report(id, report, report.allowance > 0 ? sinceMs : undefined, nowMs);
    this.#isChanged = true;
    return known === undefined
      ? Math.max(unreported, Math.min(report.spentBefore, refilledIn(this.#limit, nowMs - this.emptyAtMs)))
      : 0;
  }

  /**
   * Gives a sidecar above Normal priority several equal parts, in proportion to its weight. While the others fall back,
   * the owner has nothing but that sidecar's own allowance to grant it.
   */
  setPriorityWeight(id: string, weight: number): void {
    const [member, parts] = [this.#members.get(id), Math.max(1, weight / WEIGHTS.Normal)];
    if (member === undefined || member.parts === parts) return;
    this.#parts += parts - member.parts;
    member.parts = parts;
    this.#isChanged = true;
  }

  /** Builds the reply with a sidecar's equal allowance; undefined if the sidecar has not reported. */
  reply(id: string, isLightlyUsed: boolean, nowMs: number): EqualAllowanceReply | undefined {
    const member = this.#members.get(id);
    if (member === undefined) return undefined;
    member.lastSent = this.#grow(id);
    const validityMs = member.isIdle && this.hasFewMembers ? MAX_VALIDITY_MS : this.validityMs(member.isIdle);
    // The sidecar relays this value to the next owner. That owner uses it to bound how long a missing sidecar may have
    // been refilling.
    const sinceMs = Math.min(
      this.allowances.inUse.sinceMs,
      this.missingEqual > 0 ? this.missingSinceMs(nowMs) : nowMs,
    );
    const reply = this.allowances.recordReply(id, member.lastSent, validityMs, nowMs);
    return { ...reply, rule: this.#rule.id, isLightlyUsed, silentMs: nowMs - sinceMs };
  }

  /**
   * Returns the sidecars that must be notified now that their allowance has changed. If there are many, each learns of
   * the change in its next reply instead.
   */
  consumeChanged(): readonly string[] {
    if (!this.#isChanged || !this.hasFewMembers) return [];
    this.#isChanged = false;
    return [...this.#members]
      .filter(([id, { lastSent }]) => Math.abs(this.#grow(id) - lastSent) > ROUNDING)
      .map(([id]) => id);
  }

  /**
   * Detects disconnected sidecars, and lowers the fraction of the limit that is assumed for missing ones (see
   * `Takeover.missingFraction`). `reported` counts the sidecars that have reported.
   */
  sweep(reported: number, nowMs: number): void {
    this.#sidecars = reported + this.owner.takeover.missingCount;
    this.allowances.sweep(nowMs);
    if (!this.owner.takeover.hasMissing) return;
    const fraction = this.owner.takeover.missingFraction(this.#rule, reported, nowMs);
    this.#isChanged ||= fraction < this.missingFraction;
    this.missingFraction = Math.min(this.missingFraction, fraction);
  }

  /** Call this once no sidecars are missing. Returns the units that dead sidecars may have spent from every bucket. */
  allReported(nowMs: number): number {
    const units = this.#refilledByMissing(this.missingEqual, nowMs);
    this.missingFraction = 0;
    this.#isChanged = true;
    return units;
  }

  /** Removes a sidecar that died or left. Returns units that it may have spent from every bucket. */
  removeSidecar(id: string, nowMs: number): number {
    this.#parts -= this.#members.get(id)?.parts ?? 0;
    if (!this.#members.delete(id)) return 0;
    this.allowances.sweep(nowMs);
    const inUse = this.allowances.inUseOf(id);
    this.allowances.remove(id);
    this.#isChanged = true;
    return inUse === undefined ? 0 : inUse.allowance * refilledIn(this.#limit, nowMs - inUse.sinceMs);
  }

  /** Records units that may have been spent from buckets that the owner has never seen. */
  addLostUnits(units: number, nowMs: number): void {
    this.#lost = { units: Math.min(this.#limit.burst, this.lostUnits(nowMs) + units), atMs: nowMs };
  }

  /** The number of units assumed to be already spent from a bucket that the owner has never seen. */
  lostUnits(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#lost.units - refilledIn(this.#limit, nowMs - this.#lost.atMs)));
  }

  /** Whether few sidecars have an equal allowance. Always true for a budget. */
  get hasFewMembers(): boolean {
    return this.#members.size <= this.owner.tuning.shares.fewSidecars;
  }

  /** The most that missing sidecars with this equal allowance can have refilled, for any one bucket. */
  #refilledByMissing(equalAllowance: number, nowMs: number): number {
    // Charge only if the outage length is known. Otherwise restarting all processes would be charged a full day of
    // refill.
    const allowance = this.#isOutageKnown ? equalAllowance + this.missingByUsage(0) : 0;
    return allowance * refilledIn(this.#limit, nowMs - this.missingSinceMs(nowMs));
  }

  #grow(id: string): number {
    const own = HALF_OF_RATE * (this.#members.get(id)?.parts ?? 1);
    // Do not grow into the part of joining sidecars. Taking it back would need a timely acknowledgement.
    const ceiling = Math.max(this.allowances.allowanceOf(id), own / (this.#parts + this.owner.joining.size));
    return this.allowances.grow(id, Math.min(own / this.#parts, ceiling), this.missingEqual);
  }

  /**
   * Bounds the outage using a value relayed from the earlier owner: no sidecar was disconnected for longer than
   * `silentMs`.
   */
  #boundOutage(silentMs: number, nowMs: number): void {
    if (silentMs >= LONGEST_OUTAGE_MS) return;
    this.#isOutageKnown = true;
    // Add one validity period as a margin. It covers the report's time in transit, and replies that expired slightly
    // earlier.
    this.#outageSinceMs = Math.max(this.#outageSinceMs, nowMs - silentMs - this.#limit.validityMs);
  }
}
