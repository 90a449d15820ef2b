// What the health port of a replica offers to `flyball budget`.

import { parseBudgetAct } from '../../core/extra/budget-act.ts';
import type { PrivateRoutes } from '../../runtime/health-server.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { BudgetRegister } from './budget-register.ts';

/** `POST /v1/budget?act=JSON` answers a `BudgetResult`, or the outcome `invalid`. */
export function budgetRoutes(register: BudgetRegister): PrivateRoutes {
  return {
    views: { '/v1/budgets/history': () => register.history() },
    actions: {
      '/v1/budget': async (query) => {
        const act = parseBudgetAct(parseJsonMap(query.get('act') ?? ''));
        return act === undefined ? { outcome: 'invalid' } : register.act(act);
      },
    },
  };
}
