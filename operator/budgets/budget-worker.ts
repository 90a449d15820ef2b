// Applies pending budget changes from the register, for the budgets that this replica owns.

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
  /** Returns the shard, or undefined if this replica does not own it. */
  ownedShard(shard: number): Pick<OwnedShard, 'epoch' | 'changeBudget'> | undefined;
};

/** Applies one change at a time, in order. Returns a function that stops it. */
export function startBudgetWorker(options: BudgetWorkerOptions): () => void {
  const { register, log } = options;
  return register.whilePending(async () => {
    try {
      for (const pending of await register.pending()) await apply(pending, options);
    } catch (error) {
      log.debug('failed to apply pending budget changes', { error });
    }
  });
}

async function apply(pending: PendingAction, options: BudgetWorkerOptions): Promise<void> {
  const { register, ownedShard, metrics, log } = options;
  const { act: action } = pending;
  const rule = partsOfRule(action.bucket.ruleId);
  const shard = shardOf(rule);
  const owned = ownedShard(shard);
  const changed = await owned?.changeBudget(action);
  if (owned === undefined || changed === undefined || changed.outcome === 'pending') return;
  // An earlier attempt applied the change, but could not record the result.
  const result = changed.outcome === 'repeated' ? ({ ...changed, outcome: 'done' } as const) : changed;
  const fence = { kind: 'unchanged', key: claimKey(shard), modRevision: owned.epoch } as const;
  if (!(await register.recordResult(pending, result, fence)) || result.outcome !== 'done') return;
  options.onAdminEvent?.({ kind: 'budget', action, units: result.units });
  metrics.budgetActs.at({ act: action.kind }).add(1);
  log.warn('a budget was changed', {
    command: action.kind,
    name: action.by,
    value: result.units,
    limit: rule.name,
  });
}
