// The hub's side of a multi-cluster budget: it leases chunks of an ordinary bucket, which nothing else spends. See
// design/lease-design.md and test/models/slots.pml. For each key and period:
//
//   level + the sum of (leasedTotal - returned) over all accounts = amount
//   an account's leasedTotal ≥ its cluster's, and its returned ≤ its cluster's
//
// Both sides save a total before sending it, and merge totals by taking the maximum. While the hub is waiting for a
// cluster to report, the second line may not hold, so nothing is leased. Leases exclude the `most` of accounts from
// other periods, since their sidecars may still spend that much. A cluster spends at most its own `leasedTotal -
// returned`, so the total stays within the amount. Timeouts never free units: time and `spent` only determine which
// cluster gets the free ones.
//
// Example: a budget of 1,000.
//
//   A draws 200, and B 100             level 700   A 200 - 0    B 100 - 0
//   A spends 50 and returns 120        level 820   A 200 - 120  B 100 - 0
//   that report arrives again          level 820   A 200 - 120  B 100 - 0

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { periodLeftMs } from '../../bucket/bucket-waits.ts';
import type { ChunkAccount } from '../../bucket/chunk.ts';
import { setAccounts } from '../../bucket/chunk-rows.ts';
import { shapeOf } from '../../bucket/lease-rows.ts';
import { periodAt } from '../../common/calendar.ts';
import type { Decider } from '../../decide/decider.ts';
import type { LimitTables } from '../../decide/shared-buckets.ts';
import type { BucketName, DurableUsage } from '../../key/durable-usage.ts';
import { fromBucketName } from '../../key/key-name.ts';
import { overrideOf } from '../../key/overrides.ts';
import type { LimitRule } from '../../policy/plan.ts';
import {
  type Awaited,
  type ChunkReply,
  type ChunkReport,
  type ChunkRole,
  type ClusterSpend,
  type Draw,
  type DrawReply,
  MAX_CHUNKS,
} from '../protocol/chunk-messages.ts';
import { AwaitedClusters } from './awaited-clusters.ts';
import type { OwnerContext } from './owner-context.ts';
import type { OwnerTuning } from './tuning.ts';

const NO_TOTALS = { leasedTotal: 0, returned: 0, leasedBefore: 0, most: 0 };
const LEASE_FIELDS = ['holder', 'periodEndMs', 'leasedTotal', 'returned', 'leasedBefore', 'most'] as const;

type Totals = Pick<ChunkAccount, 'holder' | keyof typeof NO_TOTALS>;

/** A pending reply to a cluster. It is sent once `account` has been saved in the bucket's record. */
type PendingReply = {
  readonly reply: ChunkReply;
  readonly row?: BucketIndex;
  readonly account?: ChunkAccount | undefined;
};

/**
 * The hub's accounts of all clusters for one shard. After `applyDraw`, wake the shard owner so that it saves the
 * accounts.
 */
export class ChunkLedger {
  readonly #tuning: OwnerTuning['hub'];
  readonly #books: OwnerContext['books'];
  readonly #budgets: Decider['budgets'];
  readonly #durable: DurableUsage;
  readonly #tables: LimitTables;
  readonly #clusters: ReadonlySet<string>;
  readonly #awaited: AwaitedClusters;
  readonly #pendingDraws = new Map<
    string,
    { readonly draw: Draw; readonly replies: readonly PendingReply[] }
  >();
  /**
   * Active recalls, by bucket. Only the cluster that ran short `first` keeps its units. Otherwise two clusters could
   * each hold half of a call's cost indefinitely.
   */
  readonly #recalls = new Map<BucketIndex, { readonly endMs: number; readonly first?: string }>();
  readonly #seenMs = new Map<string, number>();
  #startedMs: number | undefined;
  #rules: readonly LimitRule[] = [];

  constructor({ decider, tuning, books }: OwnerContext, role: ChunkRole & { kind: 'hub' }) {
    this.#tuning = tuning.hub;
    this.#books = books;
    this.#budgets = decider.budgets;
    this.#durable = decider.durable as DurableUsage; // The cast is safe because an owner always persists usage.
    this.#tables = decider.ownerBuckets.tables;
    this.#clusters = new Set(role.clusters);
    this.#awaited = new AwaitedClusters(role);
  }

  /**
   * The clusters that the hub is still waiting for. Save the list whenever this returns a different object. A cluster
   * is removed only after its totals are saved.
   */
  get awaited(): Awaited {
    return this.#awaited.list;
  }

