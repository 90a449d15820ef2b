// Applies manual actions (add, reset, undo) and corrections to the budgets of one decider.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { extrasOf, periodStartMs, setExtras } from '../bucket/budget-rows.ts';
import { giveBack } from '../bucket/lease-rows.ts';
import { NO_COST } from '../call/cost.ts';
import { createCostVector } from '../call/unit.ts';
import { createChain } from '../chain/chain.ts';
import type { Engine } from '../chain/engine.ts';
import type { BucketName, DurableUse } from '../key/durable-use.ts';
import type { KeyTable } from '../key/key-table.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Standings } from '../view/standing.ts';
import type { BudgetAction, BudgetFigures, BudgetResult } from './budget-action.ts';
import { type BudgetState, changeExtras, figuresOf, isResetSince, wantsLeased } from './change-extras.ts';
import type { Correction } from './correction.ts';

/** The tables in which a decider keeps its budgets. */
export type BudgetTables = {
  readonly buckets: BucketTable;
  readonly keys: KeyTable;
  readonly standings: Standings;
  readonly durable: DurableUse | undefined;
  readonly engine: Pick<Engine, 'returnableOf' | 'resume' | 'settle'>;
  /** Called when the budget has changed, so that held calls are retried. */
  changed(slot: Slot, nowMs: number): void;
};

/** Edits the budgets managed by this process. Times are integer monotonic milliseconds. */
export class BudgetEditor {
  readonly #tables: BudgetTables;

  constructor(tables: BudgetTables) {
    this.#tables = tables;
  }

  /** Returns the bucket of a budget managed by this process, creating it if necessary. */
  find(name: BucketName, nowMs: number): Slot | 'unknown' | 'overflow' {
    const { keys } = this.#tables;
    const rule = keys.ruleOf(name.ruleId);
    if (rule === undefined || rule.shape.calendar === undefined || rule.shared) return 'unknown';
    return keys.slotOfName(rule, name, nowMs) ?? 'overflow';
  }

  /** See `KeyTable.namesOf`. */
  namesOf(ruleId: string): Iterable<BucketName> {
    return this.#tables.keys.namesOf(ruleId);
  }

  /** Applies the action now. Do not report it as done until `isSaved` is true. */
  change(action: BudgetAction, nowMs: number): BudgetResult {
    const slot = this.find(action.bucket, nowMs);
    if (typeof slot === 'string') return { outcome: slot };
    if (this.#tables.buckets.drawn.has(slot)) return { outcome: 'at-hub' };
    const { result, extras } = changeExtras(this.#stateOf(slot, nowMs), action);
    if (extras === undefined) return result;
    setExtras(this.#tables.buckets, slot, extras);
    this.#tables.durable?.touch([slot]);
    this.#tables.changed(slot, nowMs);
    return result;
  }

  /**
   * Applies a correction. An overrun is charged immediately, to a budget or a rate. A refund applies only to a budget,
   * and only within the period that was charged. Returns the bucket if it changed.
   */
  correct({ bucket, units, atMs }: Correction, nowMs: number): Slot | undefined {
    const { keys, buckets, engine, durable } = this.#tables;
    const rule = keys.ruleOf(bucket.ruleId);
    if (rule === undefined || rule.shared) return undefined;
    // An overflow bucket gets no refund, because this key may have been charged elsewhere.
    const slot =
      keys.slotOfName(rule, bucket, nowMs) ??
      (units > 0 ? keys.overflowOfName(rule, bucket, nowMs) : undefined);
    if (slot === undefined) return undefined;
    if (units > 0) {
      const overrun = createCostVector().with(rule.unitIndex, units);
      engine.settle(engine.resume(createChain([rule], [slot]), NO_COST, nowMs), overrun, nowMs);
    } else if (this.#isStillCharged(rule, slot, atMs, nowMs)) giveBack(buckets, slot, -units);
    else return undefined;
    durable?.rewrite(slot);
    this.#tables.changed(slot, nowMs);
    return slot;
  }

  /**
   * Whether the charge still counts: false once the budget was reset, by a new period or manually. Idle resets are not
   * timestamped, so one is assumed to have happened at the earliest possible time.
   */
  #isStillCharged(
    { idleMs = Number.POSITIVE_INFINITY }: LimitRule,
    slot: Slot,
    atMs: number,
    nowMs: number,
  ): boolean {
    const { buckets } = this.#tables;
    return (
      buckets.isBudget(slot) &&
      atMs >= periodStartMs(buckets, slot, nowMs) &&
      buckets.wallMs(nowMs) < atMs + idleMs &&
      !isResetSince(extrasOf(buckets, slot), atMs)
    );
  }

  /** Returns the current status of the budget. */
  figuresOf(slot: Slot, nowMs: number): BudgetFigures {
    const state = this.#stateOf(slot, nowMs);
    return figuresOf(state, state.extras);
  }

  /** See `wantsLeased`. */
  wantsLeased(slot: Slot, action: BudgetAction, nowMs: number): boolean {
    return wantsLeased(this.#stateOf(slot, nowMs), action);
  }

  /** True if all actions on this bucket are saved, or if this process saves nothing. */
  isSaved(name: BucketName, nowMs: number): boolean {
    const slot = this.find(name, nowMs);
    return typeof slot === 'string' || this.#tables.durable?.hasUnsavedExtras(slot) !== true;
  }

  #stateOf(slot: Slot, nowMs: number): BudgetState {
    const { buckets, standings, engine } = this.#tables;
    const [held, leased] = [
      engine.returnableOf(slot),
      standings.elsewhereOf(slot) + standings.unconfirmedOf(slot),
    ];
    const taken = buckets.capacityOf(slot) - buckets.undrawnOf(slot) - buckets.levelOf(slot);
    return {
      held,
      leased,
      limit: buckets.limitOf(slot),
      extras: extrasOf(buckets, slot),
      spent: Math.max(0, taken - held - leased),
      startMs: periodStartMs(buckets, slot, nowMs),
    };
  }
}
