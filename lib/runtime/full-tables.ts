// The metric behind the alert FlyballTableFull. Both sidecars and replicas export it.

import type { Instruments, MetricsTable } from './instruments.ts';

/** The bounded tables that only a person can make room in. docs/reference/bounds.md has the way out of each. */
const TABLES = [
  'keys',
  'objects',
  'caps',
  'tokens',
  'revocations',
  'agents',
  'stops',
  'jobs',
  'tasks',
  'approvals',
] as const;

export type TableName = (typeof TABLES)[number];

export const TABLE_METRICS = {
  tableFull: {
    name: 'flyball_table_full_total',
    type: 'counter',
    unit: '',
    labels: { table: TABLES },
    doc: "Times that a [bounded table](bounds.md), or a user's share of it, had no room for a new entry",
  },
} as const satisfies MetricsTable;

export type TableMetrics = Instruments<typeof TABLE_METRICS>;

/** Raises the alert. Call it whenever the table has no room for a new entry. */
export function reportFull({ tableFull }: TableMetrics, table: TableName): void {
  tableFull.at({ table }).add(1);
}
