// The metrics of notices and budgets: rows of the tables of sidecars and of replicas.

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
