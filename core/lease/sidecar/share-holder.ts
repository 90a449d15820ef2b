// A sidecar's shares and allowances in one shard. Opens and closes shares, reports them and saves them. Invariants:
// - All open shares, apart from `#extra`, fit into one report, so a new owner learns of all of them together.
// - Units returned in a report are removed from the saved state before the report is sent. Otherwise a restart would
//   spend them again.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Call } from '../../call/call.ts';
import { maxCostOf } from '../../call/cost.ts';
import type { CostVector } from '../../call/unit.ts';
import { chargeAtOf } from '../../chain/chain.ts';
import type { DecideRequest } from '../../chain/decide-request.ts';
import type { KeyTable } from '../../key/key-table.ts';
import type { LimitRule } from '../../policy/plan.ts';
import {
  nameLengthOf,
  REPORT_BOUNDS,
  type RemainingUnits,
  type ReserveRequest,
} from '../protocol/reserve-messages.ts';
import type { ShareReplies, ShareReport, ShareReports } from '../protocol/share-messages.ts';
import { type SharedCall, toFullCall, toSharedCall } from '../protocol/shared-call.ts';
import { isLeasable } from '../protocol/shared-limit.ts';
import { needOf } from './call-need.ts';
import { EqualAllowance, type SavedEqualAllowance } from './equal-allowance.ts';
import { GrantTally } from './grant-tally.ts';
import { callFor, type SavedShare, type SidecarFields } from './saved-share.ts';
import { Share } from './share.ts';
import type { ShareContext } from './share-context.ts';
import { SlotHolder } from './slot-holder.ts';
import type { SlotShare } from './slot-share.ts';
import type { SidecarTuning } from './tuning.ts';

/** The state that persists across restarts. */
export type SavedShares = {
  readonly equalAllowances: readonly SavedEqualAllowance[];
  readonly shares: readonly SavedShare[];
};

/** The tables shared by the `ShareHolder`s of all shards. */
export type HolderTables = Pick<ShareContext, 'buckets' | 'statuses' | 'reservedOf'> & {
  readonly keys: Pick<KeyTable, 'rowOf' | 'ruleOf' | 'ruleAt'>;
  /** Keyed by bucket row. */
  readonly shares: (Share | undefined)[];
  readonly slotShares: Map<BucketIndex, SlotShare>;
};

/** A call, and its bucket under a rule. */
type CallBucket = { readonly rule: LimitRule; readonly row: BucketIndex; readonly call: Call };

export class ShareHolder {
  /** The shares of concurrency limits. */
  readonly slots: SlotHolder;
  readonly tuning: SidecarTuning;
  /** The equal allowances to report to the owner. Only rates have them. */
  equalAllowances: readonly EqualAllowance[] = [];
  /** Whether a limit of the shard has `failureMode: Open`. */
  failsOpen = false;
  /** Whether the shard has a cluster-wide limit, under which a namespace cannot raise its own priority. */
  hasClusterLimits = false;
  readonly #tables: HolderTables;
  readonly #context: ShareContext;
  /** Keyed by rule. */
  #limits = new Map<string, EqualAllowance>();
  /** The open shares, keyed by share number. All of them fit into one report. */
  readonly #shares = new Map<number, Share>();
  /**
   * Shares that were opened while the owner was unavailable and do not fit into a report. Each is reported only when it
   * closes.
   */
  readonly #extra = new Set<Share>();
  /** The last reports of closed shares, until the owner acknowledges them. */
  readonly #closing = new Map<number, { readonly report: ShareReport; sentMs: number }>();
  #lastNumber = 0;
  #lastSession = 0;
  #sweptMs = 0;
  /** The total length of the bucket names in `#shares`. */
  #textLength = 0;
  #isReportDue = false;
  #isOn = false;
  /** Whether the owner may have changed. A new owner would reject reports from the previous session. */
  #isInDoubt = false;
  #save: ((saved: SavedShares) => void) | undefined;
  #savedMs = Number.NEGATIVE_INFINITY;
  /** Whether the saved state includes units or allowances that this sidecar has since given back. */
  #isStale = false;

