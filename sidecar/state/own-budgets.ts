// Applies top-ups and resets in a sidecar that stores budgets locally. The budgets may be shared with the user's other
// runs.

import type { BudgetAction, BudgetResult } from '../../core/budgets/budget-action.ts';
import { type BudgetSearch, type FoundBudgets, findBudgets } from '../../core/budgets/budget-search.ts';
import type { HistoryRecord } from '../../core/budgets/write-off.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { Governor } from '../call/governor.ts';
import type { OnEvent } from '../call/host-program.ts';
import type { Metrics } from '../call/metrics.ts';
import { appendBudgetHistory, readBudgetHistory } from './budget-history.ts';
import type { PersistentUsage } from './persistent-usage.ts';

export type OwnBudgetsOptions = {
  readonly governor: Pick<Governor, 'changeBudget' | 'views'>;
  readonly savedUsage: Pick<PersistentUsage, 'folder' | 'spending'>;
  readonly metrics: Pick<Metrics, 'budgetActs'>;
  readonly log: Log;
  /** The user's state folder, which holds the history. If undefined, no history is written. */
  readonly recordFolder?: string | undefined;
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
    const { governor, metrics, log, recordFolder } = this.#options;
    const result = governor.changeBudget(action);
    if (result.outcome !== 'done') return result;
    metrics.budgetActs.at({ act: action.kind }).add(1);
    this.#options.onEvent({ kind: 'budget-changed', act: action, done: result });
    try {
      if (recordFolder !== undefined) appendBudgetHistory(recordFolder, [{ act: action, result }]);
    } catch (error) {
      log.warn('failed to write budget history', { error });
    }
    return result;
  }

  /**
   * Returns every recorded change to this user's budgets.
   * @throws Error from the file system if the history cannot be read.
   */
  history(): readonly HistoryRecord[] {
    const { recordFolder } = this.#options;
    return recordFolder === undefined ? [] : readBudgetHistory(recordFolder);
  }

  /** Finds budgets. The returned `folder` is where they are saved, or '' if they are not. */
  find(search: BudgetSearch): FoundBudgets & { readonly folder: string } {
    const { governor, savedUsage } = this.#options;
    const rules = governor.views.rules.filter(({ shape, shared }) => shape.calendar !== undefined && !shared);
    // Other runs may have keys that this one has never seen.
    const known = (id: string) => [
      ...governor.views.bucketNamesOf(id),
      ...(savedUsage.spending?.load() ?? []),
    ];
    const ids = rules.map(({ id }) => id);
    return { ...findBudgets(ids, known, search), folder: savedUsage.folder ?? '' };
  }
}
