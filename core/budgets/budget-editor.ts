// Applies manual actions (add, reset, undo), corrections and seeds to the budgets of one decider.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { extrasOf, periodStartMs, setExtras } from '../bucket/budget-rows.ts';
import { returnLeased } from '../bucket/lease-rows.ts';
import { NO_COST } from '../call/cost.ts';
import { createCostVector } from '../call/unit.ts';
import { createChain } from '../chain/chain.ts';
import type { Engine } from '../chain/engine.ts';
import type { BucketName } from '../key/durable-usage.ts';
import type { KeyTable } from '../key/key-table.ts';
import type { UsageTracker } from '../key/usage-tracker.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { LimitStatusReader } from '../view/limit-status.ts';
import type { BudgetAction, BudgetFigures, BudgetResult } from './budget-action.ts';
import { type BudgetState, changeExtras, figuresOf, isResetSince, wantsLeased } from './change-extras.ts';
import type { Correction } from './correction.ts';
import type { Seed } from './seed.ts';
import { SeedIndex } from './seed-index.ts';

/** The tables in which a decider keeps its budgets. */
export type BudgetTables = {
  readonly buckets: BucketTable;
  readonly keys: KeyTable;
  readonly statuses: LimitStatusReader;
  readonly tracker: UsageTracker | undefined;
  readonly engine: Pick<Engine, 'returnableOf' | 'resume' | 'settle'>;
  /** Called when the budget has changed, so that held calls are retried. */
  changed(row: BucketIndex, nowMs: number): void;
};

/** Edits the budgets managed by this process. Times are integer monotonic milliseconds. */
export class BudgetEditor {
  readonly #tables: BudgetTables;
  /** By rule id. */
  #seeds = new Map<string, SeedIndex>();

  constructor(tables: BudgetTables) {
    this.#tables = tables;
  }

  /** Returns the bucket of a budget managed by this process, creating it if necessary. */
  find(name: BucketName, nowMs: number): BucketIndex | 'unknown' | 'overflow' {
    const { keys, tracker } = this.#tables;
    const rule = keys.ruleOf(name.ruleId);
    if (rule === undefined || rule.shape.calendar === undefined || rule.shared) return 'unknown';
    const row = keys.rowOfName(rule, name, nowMs);
    if (row === undefined) return name.kind === 'key' ? 'overflow' : 'unknown';
    tracker?.refresh?.([row]);
    return row;
  }

