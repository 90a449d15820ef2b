// Extra amounts and resets at a sidecar that keeps its budgets itself: alone, or with the other runs of its user.

import type { BudgetAct, BudgetResult } from '../../core/extra/budget-act.ts';
import { partsOfRule } from '../../core/extra/budget-name.ts';
import type { Log } from '../../runtime/log.ts';
import type { Governor } from '../call/governor.ts';
import type { Metrics } from '../metrics.ts';

/** Each act that is done is counted and logged. */
export class OwnBudgets {
  readonly #governor: Pick<Governor, 'changeBudget'>;
  readonly #metrics: Pick<Metrics, 'budgetActs'>;
  readonly #log: Log;

  constructor(governor: Pick<Governor, 'changeBudget'>, metrics: Pick<Metrics, 'budgetActs'>, log: Log) {
    this.#governor = governor;
    this.#metrics = metrics;
    this.#log = log;
  }

  /** See `Governor.changeBudget`. */
  act(act: BudgetAct): BudgetResult {
    const result = this.#governor.changeBudget(act);
    if (result.outcome !== 'done') return result;
    this.#metrics.budgetActs.at({ act: act.kind }).add(1);
    this.#log.warn('a budget was changed', {
      ...{ command: act.kind, name: act.by, value: result.units },
      limit: partsOfRule(act.bucket.ruleId).name,
    });
    return result;
  }
}
