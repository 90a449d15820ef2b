// Manages the shares of all concurrency limits in one shard, at the owner. Routes reports to buckets, and tracks which
// shares are saved. Invariant: if a previous owner saved slots for a sidecar, they remain set aside and persisted until
// that sidecar reports or is declared dead.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { bucketOfCall } from '../../budgets/budget-name.ts';
import { chargeAtOf } from '../../chain/chain.ts';
import type { OwnerBuckets } from '../../decide/owner-buckets.ts';
import type { BucketName } from '../../key/durable-usage.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { REPORT_BOUNDS } from '../protocol/reserve-messages.ts';
import type { SlotReply, SlotReport } from '../protocol/share-messages.ts';
import { toFullCall } from '../protocol/shared-call.ts';
import type { OwnerContext } from './owner-context.ts';
import type { ShareRecord } from './share-record.ts';
import type { CallAtOwner } from './shares-outlook.ts';
import { leasedOf, runningOf, type SlotAccount, SlotBucket } from './slot-bucket.ts';

/** The shares of one sidecar, and the replies that are due to it. */
type SidecarSlots = {
  /** Keyed by the sidecar's number for the share. */
  readonly accounts: Map<number, SlotAccount>;
  readonly due: Set<SlotAccount>;
  /**
   * The shares in the sidecar's last report that are not counted, because they are closed or this owner does not have
   * their limit.
   */
  uncounted: readonly SlotReport[];
};

/** Slots of a missing sidecar. `bucket` is undefined until their limit is active. */
type SetAside = { readonly share: ShareRecord; bucket: SlotBucket | undefined };

export class SlotLeases {
  /** True if a share needs a save (`beginSave`) before it can grow. */
  isSaveDue = false;
  readonly #ownerBuckets: OwnerBuckets;
  readonly #owner: OwnerContext;
  readonly #buckets = new Map<BucketIndex, SlotBucket>();
  readonly #sidecars = new Map<string, SidecarSlots>();
  /** Keyed by sidecar. */
  readonly #setAside = new Map<string, SetAside[]>();
  /** The entries of the most recently started write. */
  #saving = new Map<ShareRecord, SlotAccount>();
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(owner: OwnerContext) {
    this.#owner = owner;
    this.#ownerBuckets = owner.decider.ownerBuckets;
  }

