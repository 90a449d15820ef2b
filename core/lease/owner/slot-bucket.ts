// The leased slots of one concurrency limit and key, at its owner. See test/models/slots.pml.
//
//   free + granted + leased = max
//   leased = the sum of (leasedTotal - returned) over all accounts + the slots set aside for missing sidecars
//
// A slot is charged from before it is leased until its sidecar has returned it or is dead. A sidecar is leased at most
// what is saved for it, so the next owner knows what to set aside. New leases keep `leased` within half of `max`, and
// none are made while calls lack slots.
//
// Example: `max` is 12, and two sidecars use the key.
//
//   each is leased 3 slots                      free 6   granted 0   leased 6
//   A starts 9 calls, 3 of them on its share    free 0   granted 6   leased 6
//   A starts one more, and B is recalled        free 2   granted 7   leased 3

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { DeciderTables } from '../../decide/owner-buckets.ts';
import type { BucketName } from '../../key/durable-usage.ts';
import { MAX_SLOTS, type SlotReply, type SlotReport } from '../protocol/share-messages.ts';
import { hasLeasableSlots } from '../protocol/shared-limit.ts';
import type { OwnerContext } from './owner-context.ts';
import type { OwnerTuning } from './tuning.ts';

/** One sidecar's share. */
export type SlotAccount = {
  readonly sidecar: string;
  readonly bucket: SlotBucket;
  /** The last report, and when it arrived. */
  report: SlotReport;
  reportedMs: number;
  /** Totals since the share began. */
  leasedTotal: number;
  returned: number;
  /** The number of slots that the sidecar may keep. */
  share: number;
  /** A lower bound on the slots that are persisted for this sidecar. */
  saved: number;
  /** The number of the last reply. */
  lastReplyNumber: number;
  /** The slots that views show as free. */
  idle: number;
  /** The sidecar's namespace, and the weight of its priority as of the last report. */
  readonly tenant: string;
  weight: number;
};

export class SlotBucket {
  /** The index of the bucket in its table. */
  readonly row: BucketIndex;
  readonly name: BucketName;
  readonly accounts = new Set<SlotAccount>();
  readonly #tables: DeciderTables;
  readonly #tuning: OwnerTuning['slots'];
  readonly #weightOf: OwnerContext['weightOf'];
  /** Accounts whose share was reduced. Each maps to the number of the first reply that announced the reduction. */
  readonly #unacknowledged = new Map<SlotAccount, number>();
  #leased = 0;
  #idle = 0;
  #recalledMs = Number.NEGATIVE_INFINITY;
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor({ decider, tuning, weightOf }: OwnerContext, row: BucketIndex, name: BucketName) {
    this.#tables = decider.ownerBuckets.tables;
    this.#tuning = tuning.slots;
    this.#weightOf = weightOf;
    this.row = row;
    this.name = name;
  }

  get leased(): number {
    return this.#leased;
  }

  /** Deducts slots from the bucket, even if that puts it into debt. A negative number frees slots. */
  charge(slots: number, nowMs: number): void {
    this.#leased += slots;
    this.#tables.buckets.chargeMore(this.row, slots);
    if (slots < 0) this.#tables.freed(this.row, nowMs);
  }

  /** Opens an account from the first report of a share. Its slots were leased and persisted by an earlier owner. */
  open(sidecar: string, tenant: string, report: SlotReport, nowMs: number): SlotAccount {
    const { leasedTotal, returned } = report;
    const leasedSlots = leasedTotal - returned;
    const totals = {
      leasedTotal,
      returned,
      share: leasedSlots,
      saved: leasedSlots,
      lastReplyNumber: 0,
      idle: 0,
    };
    const account = { sidecar, tenant, weight: 0, bucket: this, report, reportedMs: nowMs, ...totals };
    this.accounts.add(account);
    this.#countRunning(account, 1, nowMs);
    this.charge(leasedSlots, nowMs);
    return account;
  }