  /** Call this whenever the decider's rules have changed. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    this.#startedMs ??= nowMs;
    this.#rules = rules.filter(({ spansClusters }) => spansClusters);
    for (const rule of this.#rules)
      for (const { row } of this.#tables.keys.entriesOf(rule)) {
        this.#writeOffRemoved(row);
        this.#changed(row, nowMs);
      }
  }

  /** Applies a cluster's draw. It supersedes any earlier draw that has not been replied to. */
  applyDraw(cluster: string, draw: Draw, nowMs: number): void {
    this.#seenMs.set(cluster, nowMs);
    for (const [row, { endMs }] of this.#recalls) if (nowMs >= endMs) this.#recalls.delete(row);
    const replies = draw.chunks.map((report) => this.#applyReport(cluster, report, nowMs));
    this.#pendingDraws.set(cluster, {
      draw,
      replies: [...replies, ...this.#recall(cluster, replies, nowMs)],
    });
  }

  /** Consumes the reply to a cluster's last draw. Returns undefined until its totals are saved. */
  takeReply(cluster: string, nowMs: number): DrawReply | undefined {
    const open = this.#pendingDraws.get(cluster);
    // Check only this cluster's account: with many clusters, some other account is nearly always unsaved.
    const isSaved = ({ row, account }: PendingReply): boolean =>
      row === undefined || isSameLease(account, accountIn(this.#durable.savedOf(row)?.accounts, cluster));
    if (open === undefined || !open.replies.every(isSaved)) return undefined;
    this.#pendingDraws.delete(cluster);
    const session = this.#awaited.saved(cluster, open.draw.isComplete ? open.draw.session : undefined, nowMs);
    return { session, chunks: open.replies.map(({ reply }) => reply) };
  }

  /** Each cluster's spent and leased units in the current periods. Units set aside for a cluster count as leased. */
  spend(nowMs: number): readonly ClusterSpend[] {
    return this.#rules.flatMap((rule) =>
      [...this.#tables.keys.entriesOf(rule)].flatMap(({ row, key }) =>
        this.#accountsAt(row).map((account) => {
          const { cluster, spent, most } = account;
          const usage = this.#isRunning(row, account)
            ? { spent, held: unspentOf(account) }
            : { spent: 0, held: most };
          return { cluster, rule, key, ...usage, silentMs: this.#silentMs(cluster, nowMs) };
        }),
      ),
    );
  }

  #applyReport(cluster: string, report: ChunkReport, nowMs: number): PendingReply {
    const { name, holder, periodEndMs } = report;
    const nothing = { name, holder, periodEndMs, ...NO_TOTALS, share: 0, elsewhere: 0 };
    const row = this.#find(name, nowMs);
    if (periodEndMs === 0) {
      if (typeof row !== 'string') this.#dropEnded(row, cluster);
      return { reply: nothing };
    }
    const hasUnits = report.leasedTotal + report.debt + report.most > 0;
    if (typeof row === 'string') {
      this.#awaited.refused(cluster, hasUnits ? name.ruleId : undefined, nowMs + this.#tuning.relistMs);
      return { reply: { ...nothing, refusal: row } };
    }
    if (!this.#isRunning(row, report)) {
      const relistMs =
        nowMs + Math.min(this.#tuning.relistMs, periodLeftMs(this.#tables.buckets, row, nowMs));
      this.#awaited.refused(
        cluster,
        hasUnits || this.#isAhead(row, report) ? name.ruleId : undefined,
        relistMs,
      );
      return { reply: { ...nothing, refusal: 'period' } };
    }
    const known = accountIn(this.#accountsAt(row), cluster);
    if (known !== undefined && known.holder !== holder)
      this.#writeOff(row, known, this.#unspentIn(row, known));
    const merged = merge(inPeriodOf(report, known), report, cluster);
    this.#put(row, merged);
    return this.#lease(row, merged, report, nowMs);
  }

  /** The chunk of a cluster that is no longer listed counts as spent. */
  #writeOffRemoved(row: BucketIndex): void {
    for (const account of this.#accountsAt(row)) {
      if (this.#clusters.has(account.cluster) || !this.#isRunning(row, account) || unspentOf(account) === 0)
        continue;
      this.#writeOff(row, account, unspentOf(account));
      this.#put(row, { ...account, spent: account.leasedTotal - account.returned });
    }
  }

  #writeOff(row: BucketIndex, { cluster, holder }: ChunkAccount, units: number): void {
    this.#books.writeOff(row, {
      cause: 'cluster-lost',
      holder: cluster,
      occasion: `${cluster} ${holder}`,
      units,
    });
  }

  #dropEnded(row: BucketIndex, cluster: string): void {
    const known = accountIn(this.#accountsAt(row), cluster);
    if (known !== undefined && !this.#isRunning(row, known)) this.#put(row, { ...known, ...NO_TOTALS });
  }

  #find(name: BucketName, nowMs: number): BucketIndex | 'unknown' | 'overflow' {
    if (this.#tables.keys.ruleOf(name.ruleId)?.spansClusters !== true) return 'unknown';
    return name.kind === 'key' ? this.#budgets.find(name, nowMs) : 'overflow';
  }

  /**
   * Whether the cluster's clock is already in the next budget period. Such a cluster has closed the current period, so
   * a report of zeros does not prove that it spent nothing.
   */
  #isAhead(row: BucketIndex, { periodEndMs }: ChunkReport): boolean {
    const { buckets } = this.#tables;
    const { calendar } = shapeOf(buckets, row);
    return calendar !== undefined && periodEndMs === periodAt(calendar, buckets.periodEndMs(row)).endMs;
  }

  /**
   * Tops up the chunk to its target size, and recalls other clusters' chunks if waiting calls need more than is free.
   */
  #lease(row: BucketIndex, merged: ChunkAccount, report: ChunkReport, nowMs: number): PendingReply {
    const { cluster } = merged;
    const free = this.#freeIn(row);
    const isBlocked = this.#awaited.blocks(report.name.ruleId);
    const recall = this.#recalls.get(row);
    const isShort = report.lacking > 0 && unspentOf(merged) + free < report.level + report.lacking;
    const isFirst = (recall?.first ?? cluster) === cluster;
    const keeps = free >= 0 && (report.lacking > 0 ? isFirst || !isShort : recall === undefined);
    const share = keeps ? this.#shareOf(row, report) : 0;
    const more = isBlocked ? 0 : Math.max(0, Math.min(share - unspentOf(merged), free));
    const most = Math.max(merged.most, unspentOf(merged) + more);
    const account = { ...merged, leasedTotal: merged.leasedTotal + more, most };
    this.#put(row, account);
    if (isShort && isFirst && !isBlocked)
      this.#recalls.set(row, { endMs: nowMs + this.#tuning.recallMs, first: cluster });
    else if (recall?.first === cluster) this.#recalls.set(row, { endMs: recall.endMs });
    this.#changed(row, nowMs);
    return this.#promise(row, account, share, nowMs);
  }

  /** Chunks shrink with the remaining budget, so that the last units are not scattered over all clusters. */
  #shareOf(row: BucketIndex, { level, lacking, wanted }: ChunkReport): number {
    const accounts = this.#accountsAt(row);
    const left = this.#freeIn(row) + sum(accounts, (each) => this.#unspentIn(row, each));
    return Math.min(wanted, Math.max(level + lacking, Math.floor(left / (2 * Math.max(1, accounts.length)))));
  }

  /** Replaces an account, and charges the bucket the difference. */
  #put(row: BucketIndex, account: ChunkAccount): void {
    const { buckets } = this.#tables;
    const before = this.#accountsAt(row);
    const kept = account.leasedTotal + account.most > 0 ? account : undefined;
    const others = before.filter(
      (each) =>
        each.cluster !== account.cluster && (this.#isRunning(row, each) || this.#clusters.has(each.cluster)),
    );
    const after = kept === undefined ? others : [...others, kept];
    const chargeOf = (each: ChunkAccount): number =>
      this.#isRunning(row, each) ? each.leasedTotal - each.returned : 0;
    // A clock that jumped ahead and back has reset the bucket within the period. In that case everything is charged
    // again.
    const charged = Math.min(sum(before, chargeOf), buckets.capacityOf(row) - buckets.levelOf(row));
    const more = sum(after, chargeOf) - charged;
    buckets.chargeMore(row, more);
    setAccounts(buckets, row, after.length > 0 ? after : undefined);
    if (more !== 0 || !isSameLease(kept, accountIn(before, account.cluster))) this.#durable.touch([row]);
  }

  /**
   * Updates the status views so that leased units count as unspent. Recalls the leased units if the bucket is in debt.
   */
  #changed(row: BucketIndex, nowMs: number): void {
    const running = this.#accountsAt(row).filter((each) => this.#isRunning(row, each));
    this.#tables.statuses.setElsewhere(
      row,
      sum(running, (each) => this.#unspentIn(row, each)),
    );
    if (this.#freeIn(row) < 0) this.#recalls.set(row, { endMs: nowMs + this.#tuning.recallMs });
  }

  /** Builds replies that recall chunks which the cluster holds but did not include in its report. */
  #recall(cluster: string, reported: readonly PendingReply[], nowMs: number): PendingReply[] {
    const rows = new Set(reported.map(({ row }) => row));
    const accounts = [...this.#recalls.keys()].flatMap((row) => {
      const account = rows.has(row) ? undefined : accountIn(this.#accountsAt(row), cluster);
      return account !== undefined && this.#unspentIn(row, account) > 0 ? { row, account } : [];
    });
    return accounts.slice(0, MAX_CHUNKS).map(({ row, account }) => this.#promise(row, account, 0, nowMs));
  }

  #promise(row: BucketIndex, account: ChunkAccount, share: number, nowMs: number): PendingReply {
    const { cluster, spent: _, ...totals } = account;
    const name = this.#durable.nameOf(row);
    const accounts = this.#accountsAt(row);
    const reachable = accounts.filter(
      (each) => each.cluster !== cluster && this.#silentMs(each.cluster, nowMs) < this.#tuning.silentMs,
    );
    const elsewhere = Math.max(0, this.#freeIn(row) + sum(reachable, (each) => this.#unspentIn(row, each)));
    const reply = { name, ...totals, share, elsewhere, untilMs: this.#untilMsOf(name) };
    return { row, account: accountIn(accounts, cluster), reply };
  }

  /** When the key's override expires, if it has one. The limit may then drop below the leased amount. */
  #untilMsOf(name: BucketName): number | undefined {
    const [rule, address] = [this.#tables.keys.ruleOf(name.ruleId), fromBucketName(name)];
    if (rule === undefined || address.kind !== 'key') return undefined;
    const untilMs = rule.overrides?.[overrideOf(rule, address.key.values)]?.untilMs;
    return Number.isFinite(untilMs) ? untilMs : undefined;
  }

  /** The units that may be leased. Negative if clusters may spend more than is left. */
  #freeIn(row: BucketIndex): number {
    const ended = this.#accountsAt(row).filter((each) => !this.#isRunning(row, each));
    return this.#tables.buckets.levelOf(row) - sum(ended, (each) => this.#unspentIn(row, each));
  }

  /** The units that a cluster may still spend in the current period; 0 after a manual write-off. */
  #unspentIn(row: BucketIndex, account: ChunkAccount): number {
    if (!this.#clusters.has(account.cluster)) return 0;
    return this.#isRunning(row, account) ? unspentOf(account) : account.most;
  }

  #isRunning(row: BucketIndex, { periodEndMs }: Pick<ChunkAccount, 'periodEndMs'>): boolean {
    return periodEndMs === this.#tables.buckets.periodEndMs(row);
  }

  #accountsAt(row: BucketIndex): readonly ChunkAccount[] {
    return this.#tables.buckets.accounts.get(row) ?? [];
  }

  #silentMs(cluster: string, nowMs: number): number {
    return nowMs - (this.#seenMs.get(cluster) ?? this.#startedMs ?? nowMs);
  }
}

