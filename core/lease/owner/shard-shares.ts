// All shares of one shard at its owner. Routes reports to the accounts of limits and buckets. Invariants:
// - A bucket with accounts is pinned, so its row is never reassigned to another key.
// - A sidecar gets no reply about shares while any of its leases is unsaved.
// - Units that may have been spent from an unknown bucket are charged to every bucket of the limit.
// - A dead process keeps its accounts of rates until its successor reports, which may have resumed its allowances.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { bucketOfCall } from '../../budgets/budget-name.ts';
import type { Call } from '../../call/call.ts';
import { chargeAtOf } from '../../chain/chain.ts';
import type { OwnerBuckets } from '../../decide/owner-buckets.ts';
import type { BucketName } from '../../key/durable-usage.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { DISCONNECTION_SWEEP_MS, IDLE_VALIDITY_MS, MAX_CHARGED_BUCKETS } from '../protocol/safety.ts';
import type {
  EqualAllowanceReply,
  EqualAllowanceReport,
  ShareReplies,
  ShareReply,
  ShareReport,
  ShareReports,
} from '../protocol/share-messages.ts';
import { toFullCall } from '../protocol/shared-call.ts';
import { isLeasable } from '../protocol/shared-limit.ts';
import { BucketShares, type Holding } from './bucket-shares.ts';
import { FreeUnits } from './free-units.ts';
import { LimitShares } from './limit-shares.ts';
import type { OwnerContext } from './owner-context.ts';
import type { ShareRecord, SidecarDeath } from './share-record.ts';
import { type CallAtOwner, isLevelUnknown, releasedByMs, type SharesOutlook } from './shares-outlook.ts';

/** One sidecar's share of one bucket, for views. `silentMs` is the time since the sidecar was last seen. */
export type LeasedShare = Holding & {
  readonly sidecar: string;
  readonly rule: LimitRule;
  /** The values of `rule.per`. */
  readonly key: readonly string[];
  readonly silentMs: number;
};

/** The shares of one sidecar, and the replies that are due to it. */
type SidecarAccount = {
  /** Keyed by the sidecar's number for the share. */
  readonly buckets: Map<number, BucketShares>;
  readonly dueBuckets: Set<BucketShares>;
  readonly dueLimits: Set<LimitShares>;
  /** The closed shares in the sidecar's last report. */
  closed: readonly number[];
  /** The allowances in the sidecar's last report for limits that this owner does not have. */
  unknown: readonly EqualAllowanceReport[];
  /** Replies for keys that have no dedicated bucket at this owner. */
  overflowed: ShareReply[];
  /**
   * The version of the saved usage at the time of the sidecar's last report or lease. Replies to the sidecar are
   * delayed until a later version is saved.
   */
  version: number;
};

/** For each limit, since when a sidecar's earlier processes may have used their allowances. */
type ResumedSince = ReadonlyMap<LimitShares, number>;

export class ShardShares {
  readonly #ownerBuckets: OwnerBuckets;
  readonly #owner: OwnerContext;
  /** Keyed by rule; undefined before the first policies. */
  #limits: ReadonlyMap<string, LimitShares> | undefined;
  /** Removed rules, retained while any sidecar has a share of them, because a rule may be added again. */
  readonly #retired = new Map<string, LimitShares>();
  readonly #buckets = new Map<BucketIndex, BucketShares>();
  /** The buckets of rates. Only they need frequent sweeps, because a budget has no allowance to set aside in time. */
  #rateBuckets = new Set<BucketShares>();
  /** Includes every bucket without accounts. */
  readonly #closable = new Set<BucketShares>();
  /** For each limit without keys, its single bucket. */
  readonly #onlyBuckets = new WeakMap<LimitShares, BucketShares>();
  /** When a share of an overflow bucket was last reported. */
  readonly #overflowedMs = new WeakMap<BucketShares, number>();
  /** The name of each budget bucket that has shares. */
  readonly #budgetNames = new WeakMap<BucketShares, BucketName>();
  readonly #accounts = new Map<string, SidecarAccount>();
  /** The dead processes that still have accounts, keyed by their successor. It has not reported yet. */
  readonly #predecessors = new Map<string, readonly string[]>();
  #sweptMs: number;
  #closedMs: number;
  /** When a sidecar last reconnected. The units set aside for it are released a moment later. */
  #returnedMs = Number.NEGATIVE_INFINITY;

