// Where acts meet the budgets of one decider.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { BucketName, DurableUse } from '../key/durable-use.ts';
import type { KeyTable } from '../key/key-table.ts';
import type { Standings } from '../view/standing.ts';
import type { BudgetAct, BudgetResult } from './budget-act.ts';
import { type BudgetState, changeExtras, wantsLeased } from './change-extras.ts';

/** What a decider keeps its budgets in. */
export type BudgetTables = {
  readonly buckets: BucketTable;
  readonly keys: KeyTable;
  readonly standings: Standings;
  readonly durable: DurableUse | undefined;
  /** Units that open calls may give back. */
  returnableOf(slot: Slot): number;
  /** Whoever waits for this bucket is to be tried again. */
  changed(slot: Slot, nowMs: number): void;
};

/** Time is whole monotonic milliseconds. */
export class BudgetEditor {
  readonly #tables: BudgetTables;

  constructor(tables: BudgetTables) {
    this.#tables = tables;
  }

  /** The bucket of a budget that is kept here, which is made if need be. */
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

  /** Does it now. Nobody may be told that it is done before it `isSaved`. */
  change(act: BudgetAct, nowMs: number): BudgetResult {
    const slot = this.find(act.bucket, nowMs);
    if (typeof slot === 'string') return { outcome: slot };
    const { result, extras } = changeExtras(this.#stateOf(slot, nowMs), act);
    if (extras === undefined) return result;
    this.#tables.buckets.setExtras(slot, extras);
    this.#tables.durable?.touch([slot]);
    this.#tables.changed(slot, nowMs);
    return result;
  }

  /** See `wantsLeased`. */
  wantsLeased(slot: Slot, act: BudgetAct, nowMs: number): boolean {
    return wantsLeased(this.#stateOf(slot, nowMs), act);
  }

  /** Do all acts on this bucket persist across restarts, as far as anything does? */
  isSaved(name: BucketName, nowMs: number): boolean {
    const slot = this.find(name, nowMs);
    return typeof slot === 'string' || this.#tables.durable?.hasUnsavedExtras(slot) !== true;
  }

  #stateOf(slot: Slot, nowMs: number): BudgetState {
    const { buckets, standings, returnableOf } = this.#tables;
    const [held, leased] = [returnableOf(slot), standings.elsewhereOf(slot)];
    const taken = buckets.capacityOf(slot) - buckets.levelOf(slot);
    return {
      ...{ held, leased, limit: buckets.limitOf(slot), extras: buckets.extrasOf(slot) },
      spent: Math.max(0, taken - held - leased),
      startMs: buckets.periodStartMs(slot, nowMs),
    };
  }
}
