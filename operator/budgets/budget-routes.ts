// The routes of the health port for `flyball budget`.

import { parseBudgetAct } from '../../core/extra/budget-act.ts';
import {
  type BudgetSearch,
  type FoundBudgets,
  findBudgets,
  isNamed,
  toSearch,
} from '../../core/extra/budget-search.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { PrivateRoutes } from '../../runtime/health-server.ts';
import { readSavedUse } from '../shards/use-table.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { Store } from '../store/store.ts';
import type { BudgetRegister } from './budget-register.ts';

/** The active budgets of a replica, and the register that changes them. */
export type ReplicaBudgets = { readonly budgets: BudgetRegister; readonly budgetRules: readonly LimitRule[] };

/**
 * `GET /v1/budgets?limit=NAME&agent=...` returns `FoundBudgets`. `POST /v1/budget?act=JSON` returns a `BudgetResult` or
 * the outcome `invalid`.
 */
export function budgetRoutes(replica: ReplicaBudgets, store: Store): PrivateRoutes {
  const register = replica.budgets;
  return {
    views: {
      '/v1/budgets': (query) => findSavedBudgets(replica.budgetRules, store, toSearch(query)),
      '/v1/budgets/history': () => register.history(),
    },
    actions: {
      '/v1/budget': async (query) => {
        const act = parseBudgetAct(parseJsonMap(query.get('act') ?? ''));
        return act === undefined ? { outcome: 'invalid' } : register.act(act);
      },
    },
  };
}

/** Searches the saved usage. Nothing is granted before it is saved, so every used key is in the store. */
export async function findSavedBudgets(
  rules: readonly LimitRule[],
  store: Store,
  search: BudgetSearch,
): Promise<FoundBudgets> {
  const shards = new Set(rules.filter(({ id }) => isNamed(id, search.limit)).map(shardOf));
  const saved = (await Promise.all([...shards].map((shard) => readSavedUse(store, shard)))).flat();
  return findBudgets(
    rules.map(({ id }) => id),
    () => saved,
    search,
  );
}
