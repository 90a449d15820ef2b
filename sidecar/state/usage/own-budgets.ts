// Applies top-ups and resets in a sidecar that stores budgets locally. The budgets may be shared with the user's other
// runs.

import type { BudgetAction, BudgetResult } from '../../../core/budgets/budget-action.ts';
import { type BudgetSearch, type FoundBudgets, findBudgets } from '../../../core/budgets/budget-search.ts';
import type { HistoryRecord } from '../../../core/budgets/write-off.ts';
import { attempt } from '../../../core/common/attempt.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { Governor } from '../../call/governor.ts';
import type { OnEvent } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import { appendBudgetHistory, readBudgetHistory } from './budget-history.ts';
import { listCandidates } from './usage-list.ts';

export type OwnBudgetsOptions = {
  readonly governor: Pick<Governor, 'changeBudget' | 'views'>;
  readonly metrics: Pick<Metrics, 'budgetActs'>;
  readonly log: Log;
  /** The folder in which budgets and their history are saved, if there is one. */
  readonly folder: string | undefined;
  readonly onEvent: OnEvent;
};

/** Applies budget actions. Each successful action is counted, reported and recorded. */
export class OwnBudgets {
  readonly #options: OwnBudgetsOptions;

  constructor(options: OwnBudgetsOptions) {
    this.#options = options;
  }

  /** Applies a top-up, a reset or an undo. See `Governor.changeBudget`. */
  act(action: BudgetAction): BudgetResult {
    const { governor, metrics, log, folder } = this.#options;
    const result = governor.changeBudget(action);
    if (result.outcome !== 'done') return result;
    metrics.budgetActs.at({ act: action.kind }).add(1);
    this.#options.onEvent({ kind: 'budget-changed', act: action, done: result });
    try {
      if (folder !== undefined) appendBudgetHistory(folder, [{ act: action, result }]);
    } catch (error) {
      log.warn('failed to write budget history', { error });
    }
    return result;
  }

  /**
   * Returns every recorded change to the budgets.
   * @throws Error from the file system if the history cannot be read.
   */
  history(): readonly HistoryRecord[] {
    const { folder } = this.#options;
    return folder === undefined ? [] : readBudgetHistory(folder);
  }

  /** Finds budgets. The returned `folder` is where they are saved, or '' if they are not. */
  find(search: BudgetSearch): FoundBudgets & { readonly folder: string } {
    const { governor, folder } = this.#options;
    const rules = governor.views.rules.filter(({ shape, shared }) => shape.calendar !== undefined && !shared);
    // Other runs may have keys that this one has never seen.
    const known = (id: string) => [
      ...governor.views.bucketNamesOf(id),
      ...(folder === undefined ? [] : (attempt(() => listCandidates(folder, id, search)) ?? [])),
    ];
    const ids = rules.map(({ id }) => id);
    return { ...findBudgets(ids, known, search), folder: folder ?? '' };
  }
}
