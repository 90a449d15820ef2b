// The port through which the page reads state and acts. It is the same for one process and for a control plane.

import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { ActionHistory, PageState } from '../../core/page/page-source.ts';
import type { Admin } from '../../lib/admin/admin.ts';

/** Checks no rights; the page does that. Each method rejects with a Problem if its store is unavailable. */
export interface PageSource extends Pick<Admin, 'stop' | 'answer' | 'findBudgets' | 'changeBudget'> {
  readonly history: HistoryReader;
  state(): Promise<PageState>;
  acts(): Promise<ActionHistory>;
}
