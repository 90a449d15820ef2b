// The interface through which the web UI reads state and performs actions, for both a standalone process and a control
// plane.

import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { ActionHistory, PageState } from '../../core/page/page-source.ts';
import type { Admin } from '../../lib/admin/admin.ts';

/** The operations that the web UI's actions need. */
export type PageActions = Pick<Admin, 'stop' | 'answer' | 'findBudgets' | 'changeBudget'>;

/**
 * The backend of the web UI. It does not check permissions; the web UI server does.
 *
 * @throws Problem from any method if its store is unavailable.
 * @example
 * const [state, actions] = await Promise.all([source.state(), source.actions()]);
 */
export interface PageSource extends PageActions, Pick<Admin, 'approvals' | 'approvalCall'> {
  readonly history: HistoryReader;
  state(): Promise<PageState>;
  actions(): Promise<ActionHistory>;
}