  /** The buckets that have leased slots, and the slots that are set aside in them. */
  get accounts(): {
    readonly buckets: ReadonlyMap<BucketIndex, SlotBucket>;
    readonly setAside: readonly SetAside[];
  } {
    return { buckets: this.#buckets, setAside: [...this.#setAside.values()].flat() };
  }

  get nextSweepMs(): number {
    return this.#buckets.size === 0
      ? Number.POSITIVE_INFINITY
      : this.#sweptMs + this.#owner.tuning.slots.sweepMs;
  }

  /** The calls that run on this sidecar's shares, with the id of their rule. */
  runningOf(sidecar: string): (readonly [rule: string, running: number])[] {
    const accounts = [...(this.#sidecars.get(sidecar)?.accounts.values() ?? [])];
    return accounts.flatMap((account) =>
      runningOf(account) > 0 ? [[account.bucket.name.ruleId, runningOf(account)] as const] : [],
    );
  }

  /** Adds slots that an earlier owner saved for a sidecar that has not reported. Call it before `apply`. */
  inherit(share: ShareRecord): void {
    const known = this.#setAside.get(share.sidecar) ?? [];
    this.#setAside.set(share.sidecar, [...known, { share, bucket: undefined }]);
  }

  /** Call this after new rules have become active, before any request is decided. */
  apply(nowMs: number): void {
    const { keys } = this.#ownerBuckets.tables;
    for (const entry of this.accounts.setAside) {
      const { bucket: name, units } = entry.share;
      const rule = entry.bucket === undefined ? this.#gaugeOf(name.ruleId) : undefined;
      const row = rule && keys.rowOfName(rule, name, nowMs);
      if (row === undefined) continue;
      entry.bucket = this.#bucketAt(row, name);
      entry.bucket.charge(units, nowMs);
    }
    this.sweep(nowMs);
  }

  /**
   * Applies a sidecar's reports. `knowsRules` is true if this owner's policies are at least as new as the sidecar's.
   */
  report(sidecar: string, reports: readonly SlotReport[], knowsRules: boolean, nowMs: number): void {
    if (reports.length === 0) return;
    const own = this.#sidecars.get(sidecar) ?? { accounts: new Map(), due: new Set(), uncounted: [] };
    this.#sidecars.set(sidecar, own);
    for (const report of reports) {
      const account = own.accounts.get(report.bucket) ?? this.#open(sidecar, own, report, nowMs);
      if (account === undefined) continue;
      account.bucket.report(account, report, nowMs);
      if (report.isOver) this.#close(own, account, nowMs);
      else own.due.add(account);
    }
    own.uncounted = reports.filter(
      ({ bucket, isOver }) => isOver || (knowsRules && !own.accounts.has(bucket)),
    );
    this.#owner.notify(sidecar);
  }

  /** Frees what was set aside for a sidecar that has reported all its shares, or is dead. */
  markReported(sidecar: string, nowMs: number): void {
    for (const { share, bucket } of this.#setAside.get(sidecar) ?? []) bucket?.charge(-share.units, nowMs);
    this.#setAside.delete(sidecar);
  }

  /** Frees the slots of a sidecar that died or left. */
  removeSidecar(sidecar: string, nowMs: number): void {
    const own = this.#sidecars.get(sidecar);
    if (own !== undefined) for (const account of own.accounts.values()) this.#close(own, account, nowMs);
    this.#sidecars.delete(sidecar);
  }

  /**
   * Recalls the shares of every bucket that has no free slot for the request. Returns the time at which the request
   * stops waiting for the slots.
   */
  beforeRequest({ sidecar, rules, call, cost }: CallAtOwner, nowMs: number): number {
    if (this.#buckets.size === 0) return nowMs;
    const { keys } = this.#ownerBuckets.tables;
    let comesByMs = nowMs;
    for (const rule of rules.flatMap((id) => this.#gaugeOf(id) ?? [])) {
      const bucket = this.#buckets.get(keys.rowOf(rule, call, nowMs));
      const units = cost[chargeAtOf(rule)] ?? 0;
      if (bucket === undefined || units === 0) continue;
      if (units <= bucket.freeFor(this.#owner.weightOf(sidecar, call.tenant, rule), nowMs)) continue;
      if (bucket.recall(nowMs)) this.#adjust(bucket.accounts, nowMs);
      comesByMs = Math.max(comesByMs, bucket.comesByMs);
    }
    return comesByMs;
  }

  /** Adjusts the shares that this sidecar has reported. Call it after the requests in its report are decided. */
  grantLeases(sidecar: string, nowMs: number): void {
    this.#adjust(this.#sidecars.get(sidecar)?.due ?? [], nowMs);
  }

  /** Consumes the replies that are due to this sidecar. */
  takeReplies(sidecar: string): SlotReply[] {
    const own = this.#sidecars.get(sidecar);
    if (own === undefined) return [];
    const replies = Array.from(own.due, (account) => account.bucket.buildReply(account));
    replies.push(...own.uncounted.map(toNoSlots));
    own.due.clear();
    own.uncounted = [];
    return replies;
  }

  /** Adjusts all shares, and forgets unused buckets. */
  sweep(nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const [row, bucket] of this.#buckets) {
      this.#adjust(bucket.accounts, nowMs);
      if (bucket.accounts.size > 0 || bucket.leased !== 0) continue;
      this.#buckets.delete(row);
      this.#ownerBuckets.unpin(row);
    }
  }

  /**
   * Returns each sidecar's current and upcoming leases. Current leases come first, in case the write cannot fit them
   * all.
   */
  beginSave(nowMs: number): ShareRecord[] {
    this.isSaveDue = false;
    this.#saving = new Map();
    const accounts = [...this.#buckets.values()].flatMap((bucket) => [...bucket.accounts]);
    for (const account of accounts.sort((a, b) => leasedOf(b) - leasedOf(a))) {
      const { sidecar, bucket } = account;
      const units = Math.max(leasedOf(account), bucket.targetOf(account, nowMs));
      // Lower the bound now, because the write may take effect long before it is confirmed.
      account.saved = Math.min(account.saved, units);
      if (units > 0)
        this.#saving.set({ sidecar, bucket: bucket.name, units, periodEndMs: 0, persists: false }, account);
    }
    return [...this.accounts.setAside.map(({ share }) => share), ...this.#saving.keys()];
  }

  /** Call with the entries from the last `beginSave` that were stored. */
  saved(shares: readonly ShareRecord[], nowMs: number): void {
    const written = new Set(shares);
    for (const [share, account] of this.#saving) account.saved = written.has(share) ? share.units : 0;
    this.#saving.clear();
    this.sweep(nowMs);
  }

  #adjust(accounts: Iterable<SlotAccount>, nowMs: number): void {
    for (const account of accounts) {
      const { sidecar, bucket } = account;
      this.isSaveDue ||= bucket.targetOf(account, nowMs) > account.saved;
      if (!bucket.adjust(account, this.#mayLease(bucket, nowMs), nowMs)) continue;
      this.#sidecars.get(sidecar)?.due.add(account);
      this.#owner.notify(sidecar);
    }
  }

  /** Like grants, leases must wait until a new owner knows about all running calls. */
  #mayLease({ name }: SlotBucket, nowMs: number): boolean {
    const rule = this.#gaugeOf(name.ruleId);
    if (rule === undefined || nowMs < this.#owner.takeover.grantsFromMs) return false;
    return !(this.#owner.takeover.hasMissing && this.#owner.takeover.isInDoubt(rule, nowMs));
  }

  #open(sidecar: string, own: SidecarSlots, report: SlotReport, nowMs: number): SlotAccount | undefined {
    const { of, isOver } = report;
    const rule = of && this.#gaugeOf(of.rule);
    if (of === undefined || rule === undefined || isOver) return undefined;
    if (own.accounts.size >= REPORT_BOUNDS.slotShares) return undefined;
    const call = toFullCall(of.call);
    const row = this.#ownerBuckets.tables.keys.rowOf(rule, call, nowMs);
    const account = this.#bucketAt(row, bucketOfCall(rule, call)).open(sidecar, call.tenant, report, nowMs);
    own.accounts.set(report.bucket, account);
    return account;
  }

  #close({ accounts, due }: SidecarSlots, account: SlotAccount, nowMs: number): void {
    account.bucket.close(account, nowMs);
    accounts.delete(account.report.bucket);
    due.delete(account);
  }

  /** The active concurrency limit with this id. */
  #gaugeOf(ruleId: string): LimitRule | undefined {
    const rule = this.#ownerBuckets.tables.keys.ruleOf(ruleId);
    return rule?.shape.windowMs === 0 ? rule : undefined;
  }

  #bucketAt(row: BucketIndex, name: BucketName): SlotBucket {
    const bucket = this.#buckets.get(row) ?? new SlotBucket(this.#owner, row, name);
    this.#buckets.set(row, bucket);
    this.#ownerBuckets.pin(row);
    return bucket;
  }
}

function toNoSlots({ bucket, seq, leasedTotal }: SlotReport): SlotReply {
  return { bucket, number: 0, asOf: seq, leasedTotal, share: 0, elsewhere: 0 };
}