  report(account: SlotAccount, report: SlotReport, nowMs: number): void {
    const returned = Math.min(account.leasedTotal, Math.max(account.returned, report.returned));
    this.charge(account.returned - returned, nowMs);
    this.#countRunning(account, -1, nowMs);
    Object.assign(account, { report, reportedMs: nowMs, returned });
    this.#countRunning(account, 1, nowMs);
    if (report.acked >= (this.#unacknowledged.get(account) ?? 0)) this.#unacknowledged.delete(account);
    this.#countIdle(account, nowMs);
  }

  /** Frees all slots of a share that is closed, or whose sidecar is dead. */
  close(account: SlotAccount, nowMs: number): void {
    this.charge(-leasedOf(account), nowMs);
    this.#countRunning(account, -1, nowMs);
    account.returned = account.leasedTotal;
    this.#countIdle(account, nowMs);
    this.accounts.delete(account);
    this.#unacknowledged.delete(account);
  }

  /**
   * Records that a call lacks a slot. Returns true if this starts a recall, in which case the caller must `adjust`
   * every account.
   */
  recall(nowMs: number): boolean {
    const isNew = nowMs >= this.#busyUntilMs;
    if (isNew) this.#recalledMs = nowMs;
    this.#busyUntilMs = nowMs + this.#tuning.busyMs;
    return isNew;
  }

  /** The free slots that are not kept for priorities above this weight. */
  freeFor(weight: number, nowMs: number): number {
    return this.#free - this.#tables.prioritySlots.keptFrom({ row: this.row, weight }, nowMs);
  }

  /** The deadline for recalled slots to be returned. */
  get comesByMs(): number {
    return this.#unacknowledged.size > 0
      ? this.#recalledMs + this.#tuning.recallMs
      : Number.NEGATIVE_INFINITY;
  }

  /** The share that the sidecar should have. It is 0 unless `max` is at least twice the number of sidecars. */
  targetOf({ report }: SlotAccount, nowMs: number): number {
    const isBusy = nowMs < this.#busyUntilMs || this.#free < 0 || this.#tables.isAwaited(this.row);
    const equal = isBusy ? 0 : Math.floor(this.#half / this.accounts.size);
    return Math.min(equal, Math.max(this.#tuning.minShare, 2 * report.largest), MAX_SLOTS);
  }

  /**
   * Moves a share towards its target size. More slots are leased only if `mayLease` is true. Returns true if the
   * sidecar needs a reply.
   */
  adjust(account: SlotAccount, mayLease: boolean, nowMs: number): boolean {
    const isConnected = nowMs < account.reportedMs + this.#tuning.disconnectedMs;
    const before = account.share;
    account.share = Math.min(this.targetOf(account, nowMs), account.saved);
    if (account.share < before) this.#unacknowledged.set(account, account.lastReplyNumber + 1);
    const room = this.#half - this.#leased;
    // Do not lease if fewer than `room` slots are free. Granted calls then use over half of the limit, so a new lease
    // would soon be recalled.
    const isLeasing = mayLease && isConnected && this.#free >= room;
    const unkept = this.freeFor(account.weight, nowMs);
    const more = isLeasing ? Math.max(0, Math.min(room, unkept, account.share - leasedOf(account))) : 0;
    account.leasedTotal += more;
    this.charge(more, nowMs);
    this.#countIdle(account, nowMs);
    return more > 0 || account.share !== before || (isConnected && this.#unacknowledged.has(account));
  }

  buildReply(account: SlotAccount): SlotReply {
    account.lastReplyNumber += 1;
    const { report, lastReplyNumber: number, leasedTotal, share, idle } = account;
    const elsewhere = Math.max(0, this.#free + this.#idle - idle);
    return { bucket: report.bucket, number, asOf: report.seq, leasedTotal, share, elsewhere };
  }

  get #free(): number {
    return this.#tables.buckets.levelOf(this.row);
  }

  /** The cap on the sum of all shares. Keys that share an overflow bucket get none. */
  get #half(): number {
    const { keys } = this.#tables;
    const rule = keys.ruleOf(this.name.ruleId);
    if (rule === undefined || !hasLeasableSlots(rule) || keys.isOverflow(this.row)) return 0;
    return Math.floor(keys.ruleAt(rule, this.row).shape.capacity / 2);
  }

  /** Adds the calls of the account's report to those of its priority, or removes them. */
  #countRunning(account: SlotAccount, sign: 1 | -1, nowMs: number): void {
    const rule = sign > 0 ? this.#tables.keys.ruleOf(this.name.ruleId) : undefined;
    if (rule !== undefined) account.weight = this.#weightOf(account.sidecar, account.tenant, rule);
    const slot = { row: this.row, weight: account.weight };
    this.#tables.prioritySlots.addRunning(slot, sign * runningOf(account), nowMs);
  }

  /** A disconnected sidecar's slots cannot be recalled, so they are reported as in use. */
  #countIdle(account: SlotAccount, nowMs: number): void {
    const isConnected = nowMs < account.reportedMs + this.#tuning.disconnectedMs;
    const idle = isConnected ? Math.max(0, leasedOf(account) - runningOf(account)) : 0;
    this.#idle += idle - account.idle;
    account.idle = idle;
    this.#tables.statuses.setElsewhere(this.row, this.#idle);
  }
}

/** The slots that the sidecar may have. */
export function leasedOf({ leasedTotal, returned }: SlotAccount): number {
  return leasedTotal - returned;
}

/** The number of calls running on the share, as last reported. */
export function runningOf({ report: { leasedTotal, returned, level } }: SlotAccount): number {
  return leasedTotal - returned - level;
}
