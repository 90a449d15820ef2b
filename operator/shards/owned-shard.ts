// One shard at its owner: the pure owner of core/lease with a clock, a store for what must outlive it, and a way to sidecars.

import { setTimeout as pause } from 'node:timers/promises';
import { type BudgetAct, type BudgetResult, isDone } from '../../core/extra/budget-act.ts';
import type { DueUse } from '../../core/key/durable-use.ts';
import type { Trust } from '../../core/key/key.ts';
import type { Death } from '../../core/lease/owner/bucket-shares.ts';
import { SLOW_RECALL_MS } from '../../core/lease/owner/recall.ts';
import { type Holder, ShardOwner } from '../../core/lease/owner/shard-owner.ts';
import type { LeasedPart } from '../../core/lease/owner/shard-shares.ts';
import { GRANT_MEMORY_MS } from '../../core/lease/protocol/clocks.ts';
import type { Reply, Report } from '../../core/lease/protocol/reserve-messages.ts';
import type { LimitRule, PolicySet } from '../../core/policy/plan.ts';
import type { KeyStanding } from '../../core/view/standing.ts';
import { type Clock, readClock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import { toProblem } from '../../runtime/problem.ts';
import type { ControlMetrics } from '../metrics.ts';
import { onceATurn } from '../once-a-turn.ts';
import type { Store } from '../store/store.ts';
import { type Ownership, UseTable } from './use-table.ts';

export type OwnedShardOptions = Ownership & {
  readonly store: Store;
  /** It may give shares: every replica knows them. */
  readonly spreads: boolean;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'useWrites'>;
  /** Until when nobody else can own it, in monotonic milliseconds. */
  safeUntilMs(): number;
  /** Sidecars that may have something of an earlier owner. */
  findSidecars(): Promise<ReadonlySet<string>>;
  /** Buckets of the replica's other shards. */
  bucketsElsewhere(trust: Trust): number;
  send(sidecar: string, reply: Reply): void;
};

/** How a shard does. broken: what earlier owners saved cannot be read. */
export type ShardState = 'loading' | 'serving' | 'broken' | 'over';

/** After a failure of the store it is asked again after this time. */
const RETRY_MS = 1_000;

/** An act on a budget looks so often whether sidecars have returned their shares, and whether it is saved. */
const ACT_LOOK_MS = 20;

/** Reports that wait until the shard is loaded; what is more comes again by itself. */
const MAX_EARLY = 10_000;

/** Begins to load at once. */
export class OwnedShard {
  readonly #options: OwnedShardOptions;
  readonly #use: UseTable;
  #early: [sidecar: string, report: Report][] = [];
  /** Sidecars that have nothing here, as became known before the shard was loaded. */
  readonly #idle = new Set<string>();
  readonly #flushSoon = onceATurn(() => this.#flush());
  #policySet: PolicySet | undefined;
  #owner: ShardOwner | undefined;
  #state: ShardState = 'loading';
  #saving: Promise<void> | undefined;
  #waker: NodeJS.Timeout | undefined;
  /** By then everything that was granted is used, or never will be. */
  #grantsOverMs = 0;

  constructor(options: OwnedShardOptions) {
    this.#options = options;
    this.#use = new UseTable(options.store, options);
    void this.#load();
  }

  /** Names the ownership. */
  get epoch(): number {
    return this.#options.epoch;
  }

  get state(): ShardState {
    return this.#state;
  }

  /** The rules in force; none before the shard is loaded. */
  get rules(): readonly LimitRule[] {
    return this.#owner?.rules ?? [];
  }

  /** Keys of this trust that have a bucket of their own. */
  bucketsOf(trust: Trust): number {
    return this.#owner?.bucketsOf(trust) ?? 0;
  }

  /** How every bucket of a rule stands. */
  standingsByKey(rule: LimitRule): Iterable<KeyStanding> {
    return this.#owner?.standingsByKey(rule, this.#options.clock.nowMs()) ?? [];
  }

  /** What each sidecar holds. */
  get holders(): readonly Holder[] {
    return this.#owner?.holders(this.#options.clock.nowMs()) ?? [];
  }

  /** What each sidecar has been lent. */
  get leasedParts(): readonly LeasedPart[] {
    return this.#owner?.leasedParts(this.#options.clock.nowMs()) ?? [];
  }

  /** Puts the rules of the shard into force. */
  apply(policySet: PolicySet): void {
    this.#policySet = policySet;
    this.#owner?.apply(policySet, this.#options.clock.nowMs());
    this.#flushSoon();
  }

  /** Takes in a report. Replies go out later, all that are ready in one turn of the event loop together. */
  take(sidecar: string, report: Report): void {
    // Whatever is lost here the sidecar says again.
    if (this.#owner === undefined) {
      if (this.#state === 'loading' && this.#early.length < MAX_EARLY) this.#early.push([sidecar, report]);
    } else if (this.#mayGrant) {
      this.#owner.take(sidecar, report, this.#options.clock.nowMs());
      this.#flushSoon();
    }
  }

  /** The sidecar knows of this ownership, and has never asked for anything here. */
  hasNothing(sidecar: string): void {
    if (this.#state === 'loading') this.#idle.add(sidecar);
    if (this.#owner?.hasNothing(sidecar, this.#options.clock.nowMs())) this.#flushSoon();
  }

  /** Resolves once the act is saved; with `pending` where this replica cannot do it now, or could not save it in time. */
  async changeBudget(act: BudgetAct): Promise<BudgetResult> {
    const { clock } = this.#options;
    const startMs = clock.nowMs();
    let result: BudgetResult = { outcome: 'pending' };
    while (this.#owner !== undefined && this.#mayGrant) {
      const { nowMs, wallMs } = readClock(clock);
      if (result.outcome === 'pending') {
        // Its period may have ended a moment ago.
        this.#owner.wake(nowMs, wallMs);
        result = this.#owner.changeBudget(act, nowMs < startMs + SLOW_RECALL_MS, nowMs);
        this.#flushSoon();
      }
      if (isDone(result) ? this.#owner.isBudgetSaved(act.bucket, nowMs) : result.outcome !== 'pending')
        return result;
      if (nowMs > startMs + 2 * SLOW_RECALL_MS) break;
      await pause(ACT_LOOK_MS, undefined, { ref: false });
    }
    return { outcome: 'pending' };
  }

  /** The sidecar is known to be dead. */
  gone(sidecar: string, death?: Death): void {
    if (this.#state === 'loading') {
      this.#idle.add(sidecar);
      this.#early = this.#early.filter(([from]) => from !== sidecar);
    }
    this.#owner?.gone(sidecar, this.#options.clock.nowMs(), death);
    this.#flushSoon();
  }

  /**
   * Grants nothing from now on, and saves what was used (`UseTable.saveLast`): the next owner goes on from there. Resolves when nothing that
   * was granted can be used any more. Never rejects.
   */
  async release(): Promise<void> {
    const owner = this.#owner;
    this.abandon();
    await this.#saving;
    await pause(Math.max(0, this.#grantsOverMs - this.#options.clock.nowMs()));
    if (owner !== undefined) await this.#saveAll(owner).catch((error: unknown) => this.#logFailure(error));
  }

  /** Where it fails, what was saved ahead covers it, and fast buckets begin empty. */
  async #saveAll(owner: ShardOwner): Promise<void> {
    const nowMs = this.#options.clock.nowMs();
    const exact = owner.exactUse(nowMs);
    const handover = owner.handover(nowMs);
    if (exact !== undefined) await this.#use.saveLast(exact);
    if (handover !== undefined) await this.#use.handOver(handover);
  }

  /** Does nothing any more: somebody else may own the shard. */
  abandon(): void {
    this.#state = 'over';
    this.#owner = undefined;
    clearTimeout(this.#waker);
  }

  async #load(): Promise<void> {
    const { clock, findSidecars, shard, epoch, spreads, bucketsElsewhere } = this.#options;
    while (this.#state === 'loading') {
      try {
        const [use, expected] = await Promise.all([this.#use.load(readClock(clock).wallMs), findSidecars()]);
        if (this.#state === 'loading')
          this.#serve(
            new ShardOwner({ shard, epoch, expected, ...use, spreads, bucketsElsewhere }, readClock(clock)),
          );
      } catch (error) {
        this.#logFailure(error);
        if (toProblem(error).code === 'INVALID') this.#state = 'broken';
        else await pause(RETRY_MS, undefined, { ref: false });
      }
    }
  }

  #serve(owner: ShardOwner): void {
    this.#state = 'serving';
    this.#owner = owner;
    if (this.#policySet !== undefined) owner.apply(this.#policySet, this.#options.clock.nowMs());
    for (const sidecar of this.#idle) this.hasNothing(sidecar);
    this.#idle.clear();
    for (const [sidecar, report] of this.#early.splice(0)) this.take(sidecar, report);
    this.#flushSoon();
  }

  /** Starts to save what is due, sends what is ready, and waits for what comes next. */
  #flush(): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    const { clock } = this.#options;
    if (this.#mayGrant) {
      this.#saving ??= this.#save(owner, owner.takeDueUse());
      this.#answer(owner);
    }
    clearTimeout(this.#waker);
    const waitMs = Math.max(1, owner.nextWakeMs - clock.nowMs());
    this.#waker = setTimeout(() => this.#wake(owner), waitMs);
  }

  /** A grant must be over before somebody else can own the shard. */
  get #mayGrant(): boolean {
    const { clock, safeUntilMs } = this.#options;
    return clock.nowMs() + GRANT_MEMORY_MS < safeUntilMs();
  }

  #answer(owner: ShardOwner): void {
    for (const [sidecar, reply] of owner.takeReplies(this.#options.clock.nowMs())) {
      if (reply.answers.some(({ kind }) => kind === 'granted'))
        this.#grantsOverMs = this.#options.clock.nowMs() + GRANT_MEMORY_MS;
      this.#options.send(sidecar, reply);
    }
  }

  #wake(owner: ShardOwner): void {
    const { nowMs, wallMs } = readClock(this.#options.clock);
    owner.wake(nowMs, wallMs);
    this.#flush();
  }

  /** Undefined when nothing is due. Else settled once the owner knows what became of it. */
  #save(owner: ShardOwner, due: DueUse | undefined): Promise<void> | undefined {
    if (due === undefined) return undefined;
    const { clock, metrics } = this.#options;
    return this.#use
      .save(due)
      .then(() => {
        metrics.useWrites.at({ outcome: 'saved' }).add(1);
        owner.useSaved(due, clock.nowMs());
      })
      .catch(async (error: unknown) => {
        metrics.useWrites.at({ outcome: 'failed' }).add(1);
        this.#logFailure(error);
        owner.useNotSaved(clock.nowMs());
        this.#flushSoon();
        await pause(RETRY_MS, undefined, { ref: false });
      })
      .finally(() => {
        this.#saving = undefined;
        this.#flushSoon();
      });
  }

  #logFailure(error: unknown): void {
    const { log, shard } = this.#options;
    log.error('the use of a shard cannot be read or saved', { shard, error });
  }
}
