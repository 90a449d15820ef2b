// The metrics of a relay. `make generate` writes docs/reference/metrics.md from this table.

import type { MetricsTable } from '../../lib/runtime/instruments.ts';

export const RELAY_METRICS = {
  connections: {
    name: 'flyball_relay_connections',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Open connections from the pods of the namespace',
  },
} as const satisfies MetricsTable;
