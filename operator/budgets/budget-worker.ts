// Applies pending budget changes from the register, for the budgets that this replica owns.
//
// A change is saved with its budget first, and its result is recorded afterwards. If the owner stops in between, the
// next one applies the change again, and recognizes it among the key's last MAX_ENTRIES actions. So a shard's changes
// are applied in order, and at most MAX_PER_KEY changes of a key are ever applied but not recorded.

import { type BudgetRecord, isDone } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { MAX_ENTRIES } from '../../core/budgets/change-extras.ts';
import { toTotals } from '../../core/budgets/incident.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Debouncer } from '../debouncer.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { OwnedShard } from '../shards/owned-shard.ts';
import { type BudgetRegister, MAX_BATCH, type PendingAction, shardOfAction } from './budget-register.ts';

export type BudgetWorkerOptions = AdminListener & {
  readonly clock: Clock;
  readonly register: BudgetRegister;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'budgetActs'>;
  /** Returns the shard, or undefined if this replica does not own it. */
  ownedShard(shard: number): Pick<OwnedShard, 'ownership' | 'changeBudgets'> | undefined;
};

type Worker = BudgetWorkerOptions & { readonly refunds: Debouncer<BudgetRecord> };

const MAX_PER_KEY = MAX_ENTRIES / 2;

/** The most refunds that are applied at once. Calls under the shard's budgets may wait until they are saved. */
const MAX_REFUNDS = 8 * MAX_BATCH;

/** Starts applying changes. Returns a function that stops it. */
export function startBudgetWorker(options: BudgetWorkerOptions): () => void {
  const { register, log } = options;
  const refunds = new Debouncer<BudgetRecord>((all) => reportRefunds(all, options), options.clock);
  const worker = { ...options, refunds };
  const isOwned = (shard: number): boolean => options.ownedShard(shard) !== undefined;
  const stop = register.whilePending(isOwned, async () => {
    try {
      const shards = Map.groupBy(await register.pending(), ({ act }) => shardOfAction(act));
      for (const [shard, pending] of shards)
        for (const batch of toBatches(pending)) if (!(await apply(shard, batch, worker))) break;
    } catch (error) {
      log.debug('failed to apply pending budget changes', { error });
    }
  });
  return () => {
    stop();
    worker.refunds.flush();
  };
}

/** Batches consecutive refunds. Any other change may depend on the one before it, so it is applied by itself. */
function* toBatches(pending: readonly PendingAction[]): Iterable<readonly PendingAction[]> {
  let batch: PendingAction[] = [];
  const counts = new Map<string, number>();
  for (const [at, each] of pending.entries()) {
    const key = JSON.stringify([each.act.bucket.ruleId, each.act.bucket.key]);
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    batch.push(each);
    const continues = each.incident !== undefined && pending[at + 1]?.incident !== undefined;
    if (continues && count < MAX_PER_KEY && batch.length < MAX_REFUNDS) continue;
    yield batch;
    batch = [];
    counts.clear();
  }
}

/** Resolves to true if the result of every change was recorded. */
async function apply(shard: number, batch: readonly PendingAction[], worker: Worker): Promise<boolean> {
  const owned = worker.ownedShard(shard);
  const results = await owned?.changeBudgets(batch.map(({ act }) => act));
  if (owned === undefined || results === undefined) return false;
  const records = results.map((result, at) => ({
    ...(batch[at] as PendingAction), // The cast is safe because each change has one result.
    // If it is repeated, an earlier attempt applied the change, but could not record the result.
    result: isDone(result) ? ({ ...result, outcome: 'done' } as const) : result,
  }));
  const { fence } = owned.ownership;
  const writes = Array.from({ length: Math.ceil(records.length / MAX_BATCH) }, async (_, at) => {
    const part = records.slice(at * MAX_BATCH, (at + 1) * MAX_BATCH);
    const isRecorded = await worker.register.recordResults(part, fence);
    if (isRecorded) for (const record of part) report(record, worker);
    return isRecorded;
  });
  return (await Promise.all(writes)).every(Boolean);
}

function report(
  { act: action, result, incident }: BudgetRecord,
  { metrics, log, refunds, onAdminEvent }: Worker,
): void {
  if (!isDone(result)) return;
  metrics.budgetActs.at({ act: action.kind }).add(1);
  if (incident !== undefined) {
    refunds.add(JSON.stringify([incident, action.by, action.reason]), { act: action, result, incident });
    return;
  }
  onAdminEvent?.({ kind: 'budget', action, units: result.units });
  const limit = partsOfRule(action.bucket.ruleId).name;
  log.warn('a budget was changed', { command: action.kind, name: action.by, value: result.units, limit });
}

function reportRefunds(records: readonly BudgetRecord[], { log, onAdminEvent }: BudgetWorkerOptions): void {
  for (const total of toTotals(records)) {
    const { by, bucket } = total.first.act;
    onAdminEvent?.({ kind: 'refund', total });
    const limit = partsOfRule(bucket.ruleId).name;
    log.warn('a budget was changed', { command: 'refund', name: by, value: total.units, limit });
  }
}