  constructor(owner: OwnerContext, nowMs: number) {
    this.#owner = owner;
    this.#ownerBuckets = owner.decider.ownerBuckets;
    this.#sweptMs = nowMs;
    this.#closedMs = nowMs;
  }

  /** The accounts of all buckets that have any. */
  get buckets(): ReadonlyMap<BucketIndex, BucketShares> {
    return this.#buckets;
  }

  /** The shares of all sidecars. `silentMs` gives the time since a sidecar's last report. */
  holdings(silentMs: (sidecar: string) => number, nowMs: number): LeasedShare[] {
    const rules = new Set(Array.from(this.#buckets.values(), ({ limitShares }) => limitShares.rule));
    const keys = new Map([...rules].flatMap((rule) => [...this.#ownerBuckets.keysOf(rule)]));
    return [...this.#accounts].flatMap(([sidecar, { buckets }]) =>
      [...new Set(buckets.values())].flatMap((bucket) => {
        const holding = bucket.holdingOf(sidecar, nowMs);
        const key = keys.get(bucket.free.row) ?? [];
        return holding === undefined
          ? []
          : { ...holding, sidecar, rule: bucket.free.rule, key, silentMs: silentMs(sidecar) };
      }),
    );
  }

  /** The sidecars' budget shares. */
  get shareRecords(): ShareRecord[] {
    return [...this.#buckets.values()].flatMap((bucket) =>
      [...bucket.accounts.keys()].flatMap((sidecar) => this.#shareRecordOf(sidecar, bucket) ?? []),
    );
  }

  get nextSweepMs(): number {
    return (
      this.#sweptMs + (this.#buckets.size === 0 ? this.#owner.tuning.shard.closeMs : DISCONNECTION_SWEEP_MS)
    );
  }

  /** Applies new rules. Sidecars are notified immediately of changed limits; their share of a removed one becomes 0. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    this.#replaceLimits(rules);
    const changed = new Set([...this.#buckets.values()].filter((bucket) => bucket.reshape(nowMs)));
    this.#rateBuckets = new Set([...this.#buckets.values()].filter(({ free }) => !free.limit.isBudget));
    this.sweepBudgets(nowMs);
    for (const [sidecar, { buckets }] of this.#accounts)
      for (const bucket of buckets.values())
        if (changed.has(bucket)) this.#notify(sidecar).dueBuckets.add(bucket);
  }

  /** Call this before a reserve request is decided. Recalls shares from other sidecars if units are missing. */
  beforeRequest(requested: CallAtOwner, nowMs: number): SharesOutlook {
    const forOthers = new Map<BucketIndex, number>();
    const recovering: BucketIndex[] = [];
    let comesByMs = nowMs;
    let isUnknown = false;
    for (const { bucket, units } of this.#bucketsOf(requested, nowMs)) {
      bucket.granter.note(requested.sidecar, requested.call, true);
      const outlook = bucket.beforeRequest(requested, units, nowMs);
      if (outlook.forOthers > 0) forOthers.set(bucket.free.row, outlook.forOthers);
      const mayOutwait = bucket.limitShares.rule.maxWaitMs >= this.#owner.tuning.requests.recoveryMs;
      if (mayOutwait && bucket.isAllowanceAside(requested.sidecar)) recovering.push(bucket.free.row);
      comesByMs = Math.max(
        comesByMs,
        outlook.comesByMs,
        releasedByMs(bucket, units + outlook.forOthers, this.#returnedMs, nowMs),
      );
      isUnknown ||=
        bucket.free.level < units + outlook.forOthers &&
        isLevelUnknown(bucket, requested.sidecar, this.#returnedMs, nowMs);
      for (const other of outlook.recalled) this.#notify(other).dueBuckets.add(bucket);
    }
    return { forOthers, recovering, comesByMs, isUnknown };
  }

  /** See `LeaseGranter.recallAll`. */
  recallAll(row: BucketIndex, nowMs: number): boolean {
    this.#buckets.get(row)?.allowances.sweep(nowMs);
    const isRecalled = this.#buckets.get(row)?.granter.recallAll(nowMs) === true;
    if (isRecalled) this.notifyHolders(row);
    return isRecalled;
  }

  /** Sends the status of this bucket to every sidecar that has a share of it. */
  notifyHolders(row: BucketIndex): void {
    const bucket = this.#buckets.get(row);
    if (bucket !== undefined)
      for (const sidecar of bucket.accounts.keys()) this.#notify(sidecar).dueBuckets.add(bucket);
  }

  /** Counts a granted reserve request. */
  granted(requested: CallAtOwner, nowMs: number): void {
    for (const { bucket, units } of this.#bucketsOf(requested, nowMs))
      bucket.granter.granted(requested.sidecar, units, nowMs);
  }

  /** Records the final usage of a granted call. */
  settled(sidecar: string, row: BucketIndex, units: number, nowMs: number): void {
    this.#ownerBuckets.countUsage(row, units, nowMs);
    this.#buckets.get(row)?.accounts.get(sidecar)?.hourlyUsage?.add(units, nowMs);
  }

  /** Handles a reserve request that was denied because it did not fit. */
  denied(requested: CallAtOwner, nowMs: number): void {
    for (const { bucket, units } of this.#bucketsOf(requested, nowMs)) {
      bucket.granter.denied(requested.sidecar, units, nowMs);
      this.#notify(requested.sidecar).dueBuckets.add(bucket);
    }
  }

  /** Applies a sidecar's report of its allowances and shares. */
  report(sidecar: string, { equalAllowances, shares }: ShareReports, nowMs: number): void {
    const resumedSinceMs = this.removePredecessors(sidecar, nowMs);
    if (equalAllowances.length + shares.length === 0) return;
    const account = this.#notify(sidecar);
    account.unknown = equalAllowances.filter(({ rule }) => this.#limits?.has(rule) !== true);
    account.closed = shares.filter(({ isOver }) => isOver).map(({ bucket }) => bucket);
    account.overflowed = [];
    account.version = this.#version;
    for (const report of equalAllowances) {
      const limitShares = this.#limits?.get(report.rule);
      if (limitShares === undefined) continue;
      if (report.acked === 0 && report.allowance > 0) this.#returnedMs = nowMs;
      const spent = limitShares.report(sidecar, report, resumedSinceMs?.get(limitShares) ?? nowMs, nowMs);
      this.#chargeAll(limitShares, spent, nowMs);
      account.dueLimits.add(limitShares);
      this.#notifyChanged(limitShares);
    }
    if (equalAllowances.length > 0)
      for (const bucket of account.buckets.values()) bucket.overlaps.invalidate(sidecar);
    for (const report of shares) this.#reportShare(sidecar, account, report, nowMs);
  }

  /** Tops up the shares that are due to this sidecar. Call it after the requests in its report are decided. */
  grantLeases(sidecar: string, nowMs: number): void {
    const account = this.#accounts.get(sidecar);
    if (account === undefined) return;
    for (const bucket of account.dueBuckets)
      if (bucket.grantLease(sidecar, nowMs)) account.version = this.#version;
  }

  /** Consumes the replies that are due to this sidecar. Undefined while any of its leases is not saved. */
  takeReplies(sidecar: string, nowMs: number): ShareReplies | undefined {
    const account = this.#accountOf(sidecar);
    const { dueBuckets, dueLimits, closed, unknown } = account;
    const buckets = [...dueBuckets];
    const rows = buckets.map(({ free }) => free.row);
    if (this.#owner.decider.durable?.isUnsaved(rows, account.version)) return undefined;
    const equalAllowances = [...dueLimits].flatMap(
      (limitShares) =>
        limitShares.reply(sidecar, this.#onlyBuckets.get(limitShares)?.isLightlyUsed(nowMs) ?? true, nowMs) ??
        [],
    );
    const shares = buckets.flatMap((bucket) => bucket.buildReply(sidecar, nowMs) ?? []);
    shares.push(...account.overflowed.splice(0));
    dueBuckets.clear();
    dueLimits.clear();
    account.closed = [];
    account.unknown = [];
    return { equalAllowances: [...equalAllowances, ...unknown.map(toNoAllowance)], shares, closed };
  }

  /** Call this once every sidecar that may have an allowance from an earlier owner has reported or is dead. */
  allReported(nowMs: number): void {
    for (const limitShares of this.#limits?.values() ?? [])
      this.#chargeAll(limitShares, limitShares.allReported(nowMs), nowMs);
    this.#sweptMs = Number.NEGATIVE_INFINITY;
  }

  /** Removes a sidecar that died or holds nothing any more. */
  removeSidecar(sidecar: string, death: SidecarDeath, nowMs: number): void {
    if (!this.#accounts.has(sidecar)) return;
    this.#closeAccount(sidecar, death, nowMs);
    for (const limitShares of this.#allLimits) this.#notifyChanged(limitShares);
  }

  /**
   * Settles the budget shares of a dead process. For rates, it counts as disconnected until `removePredecessors` is
   * called for its successor.
   */
  replaceSidecar(dead: string, successor: string, nowMs: number): void {
    const predecessors = [dead, successor].flatMap((each) => this.#predecessors.get(each) ?? []);
    this.#predecessors.delete(dead);
    const account = this.#accounts.get(dead);
    if (account !== undefined) {
      predecessors.push(dead);
      for (const [number, bucket] of account.buckets) {
        if (!bucket.free.limit.isBudget) continue;
        account.buckets.delete(number);
        this.#closeShare(dead, bucket, 'process', nowMs);
      }
    }
    if (predecessors.length > 0) this.#predecessors.set(successor, predecessors);
  }

  /**
   * Removes the dead processes that this sidecar has replaced. Call it once the owner knows which of their allowances
   * the sidecar has resumed. Returns undefined if there are none.
   */
  removePredecessors(sidecar: string, nowMs: number): ResumedSince | undefined {
    const predecessors = this.#predecessors.get(sidecar);
    if (predecessors === undefined) return undefined;
    this.#predecessors.delete(sidecar);
    const sinceMs = new Map(
      this.#allLimits.map((limitShares) => [limitShares, limitShares.inUseSinceMs(predecessors, nowMs)]),
    );
    // Notify no other sidecar yet. It would get the freed allowance before the successor's report is applied.
    for (const dead of predecessors) this.#closeAccount(dead, 'process', nowMs);
    return sinceMs;
  }

  /** Detects disconnected sidecars and closes unused accounts. `reported` counts the sidecars that have reported. */
  sweep(reported: number, nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const limitShares of this.#limits?.values() ?? []) {
      limitShares.sweep(reported, nowMs);
      this.#notifyChanged(limitShares);
    }
    for (const bucket of this.#rateBuckets) bucket.sweep(nowMs);
    if (nowMs < this.#closedMs + this.#owner.tuning.shard.closeMs) return;
    this.sweepBudgets(nowMs);
    this.#close(nowMs);
  }

  /**
   * Charges the shares of budgets to their new periods, and finds the margins of silent sidecars. Call it whenever a
   * period may have changed.
   */
  sweepBudgets(nowMs: number): void {
    for (const bucket of this.#buckets.values()) if (!this.#rateBuckets.has(bucket)) bucket.sweep(nowMs);
  }

  get #version(): number {
    return this.#owner.decider.durable?.version ?? 0;
  }

  get #allLimits(): readonly LimitShares[] {
    return [...(this.#limits?.values() ?? []), ...this.#retired.values()];
  }

  #closeAccount(sidecar: string, death: SidecarDeath, nowMs: number): void {
    const account = this.#accounts.get(sidecar);
    if (account === undefined) return;
    this.#accounts.delete(sidecar);
    for (const bucket of account.buckets.values()) this.#closeShare(sidecar, bucket, death, nowMs);
    for (const limitShares of this.#allLimits)
      this.#chargeAll(limitShares, limitShares.removeSidecar(sidecar, nowMs), nowMs);
  }

  #closeShare(sidecar: string, bucket: BucketShares, death: SidecarDeath, nowMs: number): void {
    bucket.removeSidecar(sidecar, death, nowMs);
    this.#closable.add(bucket);
  }

  /** The sidecar's share of a budget. Undefined for a rate, or if the share is empty. */
  #shareRecordOf(sidecar: string, shares: BucketShares): ShareRecord | undefined {
    const [bucket, account] = [this.#budgetNames.get(shares), shares.accounts.get(sidecar)];
    if (bucket === undefined || account === undefined || account.leased === 0) return undefined;
    const { periodEndMs } = shares.free;
    return { sidecar, bucket, units: account.leased, periodEndMs, persists: account.report.persists };
  }

  #replaceLimits(rules: readonly LimitRule[]): void {
    // Only the first set of rules that this owner applies can have missing sidecars. Rules added later are treated as
    // new, because otherwise one missing sidecar would block every new limit. This is wrong for a rule that was removed
    // before the takeover and then re-added. See design/lease-design.md#rare-exceptions.
    const hasMissing = this.#limits === undefined && this.#owner.takeover.hasMissing;
    for (const [id, limitShares] of this.#limits ?? []) this.#retired.set(id, limitShares);
    const limits = new Map<string, LimitShares>();
    for (const rule of rules.filter(isLeasable)) {
      const limitShares = this.#retired.get(rule.id) ?? new LimitShares(this.#owner, rule, hasMissing);
      this.#retired.delete(rule.id);
      limitShares.reshape(rule);
      limits.set(rule.id, limitShares);
    }
    this.#limits = limits;
    for (const limitShares of this.#retired.values())
      limitShares.reshape(rules.find(({ id }) => id === limitShares.rule.id));
  }

  #close(nowMs: number): void {
    this.#closedMs = nowMs;
    for (const bucket of this.#closable) {
      const { row } = bucket.free;
      const isUnused = bucket.accounts.size === 0 && this.#buckets.get(row) === bucket;
      if (isUnused && (this.#isOverflowing(bucket) || !bucket.close(nowMs))) continue;
      this.#closable.delete(bucket);
      if (!isUnused) continue;
      this.#rateBuckets.delete(bucket);
      this.#buckets.delete(row);
      this.#onlyBuckets.delete(bucket.limitShares);
      this.#ownerBuckets.unpin(row);
    }
    if (this.#retired.size === 0) return;
    const used = new Set(Array.from(this.#buckets.values(), ({ limitShares }) => limitShares));
    for (const [id, limitShares] of this.#retired) if (!used.has(limitShares)) this.#retired.delete(id);
  }

  /** Whether sidecars are reporting shares of this overflow bucket. The bucket's accounts do not track such shares. */
  #isOverflowing(bucket: BucketShares): boolean {
    return this.#sweptMs < (this.#overflowedMs.get(bucket) ?? Number.NEGATIVE_INFINITY) + IDLE_VALIDITY_MS;
  }

  #reportShare(
    sidecar: string,
    { buckets, dueBuckets, overflowed }: SidecarAccount,
    report: ShareReport,
    nowMs: number,
  ): void {
    const { of: named, bucket: number } = report;
    const known = buckets.get(number);
    // The accounts may have been closed, and their bucket row reassigned to another key.
    const isOpen = known !== undefined && this.#buckets.get(known.free.row) === known;
    const bucket = isOpen ? known : named && this.#find(named.rule, toFullCall(named.call), nowMs);
    if (bucket === undefined) return;
    if (report.isOver) {
      buckets.delete(number);
      this.#closable.add(bucket);
    } else buckets.set(number, bucket);
    // Several shares of one sidecar may map to the same overflow bucket.
    if (this.#ownerBuckets.tables.keys.isOverflow(bucket.free.row)) {
      bucket.charge(report.refilled - report.refilledKnown + Math.max(0, -report.level), nowMs);
      this.#overflowedMs.set(bucket, nowMs);
      overflowed.push(toNoShare(report, bucket.free));
      return;
    }
    this.#ownerBuckets.countUsage(bucket.free.row, bucket.report(sidecar, report, nowMs), nowMs);
    dueBuckets.add(bucket);
    if (named === undefined) return;
    const call = toFullCall(named.call);
    bucket.granter.note(sidecar, call, false);
    if (bucket.limitShares.limit.isBudget)
      this.#budgetNames.set(bucket, bucketOfCall(bucket.limitShares.rule, call));
  }

  /** Charges every bucket of the limit, because it is unknown which bucket the units were spent from. */
  #chargeAll(limitShares: LimitShares, spent: number, nowMs: number): void {
    const units = Math.floor(spent);
    if (units === 0) return;
    const { buckets, keys } = this.#ownerBuckets.tables;
    for (const row of this.#ownerBuckets.keysOf(limitShares.rule).keys()) {
      const own = limitShares.scaledTo(limitShares.limitOf(keys.ruleAt(limitShares.rule, row)), units);
      if (
        this.#buckets.size < MAX_CHARGED_BUCKETS ||
        this.#buckets.has(row) ||
        limitShares.rule.per.length === 0
      ) {
        this.#bucketAt(limitShares, row, nowMs).charge(own, nowMs);
        continue;
      }
      // This charge is saved with the key's next call. Writing all keys now would delay every grant in the shard.
      buckets.refill(row, nowMs);
      buckets.chargeMore(row, own);
    }
    limitShares.addLostUnits(units, nowMs);
  }

  #accountOf(sidecar: string): SidecarAccount {
    const account: SidecarAccount = this.#accounts.get(sidecar) ?? {
      buckets: new Map(),
      dueBuckets: new Set(),
      dueLimits: new Set(),
      closed: [],
      unknown: [],
      overflowed: [],
      version: 0,
    };
    this.#accounts.set(sidecar, account);
    return account;
  }

  #notify(sidecar: string): SidecarAccount {
    this.#owner.notify(sidecar);
    return this.#accountOf(sidecar);
  }

  #notifyChanged(limitShares: LimitShares): void {
    for (const sidecar of limitShares.consumeChanged()) this.#notify(sidecar).dueLimits.add(limitShares);
  }

  /** Returns the request's buckets that are leased out as shares, and the call's cost in each bucket. */
  #bucketsOf(
    { rules, call, cost }: CallAtOwner,
    nowMs: number,
  ): { readonly bucket: BucketShares; readonly units: number }[] {
    return rules.flatMap((ruleId) => {
      const bucket = this.#find(ruleId, call, nowMs);
      return bucket === undefined
        ? []
        : {
            bucket,
            units: Math.min(cost[chargeAtOf(bucket.limitShares.rule)] ?? 0, bucket.free.limit.burst),
          };
    });
  }

  #find(ruleId: string, call: Call, nowMs: number): BucketShares | undefined {
    const limitShares = this.#limits?.get(ruleId);
    return (
      limitShares &&
      this.#bucketAt(limitShares, this.#ownerBuckets.tables.keys.rowOf(limitShares.rule, call, nowMs), nowMs)
    );
  }

  #bucketAt(limitShares: LimitShares, row: BucketIndex, nowMs: number): BucketShares {
    const known = this.#buckets.get(row);
    if (known !== undefined) return known;
    const bucket = new BucketShares(
      limitShares,
      new FreeUnits(this.#ownerBuckets.tables, row, limitShares),
      nowMs,
    );
    this.#ownerBuckets.pin(row);
    this.#buckets.set(row, bucket);
    this.#closable.add(bucket);
    if (!bucket.free.limit.isBudget) this.#rateBuckets.add(bucket);
    if (limitShares.rule.per.length === 0) this.#onlyBuckets.set(limitShares, bucket);
    return bucket;
  }
}

/** A reply without a share, so that every call is reserved at the owner. It also clears the sidecar's debt. */
function toNoShare(
  { bucket, session, acked, seq, leasedTotal, level }: ShareReport,
  free: FreeUnits,
): ShareReply {
  return {
    bucket,
    session,
    number: acked + 1,
    asOf: seq,
    leasedTotal: leasedTotal + Math.max(0, -level),
    allowance: 0,
    share: 0,
    validityMs: IDLE_VALIDITY_MS,
    isLightlyUsed: false,
    deniedUnits: 0,
    denyMs: 0,
    roundWaitMs: 0,
    periodEndMs: free.periodEndMs,
    elsewhere: Math.max(0, free.level),
  };
}

/** An allowance of 0, so that a sidecar with outdated policies cannot fall back on a removed limit. */
function toNoAllowance({ rule, session, acked }: EqualAllowanceReport): EqualAllowanceReply {
  return {
    rule,
    session,
    number: acked + 1,
    allowance: 0,
    validityMs: IDLE_VALIDITY_MS,
    isLightlyUsed: false,
    silentMs: 0,
  };
}
