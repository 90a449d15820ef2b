// Applies the pending budget changes in the register whose budgets this replica owns.

import { setTimeout as pause } from 'node:timers/promises';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { claimKey } from '../membership/cluster-layout.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { OwnedShard } from '../shards/owned-shard.ts';
import type { BudgetRegister, PendingAction } from './budget-register.ts';

export type BudgetWorkerOptions = AdminListener & {
  readonly register: BudgetRegister;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'budgetActs'>;
  /** Undefined if this replica does not own the shard. */
  ownedShard(shard: number): Pick<OwnedShard, 'epoch' | 'changeBudget'> | undefined;
};

/** Poll interval while changes are pending: this replica may become their owner. */
const POLL_MS = 100;

/** Applies one change at a time, in order. */
export class BudgetWorker {
  readonly #options: BudgetWorkerOptions;
  #hasPending = false;
  #isWorking = false;

  constructor(options: BudgetWorkerOptions) {
    this.#options = options;
  }

  /** Starts working. Returns a function that stops it. */
  begin(): () => void {
    const end = this.#options.register.watch((hasPending) => {
      this.#hasPending = hasPending;
      if (!this.#isWorking) void this.#work();
    });
    return () => {
      end();
      this.#hasPending = false;
    };
  }

  async #work(): Promise<void> {
    const { register, log } = this.#options;
    this.#isWorking = true;
    while (this.#hasPending) {
      try {
        for (const pending of await register.pending()) await this.#apply(pending);
      } catch (error) {
        log.debug('changes of budgets have to wait', { error });
      }
      await pause(POLL_MS, undefined, { ref: false });
    }
    this.#isWorking = false;
  }

  async #apply(pending: PendingAction): Promise<void> {
    const { register, ownedShard, metrics, log } = this.#options;
    const { act: action } = pending;
    const rule = partsOfRule(action.bucket.ruleId);
    const shard = shardOf(rule);
    const owned = ownedShard(shard);
    const changed = await owned?.changeBudget(action);
    if (owned === undefined || changed === undefined || changed.outcome === 'pending') return;
    // An earlier attempt applied the change, but could not record the result.
    const result = changed.outcome === 'repeated' ? ({ ...changed, outcome: 'done' } as const) : changed;
    const fence = { kind: 'unchanged', key: claimKey(shard), modRevision: owned.epoch } as const;
    if (!(await register.answer(pending, result, fence)) || result.outcome !== 'done') return;
    this.#options.onAdminEvent?.({ kind: 'budget', action, units: result.units });
    metrics.budgetActs.at({ act: action.kind }).add(1);
    log.warn('a budget was changed', {
      command: action.kind,
      name: action.by,
      value: result.units,
      limit: rule.name,
    });
  }
}
