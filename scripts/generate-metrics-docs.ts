// Writes docs/metrics.md, docs/control-metrics.md and docs/operator-metrics.md from the tables of metrics.

import { writeFileSync } from 'node:fs';
import { OPERATOR_METRICS } from '../operator/kube/metrics.ts';
import { CONTROL_METRICS } from '../operator/metrics.ts';
import { renderMetricsReference } from '../runtime/metrics-reference.ts';
import { METRICS } from '../sidecar/call/metrics.ts';

writeFileSync(
  new URL('../docs/metrics.md', import.meta.url),
  renderMetricsReference('Metrics of the sidecar', 'sidecar/call/metrics.ts', Object.values(METRICS)),
);
writeFileSync(
  new URL('../docs/control-metrics.md', import.meta.url),
  renderMetricsReference(
    'Metrics of the control plane',
    'operator/metrics.ts',
    Object.values(CONTROL_METRICS),
  ),
);
writeFileSync(
  new URL('../docs/operator-metrics.md', import.meta.url),
  renderMetricsReference(
    'Additional metrics of the operator',
    'operator/kube/metrics.ts',
    Object.values(OPERATOR_METRICS),
  ),
);
