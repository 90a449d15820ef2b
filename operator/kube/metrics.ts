// The metrics that an operator has in addition to those of a replica. `make generate` writes docs/reference/metrics.md
// from this table. The webhook metrics use the names that common operator dashboards expect.

import type { Instruments, MetricsTable } from '../../lib/runtime/instruments.ts';

export const OPERATOR_METRICS = {
  webhookRequests: {
    name: 'controller_runtime_webhook_requests_total',
    type: 'counter',
    unit: '',
    labels: { webhook: ['/pods', '/policies', '/uninstall', '/admin'], code: 'open' },
    doc: 'Admission webhook requests, by the HTTP status of the response',
  },
  webhookLatency: {
    name: 'controller_runtime_webhook_latency_seconds',
    type: 'histogram',
    unit: 'seconds',
    labels: { webhook: ['/pods', '/policies', '/uninstall', '/admin'] },
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    doc: 'Duration of admission webhook requests',
  },
  injections: {
    name: 'flyball_operator_injections_total',
    type: 'counter',
    unit: '',
    labels: { outcome: ['injected', 'skipped', 'refused'] },
    doc: 'New pods that the injection webhook handled, except those that already had a sidecar; `skipped`: no sidecar was injected; `refused`: the pod was rejected',
  },
  policies: {
    name: 'flyball_operator_policies',
    type: 'gauge',
    unit: '',
    labels: { enforced: ['True', 'False', 'Unknown'] },
    doc: 'Policies in the cluster by their `Enforced` condition, as stored in the API server; each replica reports all policies',
  },
  unreadyPolicies: {
    name: 'flyball_operator_unready_policies',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', reason: 'open' },
    doc:
      '1 for each policy that is not enforced because its `Ready` condition is false. Shadow mode does not make a ' +
      'policy unready',
  },
} as const satisfies MetricsTable;

/** An instrument for each row of the table. */
export type OperatorMetrics = Instruments<typeof OPERATOR_METRICS>;