  /** The names of this rule's buckets, including its overflow buckets. */
  *namesOf(ruleId: string): Iterable<BucketName> {
    for (const [, name] of this.#tables.keys.bucketsOf(ruleId)) yield name;
  }

  /** Applies the action now. Do not report it as done until `isSaved` is true. */
  change(action: BudgetAction, nowMs: number): BudgetResult {
    const row = this.find(action.bucket, nowMs);
    if (typeof row === 'string') return { outcome: row };
    if (this.#tables.buckets.drawn.has(row)) return { outcome: 'at-hub' };
    const { result, extras } = changeExtras(this.#stateOf(row, nowMs), action);
    if (extras === undefined) return result;
    setExtras(this.#tables.buckets, row, extras);
    this.#tables.tracker?.touch([row]);
    this.#tables.changed(row, nowMs);
    return result;
  }

  /**
   * Applies a correction. An overrun is charged immediately, to a budget or a rate. A refund applies only to a budget,
   * and only within the period that was charged. Returns the bucket if it changed.
   */
  correct(correction: Correction, nowMs: number): BucketIndex | undefined {
    const { bucket, units, atMs, movedUntilMs } = correction;
    const { keys, buckets, tracker } = this.#tables;
    const rule = keys.ruleOf(bucket.ruleId);
    if (rule === undefined || rule.shared) return undefined;
    if (movedUntilMs !== undefined && movedUntilMs <= buckets.wallMs(nowMs)) return undefined;
    // An overflow bucket gets no refund, because this key may have been charged elsewhere.
    const row =
      keys.rowOfName(rule, bucket, nowMs) ??
      (units > 0 ? keys.overflowOfName(rule, bucket, nowMs) : undefined);
    if (row === undefined) return undefined;
    tracker?.refresh?.([row]);
    if (units > 0) this.#charge(rule, row, correction, nowMs);
    else if (this.#isStillCharged(rule, row, atMs, nowMs)) returnLeased(buckets, row, -units);
    else return undefined;
    tracker?.rewrite(row);
    this.#tables.changed(row, nowMs);
    return row;
  }

  #charge(rule: LimitRule, row: BucketIndex, { units, movedUntilMs }: Correction, nowMs: number): void {
    const { buckets, engine } = this.#tables;
    const overrun = createCostVector().with(rule.unitIndex, units);
    engine.settle(engine.resume(createChain([rule], [row]), NO_COST, nowMs), overrun, nowMs);
    // Like a seed, moved spending was allowed when it occurred, so it leaves no debt.
    if (movedUntilMs !== undefined && buckets.isBudget(row))
      buckets.budgetOf(row).allow(this.#usageOf(row).spent, buckets.limitOf(row));
  }

  /**
   * Whether the charge still counts against the budget. It no longer counts once the budget has been reset, either
   * manually or by a new period. Idle resets have no timestamp, so they are assumed to happen at the earliest possible
   * time.
   */
  #isStillCharged(
    { idleMs = Number.POSITIVE_INFINITY }: LimitRule,
    row: BucketIndex,
    atMs: number,
    nowMs: number,
  ): boolean {
    const { buckets } = this.#tables;
    return (
      buckets.isBudget(row) &&
      atMs >= periodStartMs(buckets, row, nowMs) &&
      buckets.wallMs(nowMs) < atMs + idleMs &&
      !isResetSince(extrasOf(buckets, row), atMs)
    );
  }

  /**
   * Replaces the seeds of the active budgets. Call it after each change of the rules. A key's usage is raised to its seed
   * now if it has a bucket, and otherwise when it gets one.
   */
  setSeeds(seeds: readonly Seed[], nowMs: number): void {
    const before = this.#seeds;
    this.#seeds = new Map();
    for (const seed of seeds) {
      const rule = this.#tables.keys.ruleOf(seed.ruleId);
      // Only the hub's accounts may charge a budget that spans clusters.
      if (rule === undefined || rule.spansClusters || seed.usage.length === 0) continue;
      const known = before.get(rule.id);
      const index = known?.seed === seed ? known : new SeedIndex(seed, rule);
      this.#seeds.set(rule.id, index);
      if (index !== known) this.#seedAll([...this.namesOf(rule.id), ...index.certainNames], nowMs);
    }
  }

  #seedAll(names: readonly BucketName[], nowMs: number): void {
    for (const name of names) {
      const row = this.find(name, nowMs);
      if (typeof row !== 'string') this.seed(row, name);
    }
  }

  /** Raises what the bucket has spent to its seed, if it has one for its period. Call it for every new bucket. */
  seed(row: BucketIndex, name: BucketName): void {
    const { buckets, tracker } = this.#tables;
    const index = this.#seeds.get(name.ruleId);
    if (index === undefined || index.seed.periodEndMs !== buckets.periodEndMs(row)) return;
    const used = index.usedBy(name);
    const missing = used - this.#usageOf(row).spent;
    if (missing <= 0) return;
    buckets.chargeMore(row, missing);
    buckets.budgetOf(row).allow(used, buckets.limitOf(row));
    tracker?.rewrite(row);
  }

  /** Returns the current status of the budget. */
  figuresOf(row: BucketIndex, nowMs: number): BudgetFigures {
    const state = this.#stateOf(row, nowMs);
    return figuresOf(state, state.extras);
  }

  /** See `wantsLeased`. */
  wantsLeased(row: BucketIndex, action: BudgetAction, nowMs: number): boolean {
    return wantsLeased(this.#stateOf(row, nowMs), action);
  }

  /** True if all actions on this bucket are saved, or if this process saves nothing. */
  isSaved(name: BucketName, nowMs: number): boolean {
    const row = this.find(name, nowMs);
    return typeof row === 'string' || this.#tables.tracker?.hasUnsavedExtras(row) !== true;
  }

  #stateOf(row: BucketIndex, nowMs: number): BudgetState {
    const { buckets } = this.#tables;
    return {
      ...this.#usageOf(row),
      limit: buckets.limitOf(row),
      extras: extrasOf(buckets, row),
      startMs: periodStartMs(buckets, row, nowMs),
    };
  }

  #usageOf(row: BucketIndex): Pick<BudgetState, 'held' | 'leased' | 'spent'> {
    const { buckets, statuses, engine } = this.#tables;
    const [held, leased] = [
      engine.returnableOf(row),
      statuses.elsewhereOf(row) + statuses.unconfirmedOf(row),
    ];
    const taken = buckets.capacityOf(row) - buckets.undrawnOf(row) - buckets.levelOf(row);
    return { held, leased, spent: Math.max(0, taken - held - leased) };
  }
}