  constructor(tables: HolderTables, tuning: SidecarTuning) {
    this.tuning = tuning;
    this.#tables = tables;
    this.#context = {
      buckets: tables.buckets,
      statuses: tables.statuses,
      keys: tables.keys,
      reservedOf: tables.reservedOf,
      tuning,
      nextSession: () => ++this.#lastSession,
      isInDoubt: () => this.#isInDoubt,
      persists: () => this.#save !== undefined,
      hurry: () => {
        this.#isReportDue = true;
      },
      saveNow: (nowMs) => this.#write(nowMs),
    };
    this.slots = new SlotHolder({ ...this.#context, slotShares: tables.slotShares });
  }

  /** Whether a report must be sent now. */
  get isReportDue(): boolean {
    return this.#isReportDue;
  }

  /** Whether the owner leases shares. False until it has replied or saved shares are restored. */
  get isOn(): boolean {
    return this.#isOn;
  }

  /** Whether all leased limits of the shard are budgets. No owner then depends on a report within seconds. */
  get hasOnlyBudgets(): boolean {
    return this.equalAllowances.length === 0 && !this.slots.hasLimits;
  }

  /** Whether a fallback would exceed a limit, or keep other sidecars from getting their allowances. */
  isFallbackCostly(nowMs: number): boolean {
    const sinceMs = nowMs - this.tuning.reductionMs;
    return this.failsOpen || this.equalAllowances.some(({ reducedAtMs }) => reducedAtMs > sinceMs);
  }

  /** The open shares of rates and budgets. */
  get all(): readonly Share[] {
    return [...this.#shares.values(), ...this.#extra];
  }

  /** Applies the shard's active rates and budgets. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    for (const rule of rules) this.#limits.get(rule.id)?.reshape(rule);
    this.#setLimits(
      rules.map((rule) => this.#limits.get(rule.id) ?? new EqualAllowance(rule, this.#context, nowMs)),
    );
    for (const share of this.all) {
      if (this.#limits.has(share.equal.rule.id)) share.reshape(nowMs);
      else this.#close(share, nowMs);
    }
  }

  /**
   * Opens a share of the call's bucket, or returns undefined if that is not possible. `isOwnerUnavailable` is true while the owner
   * is unavailable.
   */
  open({ rule, row, call }: CallBucket, isOwnerUnavailable: boolean, nowMs: number): Share | undefined {
    const equal = this.#limits.get(rule.id);
    if (!this.#isOn || equal === undefined) return undefined;
    // An override of 0 turns a strict rate into a sliding window log, which cannot be leased.
    if (!isLeasable(this.#tables.keys.ruleAt(equal.rule, row))) return undefined;
    const of = { rule: rule.id, call: toSharedCall(call, [rule]) };
    const hasRoom =
      this.#shares.size < REPORT_BOUNDS.shares &&
      this.#textLength + nameLengthOf(of) <= REPORT_BOUNDS.shareText;
    const usesAllowance =
      equal.fallback.allowance > 0 && (isOwnerUnavailable || nowMs >= equal.fallback.validUntilMs);
    if (!hasRoom && !usesAllowance) {
      equal.called(nowMs);
      return undefined;
    }
    this.#lastNumber += 1;
    const name = { number: this.#lastNumber, row, of, isExtra: !hasRoom };
    const share = new Share(this.#context, equal, name, nowMs);
    this.#tables.shares[name.row] = share;
    if (hasRoom) {
      this.#shares.set(name.number, share);
      this.#textLength += nameLengthOf(of);
    } else this.#extra.add(share);
    return share;
  }

  /**
   * Opens the budget shares of a request that was made before the owner's first reply. A later owner can account for a
   * granted call only through a share.
   */
  openFor(
    { rules, call: shared, cost }: Pick<ReserveRequest, 'rules' | 'call' | 'cost'>,
    nowMs: number,
  ): void {
    for (const id of rules) {
      const equal = this.#limits.get(id);
      if (equal?.limit.isBudget !== true) continue;
      const [{ rule }, call] = [equal, toFullCall(shared)];
      const row = this.#tables.keys.rowOf(rule, call, nowMs);
      if (this.#tables.shares[row] !== undefined) continue;
      const need = needOf(this.#tables.buckets.margins, { rule, row }, cost);
      this.open({ rule, row, call }, false, nowMs)?.count(need, nowMs);
    }
  }

  /**
   * Returns the time at which the call can be decided locally while the owner is unavailable. Returns Infinity if the
   * call should not wait for a local decision.
   */
  localAtMs(rule: LimitRule, { call, cost }: Pick<DecideRequest, 'call' | 'cost'>, nowMs: number): number {
    if (!this.#limits.has(rule.id) && !this.slots.hasLeasedSlots(rule)) return Number.POSITIVE_INFINITY;
    const row = this.#tables.keys.rowOf(rule, call, nowMs);
    const need = needOf(this.#tables.buckets.margins, { rule, row }, cost);
    if (this.#tables.slotShares.get(row)?.isLocal(need.units, nowMs)) return nowMs;
    const known = this.#tables.shares[row];
    const share = known ?? this.open({ rule, row, call }, true, nowMs);
    if (known === undefined) share?.count(need, nowMs);
    return share?.localAtMs(need, nowMs) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Whether the acknowledgement or completion of a granted call can be deferred to the next report. The call must be
   * small, be charged only to rates, and have used exactly what it reserved. If `used` is undefined, the reserved
   * amount is assumed.
   */
  canWait({ rules, cost }: Pick<ReserveRequest, 'rules' | 'cost'>, used: CostVector | undefined): boolean {
    return rules.every((id) => {
      const equal = this.#limits.get(id);
      if (equal === undefined || equal.limit.isBudget || equal.rule.unit === 'ComputeSeconds') return false;
      const units = cost[chargeAtOf(equal.rule)] as number;
      const isLittle =
        this.tuning.smallGrants * units <= equal.limit.burst && equal.limit.fillMs >= this.tuning.retryMs;
      return isLittle && (used === undefined || used[equal.rule.unitIndex] === units);
    });
  }

  /**
   * Creates a `GrantTally` for a call that was just granted. Returns undefined unless the call is charged to a leasable
   * budget.
   */
  tallyOf(
    { call, cost }: Pick<ReserveRequest, 'call' | 'cost'>,
    limits: readonly RemainingUnits[],
    nowMs: number,
  ): GrantTally | undefined {
    const charges = limits.flatMap(({ rule: id, charged, periodEndMs = 0 }) => {
      const rule = this.#limits.get(id)?.rule;
      if (rule === undefined || charged === undefined) return [];
      return {
        rule,
        reserved: charged,
        maxCost:
          rule.assumeMaxCost === undefined ? Number.POSITIVE_INFINITY : maxCostOf(cost, rule.unitIndex),
        periodEndMs,
        findShare: (atMs: number) => this.#findShare(id, call, atMs),
      };
    });
    return charges.length === 0 ? undefined : new GrantTally(charges, nowMs);
  }

  /** Call this every `tickMs`. */
  tick(nowMs: number): void {
    this.slots.tick(nowMs);
    if (!this.#isOn) return;
    this.#checkDue(nowMs);
    if (nowMs >= this.#sweptMs + this.tuning.sweepMs) this.#sweep(nowMs);
    if (this.#save === undefined || nowMs < this.#savedMs + this.tuning.saveMs) return;
    this.#savedMs = nowMs;
    const maySave =
      this.equalAllowances.some((equal) => equal.maySave) ||
      [...this.#shares.values()].some((share) => share.saver.maySave(nowMs));
    if (maySave || this.#mustSave(nowMs)) this.#write(nowMs);
  }

  /** Consumes the share reports for the next report, which must be sent now. */
  takeReports(nowMs: number): ShareReports {
    const shares: ShareReport[] = [];
    for (const share of this.#shares.values())
      if (share.isDue(true, nowMs)) shares.push(share.report(!this.#isInDoubt, nowMs));
    const due = this.#isOn ? this.equalAllowances.filter(({ fallback }) => fallback.isDue(true, nowMs)) : [];
    const slotShares = this.slots.takeReports(nowMs);
    const reports = {
      ...(slotShares.length > 0 && { slotShares }),
      equalAllowances: due.map((equal) => equal.report(nowMs)),
      shares: [...this.#takeClosing(shares, nowMs), ...shares],
    };
    this.#isReportDue = false;
    // Save before reporting, because the owner reassigns any returned units to other sidecars.
    if (this.#save !== undefined && this.#mustSave(nowMs)) this.#write(nowMs);
    return reports;
  }

  /** Returns the replies without those about shares and allowances that can serve calls while there is no owner. */
  essentialOf(replies: ShareReplies, nowMs: number): ShareReplies {
    return {
      ...replies,
      equalAllowances: replies.equalAllowances.filter((reply) => this.#limits.get(reply.rule)?.needs(reply)),
      shares: replies.shares.filter((reply) => {
        const share = this.#shares.get(reply.bucket);
        return !share?.fallback.canServe(nowMs) || share.byUsage.isLargeIncrease(reply);
      }),
    };
  }

  applyReplies({ equalAllowances, shares, closed, slotShares = [] }: ShareReplies, nowMs: number): void {
    this.slots.applyReplies(slotShares, nowMs);
    for (const number of closed) this.#closing.delete(number);
    for (const reply of shares) this.#shares.get(reply.bucket)?.applyReply(reply, nowMs);
    for (const reply of equalAllowances) {
      const equal = this.#limits.get(reply.rule);
      if (equal?.applyReply(reply, nowMs)) this.#reconnect(equal, nowMs);
    }
    for (const share of this.#shares.values()) share.returnExcess(nowMs);
    for (const { bucket } of shares) this.#forget(this.#shares.get(bucket), nowMs);
    for (const equal of this.equalAllowances) if (equal.isSettling && this.#isSettled(equal)) equal.settled();
    this.#checkDue(nowMs);
  }

  /**
   * Call this when the stream to the owner has changed. No units are returned until the owner replies, because a new
   * owner would not credit them.
   */
  markInDoubt(): void {
    this.#isInDoubt = true;
  }

  /** Switches to a new owner or session, which knows none of these shares. */
  adopt(): void {
    for (const { fallback } of this.equalAllowances) fallback.beginSession();
    for (const share of this.#shares.values()) share.adopt();
  }

  /** Call this for each reply of the current owner. Shares are used from the first one on. */
  ownerReplied(): void {
    this.#isInDoubt = false;
    this.#isOn = true;
  }

  /** Closes all shares. Their units go back with the next report. Every call must have been counted. */
  leave(nowMs: number): void {
    for (const share of this.all) this.#close(share, nowMs, true);
    this.#setLimits(
      Array.from(this.#limits.values(), ({ rule }) => new EqualAllowance(rule, this.#context, nowMs)),
    );
    this.#isOn = false;
    this.#write(nowMs);
  }

  /** Sets the function that saves the state for the next start. It must write synchronously. */
  saveWith(save: (saved: SavedShares) => void): void {
    this.#save = save;
  }

  /** Restores the state that an earlier process saved. Call it after `apply` and before any call. */
  resume({ equalAllowances, shares }: SavedShares, self: SidecarFields, nowMs: number): void {
    this.#isOn ||= equalAllowances.length + shares.length > 0;
    for (const saved of equalAllowances) this.#limits.get(saved.rule)?.resume(saved, nowMs);
    for (const saved of shares) {
      const rule = this.#limits.get(saved.bucket[0] ?? '')?.rule;
      const call = rule && callFor(saved.bucket, rule, self);
      if (rule === undefined || call === undefined) continue;
      const row = this.#tables.keys.rowOf(rule, call, nowMs);
      if (this.#tables.shares[row] === undefined)
        this.open({ rule, row, call }, false, nowMs)?.resume(saved, nowMs);
    }
  }

  #findShare(ruleId: string, call: SharedCall, nowMs: number): Share | undefined {
    const rule = this.#limits.get(ruleId)?.rule;
    return rule && this.#tables.shares[this.#tables.keys.rowOf(rule, toFullCall(call), nowMs)];
  }

  #setLimits(limits: readonly EqualAllowance[]): void {
    this.#isStale ||= this.equalAllowances.some((equal) => !limits.includes(equal));
    this.#limits = new Map(limits.map((equal) => [equal.rule.id, equal]));
    let length = 0;
    this.equalAllowances = limits
      .filter(({ limit }) => !limit.isBudget)
      .filter(({ rule }, at) => {
        length += rule.id.length;
        return at < REPORT_BOUNDS.equalAllowances && length <= REPORT_BOUNDS.equalText;
      });
  }

  #checkDue(nowMs: number): void {
    if (!this.#isOn) return;
    for (const { fallback } of this.equalAllowances) {
      fallback.expire(nowMs);
      if (fallback.isDue(false, nowMs)) this.#isReportDue = true;
    }
    for (const share of this.#shares.values()) if (share.isDue(false, nowMs)) this.#isReportDue = true;
    const [first] = this.#closing.values();
    if (first !== undefined && nowMs >= first.sentMs + this.tuning.retryMs) this.#isReportDue = true;
  }

  /** Returns the due reports of closed shares, as many as fit into one message together with `others`. */
  #takeClosing(others: readonly ShareReport[], nowMs: number): readonly ShareReport[] {
    const reports: ShareReport[] = [];
    if (this.#closing.size === 0) return reports;
    let length = others.reduce((sum, { of }) => sum + nameLengthOf(of), 0);
    for (const closing of this.#closing.values()) {
      length += nameLengthOf(closing.report.of);
      const isFull =
        others.length + reports.length >= REPORT_BOUNDS.shares || length > REPORT_BOUNDS.shareText;
      if (isFull || (this.#isOn && nowMs < closing.sentMs + this.tuning.retryMs)) break;
      closing.sentMs = nowMs;
      reports.push(closing.report);
    }
    return reports;
  }

  #reconnect(equal: EqualAllowance, nowMs: number): void {
    for (const share of this.all) {
      if (share.equal !== equal) continue;
      share.reconnect(nowMs);
      if (!share.name.isExtra) continue;
      if (this.#isOpen(share.name.row)) share.drain(nowMs);
      else this.#close(share, nowMs);
    }
  }

  /** Evicts unused extra shares, because new keys keep arriving during a long outage. */
  #sweep(nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const share of this.#extra) {
      if (this.#isOpen(share.name.row) || !share.isAsNew(nowMs)) continue;
      this.#close(share, nowMs);
      this.#closing.delete(share.name.number);
    }
  }

  #isSettled(equal: EqualAllowance): boolean {
    if (equal.fallback.acked === 0 || this.#closing.size > 0) return false;
    return !this.all.some((share) => share.equal === equal && share.totals.refilledUnknown > 0);
  }

  /**
   * Closes an unused share. Call it only right after a reply, because the units cannot be returned without an owner.
   */
  #forget(share: Share | undefined, nowMs: number): void {
    if (share === undefined) return;
    const isCrowded =
      2 * this.#shares.size > REPORT_BOUNDS.shares || 2 * this.#textLength > REPORT_BOUNDS.shareText;
    // The owner cannot evict an idle key while a sidecar has a share of it.
    const isBrief = isCrowded || share.equal.rule.idleMs !== undefined;
    const isOld = nowMs - share.calledAtMs >= (isBrief ? this.tuning.crowdedUnusedMs : this.tuning.unusedMs);
    if (isOld && !this.#isOpen(share.name.row) && share.totals.inherited === 0) this.#close(share, nowMs);
  }

  /** Whether the bucket has an open call, which may still incur more cost. */
  #isOpen(row: BucketIndex): boolean {
    return this.#tables.buckets.isOpen(row);
  }

  #close(share: Share, nowMs: number, isLeaving = false): void {
    const { number, row, of } = share.name;
    this.#closing.set(number, { report: share.close(nowMs, isLeaving), sentMs: Number.NEGATIVE_INFINITY });
    this.#tables.shares[row] = undefined;
    if (this.#extra.delete(share)) return;
    this.#shares.delete(number);
    this.#textLength -= nameLengthOf(of);
    this.#isStale = true;
  }

  #mustSave(nowMs: number): boolean {
    if (this.#isStale || this.equalAllowances.some((equal) => equal.mustSave)) return true;
    return [...this.#shares.values()].some((share) => share.saver.mustSave(nowMs));
  }

  #write(nowMs: number): void {
    this.#isStale = false;
    this.#save?.({
      equalAllowances: this.equalAllowances.flatMap((equal) => equal.save() ?? []),
      shares: [...this.#shares.values()].flatMap((share) => share.saver.save(nowMs) ?? []),
    });
  }
}
