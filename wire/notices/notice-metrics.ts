// The metrics of notices and budgets: rows of the tables of sidecars and of replicas.

import type { LimitsSource } from '../../core/limit-view.ts';
import { type BudgetUse, readBudgetUse } from '../../core/notice/budget-use.ts';
import { inSteps } from '../../runtime/in-steps.ts';
import type { Instruments, MetricsTable } from '../../runtime/instruments.ts';

export const NOTICE_METRICS = {
  budgetUse: {
    name: 'flyball_budget_used_ratio',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', limit: 'open' },
    doc: 'Used share of the fullest key of each enforced budget that this process keeps; at least 1 where one is used up',
  },
  notices: {
    name: 'flyball_notices_total',
    type: 'counter',
    unit: '',
    labels: { receiver: ['slack', 'alertmanager'], outcome: ['delivered', 'failed', 'dropped'] },
    doc: 'Attempts to send notices; `dropped`: a notice was given up, because its receiver rejected it or too many were waiting',
  },
} as const satisfies MetricsTable;

export type NoticeMetrics = Instruments<typeof NOTICE_METRICS>;

/** Each scrape begins a reading. Where that takes more than one step, the scrape gets the reading before. */
export function observeBudgetUse(
  { budgetUse }: Pick<NoticeMetrics, 'budgetUse'>,
  source: LimitsSource,
): void {
  let uses: readonly BudgetUse[] = [];
  let isReading = false;
  function* renew(): Generator<undefined, void> {
    isReading = true;
    try {
      uses = yield* readBudgetUse(source);
    } finally {
      isReading = false;
    }
  }
  budgetUse.observe((set) => {
    // No series rather than one that stands still.
    if (!isReading)
      inSteps(renew()).catch(() => {
        uses = [];
      });
    for (const { share, ...labels } of uses) set(labels, share);
  });
}