/**
 * Returns the account's totals for the period of the report. A new holder cannot know what the cluster's sidecars
 * carried over from the previous period, so it starts with the maximum (`most`).
 */
function inPeriodOf({ holder, periodEndMs }: ChunkReport, known: ChunkAccount | undefined): Totals {
  if (known === undefined) return { ...NO_TOTALS, holder };
  if (known.periodEndMs === periodEndMs) return known;
  return { ...NO_TOTALS, holder: known.holder, leasedTotal: known.holder === holder ? 0 : known.most };
}

/** Merges a cluster's report into its known totals, and returns the updated account. */
function merge(known: Totals, report: ChunkReport, cluster: string): ChunkAccount {
  const { holder, periodEndMs } = report;
  // A new holder cannot know what earlier ones have spent, so everything leased to them counts as spent.
  const leasedBefore = holder === known.holder ? known.leasedBefore : known.leasedTotal;
  const leasedTotal = Math.max(known.leasedTotal, report.leasedTotal + report.debt);
  const returned = Math.max(known.returned, Math.min(report.returned, report.leasedTotal));
  const used = report.leasedTotal + report.debt - report.returned - report.level;
  const unreported = report.leasedTotal < leasedBefore ? leasedBefore - returned : 0;
  const spent = Math.min(leasedTotal - returned, Math.max(0, used, unreported));
  const most = Math.max(known.most, report.most);
  return { cluster, holder, periodEndMs, leasedTotal, returned, leasedBefore, most, spent };
}

function unspentOf({ leasedTotal, returned, spent }: ChunkAccount): number {
  return leasedTotal - returned - spent;
}

/** True if the accounts differ at most in `spent`. A change in `spent` alone is not worth a write. */
function isSameLease(a: ChunkAccount | undefined, b: ChunkAccount | undefined): boolean {
  return LEASE_FIELDS.every((field) => a?.[field] === b?.[field]);
}

function accountIn(accounts: readonly ChunkAccount[] | undefined, cluster: string): ChunkAccount | undefined {
  return accounts?.find((each) => each.cluster === cluster);
}

function sum(accounts: readonly ChunkAccount[], unitsOf: (account: ChunkAccount) => number): number {
  return accounts.reduce((units, each) => units + unitsOf(each), 0);
}
