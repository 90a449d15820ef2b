// A shard that this replica owns. Connects the pure `ShardOwner` of core/lease to a clock, the store and the sidecar
// streams.

import { type BudgetAction, type BudgetResult, isDone } from '../../core/budgets/budget-action.ts';
import type { DueUsage } from '../../core/key/durable-usage.ts';
import type { Trust } from '../../core/key/key.ts';
import type { BudgetShares } from '../../core/lease/owner/hourly-usage.ts';
import { ShardOwner, type SidecarAtOwner } from '../../core/lease/owner/shard-owner.ts';
import type { LeasedShare } from '../../core/lease/owner/shard-shares.ts';
import type { SidecarDeath } from '../../core/lease/owner/share-record.ts';
import type { OwnerStart } from '../../core/lease/owner/takeover.ts';
import { OWNER_TUNING } from '../../core/lease/owner/tuning.ts';
import type { Awaited, ClusterSpend, Draw, DrawReply } from '../../core/lease/protocol/chunk-messages.ts';
import type { OwnerReply, SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import { GRANT_MEMORY_MS } from '../../core/lease/protocol/safety.ts';
import type { BudgetLoss } from '../../core/notices/write-off-notices.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { KeyStatus } from '../../core/view/limit-status.ts';
import { type Clock, readClock, type Timer } from '../../lib/runtime/clock.ts';
import { warnOfFutureUsage } from '../../lib/runtime/clock-watch.ts';
import { reportFull } from '../../lib/runtime/full-tables.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { ControlMetrics } from '../metrics.ts';
import { oncePerTick } from '../once-per-tick.ts';
import type { Store } from '../store/store.ts';
import { type QueuedCorrections, readCorrections, toBatch } from './correction-queue.ts';
import type { QueuedReport } from './last-reports.ts';
import type { Ownership } from './ownership.ts';
import { type HubPlace, ShardDraws } from './shard-draws.ts';
import { type ShardPlan, ShardSeeds, type ShardSeedsOptions } from './shard-seeds.ts';
import { type BookEntries, type ExactState, ShardStore } from './shard-store.ts';
import type { WriteOffRecorder } from './write-off-recorder.ts';

export type OwnedShardOptions = {
  readonly ownership: Ownership;
  readonly store: Store;
  readonly history: ShardSeedsOptions['history'];
  readonly clusterLabels?: ShardSeedsOptions['clusterLabels'];
  readonly clusters?: HubPlace['clusters'];
  readonly hubLink?: HubPlace['hubLink'];
  readonly budgetShares: BudgetShares | undefined;
  readonly concurrencyShares: OwnerStart['concurrencyShares'];
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'useWrites' | 'tableFull'>;
  /** The monotonic time until which no other replica can own the shard. */
  safeUntilMs(): number;
  /** The sidecars that may hold grants or shares from an earlier owner. */
  findSidecars(): Promise<ReadonlySet<string>>;
  /** The number of buckets in the replica's other shards. */
  bucketsElsewhere(trust: Trust): number;
  send(sidecar: string, reply: OwnerReply): void;
  readonly writeOffs: WriteOffRecorder;
  /** The state that `abandon` returned when this replica last lost the shard. */
  readonly unsaved?: ExactState | undefined;
};

/**
 * The state of an owned shard. `broken`: the usage that earlier owners saved cannot be read. `over`: the shard was
 * released, or its claim was lost and has not been won back.
 */
export type ShardState = 'loading' | 'serving' | 'broken' | 'over';

/** The hub's per-cluster accounting for one shard. */
export type LedgerState = { readonly spend: readonly ClusterSpend[]; readonly awaited: Awaited };

/**
 * An empty usage update. It is needed because a queued entry must be deleted even if it changes
 * nothing, for example after its period has ended.
 */
const NO_USAGE = { forgotten: [], records: [] };

/** Retry interval after a store failure. */
const RETRY_MS = 1_000;

/**
 * The polling interval during a budget change. Each poll checks whether sidecars have returned their shares, and
 * whether the change is saved.
 */
const ACTION_POLL_MS = 20;

/** The maximum number of reports queued while the shard loads. Sidecars resend those that are dropped. */
const MAX_EARLY = 10_000;

/**
 * The longest pause after which a shard is resumed. It counts from when the shard could last grant, because a replica
 * that is cut off from etcd learns of its loss only afterwards. It must be far below RESERVATION_DEADLINE_MS.
 */
const MAX_PAUSE_MS = 60_000;

/** An owned shard. The constructor starts loading its saved usage. */
export class OwnedShard {
  readonly ownership: Ownership;
  readonly #options: OwnedShardOptions;
  readonly #store: ShardStore;
  /** See `OwnedShardOptions.unsaved`. Set only until the shard is served. */
  #unsaved: ExactState | undefined;
  readonly #draws: ShardDraws;
  readonly #early: [sidecar: string, report: SidecarReport][] = [];
  /** The calls of `markUnused` while the shard was loading: each sidecar, with the revision that it acknowledged. */
  readonly #idle = new Map<string, number>();
  /** Sidecars that died while the shard was loading. */
  readonly #dead = new Map<string, { death: SidecarDeath | undefined; successor: string | undefined }>();
  readonly #flushSoon = oncePerTick(() => this.#flush());
  /** The losses to be saved by the next write, or by the write in progress. */
  #losses: readonly BudgetLoss[] = [];
  /** The corrections that have been applied but not yet deleted from the queue. */
  readonly #corrected = new Set<QueuedCorrections>();
  /** Like `#corrected`, for the keys of last reports. */
  readonly #delivered = new Set<string>();
  #plan: ShardPlan | undefined;
  #owner: ShardOwner | undefined;
  #seeds: ShardSeeds | undefined;
  #state: ShardState = 'loading';
  #saving: Promise<void> | undefined;
  #savingShareRecords: Promise<void> | undefined;
  #isSavingSeeds = false;
  /** The newest attempt to continue on a later claim, until it has ended or that claim is lost too. */
  #resuming: Promise<boolean> | undefined;
  #waker: Timer | undefined;
  /** The time by which every grant is either used or expired. */
  #grantsOverMs = 0;
  /** When the shard was last seen to be able to grant, and so to accept reports. Updated at least once a second. */
  #servedMs = Number.NEGATIVE_INFINITY;

  constructor({ unsaved, ...options }: OwnedShardOptions) {
    this.#options = options;
    this.ownership = options.ownership;
    this.#unsaved = unsaved;
    this.#store = new ShardStore(options.store, options.ownership, (loss) =>
      options.writeOffs.announce(loss),
    );
    // The hub's reply may arrive after this replica has lost the shard.
    this.#draws = new ShardDraws(options, (owner) => owner === this.#owner && this.#wake(owner));
    void this.#load();
  }

  get state(): ShardState {
    return this.#state;
  }

  /** True if the shard has an exact state in memory that `release` could not save yet. */
  get hasUnsaved(): boolean {
    return this.#state !== 'serving' && (this.#owner ?? this.#unsaved) !== undefined;
  }

  /** The active rules; none before the shard is loaded. */
  get rules(): readonly LimitRule[] {
    return this.#owner?.rules ?? [];
  }

  /** Returns how many keys at this trust level have a dedicated bucket. */
  bucketsOf(trust: Trust): number {
    return this.#owner?.bucketsOf(trust) ?? 0;
  }

  /** The level of every bucket of a rule. */
  statusesByKey(rule: LimitRule): Iterable<KeyStatus> {
    return this.#owner?.statusesByKey(rule, this.#options.clock.nowMs()) ?? [];
  }

  /** The calls that each sidecar has running or waiting. */
  get holders(): readonly SidecarAtOwner[] {
    return this.#owner?.holders(this.#options.clock.nowMs()) ?? [];
  }

  /** The shares leased to each sidecar. */
  get leasedShares(): readonly LeasedShare[] {
    return this.#owner?.leasedShares(this.#options.clock.nowMs()) ?? [];
  }

  /** The per-cluster accounting; undefined unless a hub is serving this shard. */
  get ledger(): LedgerState | undefined {
    const ledger = this.#owner?.ledger;
    return ledger && { spend: ledger.spend(this.#options.clock.nowMs()), awaited: ledger.awaited };
  }

  /**
   * Handles a cluster's lease request on a hub. Resolves to the reply once it is persisted, or to undefined if this
   * replica cannot reply now.
   */
  async draw(cluster: string, draw: Draw): Promise<DrawReply | undefined> {
    const owner = this.#owner;
    if (owner === undefined || owner.revision < 0 || !this.#mayGrant) return undefined;
    // The budget's period may have just ended.
    this.#wake(owner);
    return this.#draws.handleDraw(owner, cluster, draw);
  }

  /** Activates the rules of the shard. A new budget follows as soon as it has its seed. */
  apply(plan: ShardPlan): void {
    this.#plan = plan;
    this.#applyPlan();
    this.#flushSoon();
  }

  /** Handles a report. Replies are batched: all that are ready in one turn of the event loop are sent together. */
  handleReport(sidecar: string, report: SidecarReport): void {
    // The sidecar resends a report that is dropped here.
    if (this.#state === 'loading') {
      if (this.#early.length < MAX_EARLY) this.#early.push([sidecar, report]);
    } else if (this.#owner !== undefined && this.#mayGrant) {
      this.#owner.applyReport(sidecar, report, this.#options.clock.nowMs());
      this.#flushSoon();
    } else this.#owner?.reportDropped(sidecar, this.#options.clock.nowMs());
  }

  /** Applies a sidecar's last report, if possible. Returns false if the next owner may need it. */
  handleLastReport(sidecar: string, report: SidecarReport): boolean {
    if (this.#owner === undefined || this.#owner.revision < 0) return false;
    // Apply it even if granting is unsafe: it needs no reply, and this replica may win the shard back.
    this.#owner.applyReport(sidecar, report, this.#options.clock.nowMs());
    this.#flushSoon();
    return this.#mayGrant;
  }

  /** Applies last reports from etcd. The next write deletes them. */
  applyLastReports(queued: readonly QueuedReport[]): void {
    if (this.#owner === undefined || !this.#mayGrant) return;
    for (const { key, sidecar, read } of queued.filter((each) => !this.#delivered.has(each.key))) {
      const report = read();
      if (report === undefined || this.handleLastReport(sidecar, report)) this.#delivered.add(key);
    }
    this.#flushSoon();
  }

  /** Records that the sidecar knows the owners at this revision, and has sent this shard no reserve request. */
  markUnused(sidecar: string, revision: number): void {
    // The sidecar may still send requests to an earlier owner.
    if (revision < this.ownership.epoch) return;
    if (this.#state === 'loading') this.#idle.set(sidecar, revision);
    if (this.#owner?.markUnused(sidecar, this.#options.clock.nowMs())) this.#flushSoon();
  }

  /**
   * Resolves to the results once the changes are saved, or to undefined if this replica cannot apply them now, or save
   * them in time.
   */
  async changeBudgets(actions: readonly BudgetAction[]): Promise<BudgetResult[] | undefined> {
    const { clock } = this.#options;
    const startMs = clock.nowMs();
    let results: BudgetResult[] | undefined;
    while (this.#owner !== undefined && this.#mayGrant) {
      const { nowMs, wallMs } = readClock(clock);
      if (results === undefined) {
        // The budget's period may have just ended.
        this.#owner.wake(nowMs, wallMs);
        results = this.#owner.changeBudgets(actions, nowMs < startMs + OWNER_TUNING.recall.slowWaitMs, nowMs);
        if (results.some(({ outcome }) => outcome === 'pending')) results = undefined;
        this.#flushSoon();
      }
      const applied = actions.filter((_, at) => results?.[at] !== undefined && isDone(results[at]));
      if (results && applied.every(({ bucket }) => this.#owner?.isBudgetSaved(bucket, nowMs))) return results;
      if (nowMs > startMs + 2 * OWNER_TUNING.recall.slowWaitMs) break;
      await sleep(clock, ACTION_POLL_MS, { ref: false });
    }
    return undefined;
  }

  /**
   * Applies a batch of queued corrections, and starts to save them. Must not be called concurrently.
   *
   * @throws If the store operation fails.
   */
  async applyCorrections(): Promise<void> {
    const { store, clock } = this.#options;
    const owner = this.#owner;
    // The read must begin after every earlier deletion, including those by `ShardStore.begin`. Otherwise an entry could
    // be applied twice.
    if (owner === undefined || owner.revision < 0 || this.#corrected.size > 0) return;
    const queued = await readCorrections(store, this.ownership.shard);
    if (owner !== this.#owner || !this.#mayGrant) return;
    const { nowMs, wallMs } = readClock(clock);
    // A period may have ended a moment ago.
    owner.wake(nowMs, wallMs);
    for (const entry of toBatch(queued, owner.rules, wallMs)) {
      for (const correction of entry.corrections) owner.correct(correction, nowMs);
      this.#corrected.add(entry);
    }
    this.#flushSoon();
  }

  /** Called when the sidecar is known to be dead. `successor` is the process that has replaced it, if any. */
  removeSidecar(sidecar: string, death?: SidecarDeath, successor?: string): void {
    if (this.#state === 'loading') this.#dead.set(sidecar, { death, successor });
    this.#owner?.removeSidecar(sidecar, this.#options.clock.nowMs(), death, successor);
    this.#flushSoon();
  }

  /**
   * Stops granting, and saves the usage for the next owner (`ShardStore.end`). Resolves when every grant is used or
   * expired. Never rejects.
   */
  async release(): Promise<void> {
    const [owner, resuming] = [this.#owner, this.#resuming];
    this.#stop();
    await Promise.all([this.#saving, this.#savingShareRecords, resuming]);
    await sleep(this.#options.clock, Math.max(0, this.#grantsOverMs - this.#options.clock.nowMs()));
    if (owner !== undefined) await this.#saveAll(owner).catch((error: unknown) => this.#logFailure(error));
  }

  /**
   * Stops granting and saving immediately, because another replica may own the shard. The state stays in memory, and
   * must still be told of policies, last reports and dead sidecars until `resume` or `abandon`.
   */
  pause(): void {
    this.#state = 'over';
    this.#resuming = undefined;
    this.#early.length = 0;
    this.#draws.abandon();
    this.#waker?.cancel();
  }

  /**
   * Continues from the state in memory, on the claim with this revision. Sidecars keep their sessions and shares, as
   * after any pause of their owner. `failed` is called instead if another replica may have served the shard meanwhile.
   * It receives the arguments of `markUnused` since the claim, because sidecars do not repeat their acknowledgements.
   * Returns false, and does nothing, if the shard was never served, has been paused for over MAX_PAUSE_MS, or has
   * lost the end of its wait for missing sidecars to the pause.
   */
  resume(claimRevision: number, failed: (idle: ReadonlyMap<string, number>) => void): boolean {
    const owner = this.#owner;
    if (owner === undefined) return false;
    const nowMs = this.#options.clock.nowMs();
    if (nowMs - this.#servedMs > MAX_PAUSE_MS || owner.isWaitCutShort(this.#servedMs, nowMs)) return false;
    this.#state = 'loading';
    const resuming = Promise.all([this.#saving, this.#savingShareRecords])
      .then(() => this.#store.resume(claimRevision))
      .then(
        () => true,
        () => false,
      );
    this.#resuming = resuming;
    void resuming.then((isResumed) => {
      if (this.#resuming !== resuming) return;
      this.#resuming = undefined;
      if (isResumed) this.#continue(owner);
      else failed(this.#idle);
    });
    return true;
  }

  /**
   * Ends a paused ownership, and returns its exact state. This replica's next ownership saves that state, unless another
   * replica has owned the shard in between.
   */
  abandon(): ExactState | undefined {
    const owner = this.#owner;
    this.#stop();
    return owner === undefined ? this.#unsaved : this.#exactStateOf(owner);
  }

  /**
   * Saves the final state. If this fails, the next owner falls back to the usage that was saved in advance, and
   * fast-refilling buckets start empty.
   */
  #saveAll(owner: ShardOwner): Promise<void> {
    return this.#store.end(this.#exactStateOf(owner), owner.handover(this.#options.clock.nowMs()));
  }

  #exactStateOf(owner: ShardOwner): ExactState {
    const nowMs = this.#options.clock.nowMs();
    const entries = this.#takeEntries(owner);
    return {
      epoch: this.ownership.epoch,
      use: owner.exactUsage(nowMs),
      ...entries,
      heldShares: owner.takeShareRecords(nowMs),
    };
  }

  #stop(): void {
    this.pause();
    this.#owner = undefined;
  }

  #continue(owner: ShardOwner): void {
    this.#state = 'serving';
    this.#wake(owner);
    this.#handleEarlyReports();
  }

  #handleEarlyReports(): void {
    for (const [sidecar, report] of this.#early.splice(0))
      if (!this.#dead.has(sidecar)) this.handleReport(sidecar, report);
    this.#idle.clear();
    this.#dead.clear();
  }

  async #load(): Promise<void> {
    const { clock, findSidecars, budgetShares, concurrencyShares, bucketsElsewhere } = this.#options;
    const { shard, epoch } = this.ownership;
    const onFull = (): void => reportFull(this.#options.metrics, 'keys');
    const settings = { budgetShares, concurrencyShares, bucketsElsewhere, onFull };
    while (this.#state === 'loading') {
      try {
        const [expected, role, seeds] = await Promise.all([
          findSidecars(),
          this.#draws.load(),
          ShardSeeds.load(this.#options),
        ]);
        // Do not run this concurrently with the reads. If a read failed, these writes could overlap with the writes of
        // the retry.
        const usage = await this.#store.begin(this.#unsaved, readClock(clock).wallMs);
        warnOfFutureUsage(usage.saved, clock.wallMs(), this.#options.log);
        const start = { shard, epoch, expected, ...usage, ...role, ...settings };
        if (this.#state === 'loading') this.#serve(new ShardOwner(start, readClock(clock)), seeds);
      } catch (error) {
        this.#logFailure(error);
        if (toProblem(error).code === 'INVALID') this.#state = 'broken';
        else await sleep(clock, RETRY_MS, { ref: false });
      }
    }
  }

  #serve(owner: ShardOwner, seeds: ShardSeeds): void {
    this.#state = 'serving';
    this.#owner = owner;
    this.#seeds = seeds;
    this.#unsaved = undefined;
    this.#applyPlan();
    // The dead come first, because the owner starts to wait for their successors, which may be idle.
    for (const [sidecar, { death, successor }] of this.#dead) this.removeSidecar(sidecar, death, successor);
    for (const [sidecar, revision] of this.#idle) this.markUnused(sidecar, revision);
    this.#handleEarlyReports();
    this.#flushSoon();
  }

  #applyPlan(): void {
    if (this.#owner === undefined || this.#seeds === undefined || this.#plan === undefined) return;
    const { policySet, seeds } = this.#seeds.select(this.#plan);
    this.#owner.apply(policySet, this.#options.clock.nowMs(), seeds);
  }

  /** Starts saving the usage that is due, sends the replies that are ready, and sets the next timer. */
  #flush(): void {
    const owner = this.#owner;
    if (owner === undefined || this.#state !== 'serving') return;
    const { clock } = this.#options;
    if (this.#mayGrant) {
      this.#servedMs = clock.nowMs();
      owner.reconcile(clock.nowMs());
      this.#saving ??= this.#save(owner, owner.takeDueUsage());
      this.#sendReplies(owner);
      this.#draws.flush(owner);
      this.#savingShareRecords ??= this.#saveShareRecords(owner);
      if (!this.#isSavingSeeds && this.#seeds?.isDue) void this.#saveSeeds(this.#seeds);
    }
    this.#waker?.cancel();
    const waitMs = Math.max(1, owner.nextWakeMs - clock.nowMs());
    this.#waker = clock.after(waitMs, () => this.#wake(owner));
  }

  /** Whether granting is safe. A grant must expire before another replica can own the shard. */
  get #mayGrant(): boolean {
    const { clock, safeUntilMs } = this.#options;
    return this.#state === 'serving' && clock.nowMs() + GRANT_MEMORY_MS < safeUntilMs();
  }

  #sendReplies(owner: ShardOwner): void {
    for (const [sidecar, reply] of owner.takeReplies(this.#options.clock.nowMs())) {
      if (reply.reserveReplies.some(({ kind }) => kind === 'granted'))
        this.#grantsOverMs = this.#options.clock.nowMs() + GRANT_MEMORY_MS;
      this.#options.send(sidecar, reply);
    }
  }

  /** Returns all write-offs and corrections that have not been saved yet. */
  #takeEntries(owner: ShardOwner): BookEntries {
    const { writeOffs, clock } = this.#options;
    this.#losses = [...this.#losses, ...writeOffs.prepare(owner.takeLosses(clock.nowMs()))];
    return { losses: this.#losses, corrected: [...this.#corrected] };
  }

  /** Saves the leased shares. Returns undefined if no write is due. */
  #saveShareRecords(owner: ShardOwner): Promise<void> | undefined {
    const { clock, log } = this.#options;
    const { shard } = this.ownership;
    const nowMs = clock.nowMs();
    if (!this.#store.heldShares.isDue(owner.areShareRecordsDue, nowMs)) return undefined;
    return this.#store.heldShares
      .save(owner.takeShareRecords(nowMs), nowMs)
      .then((saved) => owner.shareRecordsSaved(saved, clock.nowMs()))
      .catch((error: unknown) => log.debug('failed to save sidecar shares', { shard, error }))
      .finally(() => {
        this.#savingShareRecords = undefined;
        this.#flushSoon();
      });
  }

  /** Saves the seeds, and activates the budgets that waited for them. Never rejects. */
  async #saveSeeds(seeds: ShardSeeds): Promise<void> {
    this.#isSavingSeeds = true;
    try {
      if (await seeds.save()) this.#applyPlan();
    } catch (error) {
      this.#logFailure(error);
      await sleep(this.#options.clock, RETRY_MS, { ref: false });
    }
    this.#isSavingSeeds = false;
    this.#flushSoon();
  }

  #wake(owner: ShardOwner): void {
    const { nowMs, wallMs } = readClock(this.#options.clock);
    owner.wake(nowMs, wallMs);
    this.#flush();
  }

  /**
   * Saves pending usage. Returns undefined if nothing is due. Otherwise resolves once the owner has the result of the
   * write.
   */
  #save(owner: ShardOwner, due: DueUsage | undefined): Promise<void> | undefined {
    const hasApplied = this.#corrected.size + this.#delivered.size > 0;
    // Applied entries may leave their queues only together with the usage that includes them.
    if (due === undefined && (!hasApplied || owner.isUsageDue)) return undefined;
    const { clock, metrics } = this.#options;
    const [entries, delivered] = [this.#takeEntries(owner), [...this.#delivered]];
    return this.#store
      .save(due ?? NO_USAGE, entries, delivered)
      .then(() => {
        this.#losses = [];
        for (const entry of entries.corrected) this.#corrected.delete(entry);
        for (const key of delivered) this.#delivered.delete(key);
        metrics.useWrites.at({ outcome: 'saved' }).add(1);
        if (due !== undefined) owner.usageSaved(due, clock.nowMs());
      })
      .catch(async (error: unknown) => {
        metrics.useWrites.at({ outcome: 'failed' }).add(1);
        this.#logFailure(error);
        if (due !== undefined) owner.usageSaveFailed(clock.nowMs());
        this.#flushSoon();
        await sleep(clock, RETRY_MS, { ref: false });
      })
      .finally(() => {
        this.#saving = undefined;
        this.#flushSoon();
      });
  }

  #logFailure(error: unknown): void {
    // A conflict means that the claim is gone, and membership.ts logs why.
    const level = toProblem(error).code === 'CONFLICT' ? 'debug' : 'error';
    this.#options.log[level]('failed to read or save shard usage', { shard: this.ownership.shard, error });
  }
}
