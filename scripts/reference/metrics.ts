// The tables of docs/reference/metrics.md.

import { HOUR_MS } from '../../core/common/time-units.ts';
import { MAX_SERIES, type MetricDefinition, OTHER } from '../../lib/runtime/metric-definition.ts';
import { COUNTER_LIMITS } from '../../operator/history/usage-counters.ts';
import { OPERATOR_METRICS } from '../../operator/kube/metrics.ts';
import { CONTROL_METRICS, USAGE_METRICS } from '../../operator/metrics.ts';
import { METRICS } from '../../sidecar/call/metrics.ts';
import { RELAY_METRICS } from '../../sidecar/relay/relay-metrics.ts';
import { code, type Sections, table } from './markdown.ts';

export const METRIC_SECTIONS: Sections = {
  series:
    `Each metric has at most ${MAX_SERIES} series. Beyond that, labels with free-form values, such as the model, get the\n` +
    `value ${code(OTHER)}. The [usage metrics](#usage-metrics) have their own limits.`,
  sidecar: renderMetrics(Object.values(METRICS)),
  control: renderMetrics(Object.values(CONTROL_METRICS)),
  usage: renderMetrics(Object.values(USAGE_METRICS)),
  limits:
    `Each usage metric has at most ${COUNTER_LIMITS.named} series that name an agent, upstream and model. At most\n` +
    `${COUNTER_LIMITS.perNamespace} of them can belong to one namespace. Beyond either limit, new series are merged\n` +
    `into one whose agent, upstream and model are ${code(OTHER)}. Once the metric has ${COUNTER_LIMITS.total} series\n` +
    `in all, the namespace of new series also becomes ${code(OTHER)}.\n\n` +
    `Long names use up these limits faster: every ${COUNTER_LIMITS.nameBytes} bytes of label values\n` +
    `count as one series. A series may be removed after ${COUNTER_LIMITS.idleMs / HOUR_MS} hours without usage.`,
  relay: renderMetrics(Object.values(RELAY_METRICS)),
  operator: renderMetrics(Object.values(OPERATOR_METRICS)),
};

function renderMetrics(definitions: readonly MetricDefinition[]): string {
  return table(['metric', 'type', 'labels', 'description'], definitions.map(cellsOf));
}

function cellsOf(definition: MetricDefinition): string[] {
  const labels = Object.entries(definition.labels).map(([name, values]) =>
    values === 'open' ? code(name) : `${code(name)} (${values.join(', ')})`,
  );
  const buckets = definition.type === 'histogram' ? `. Buckets: ${definition.buckets.join(', ')}` : '';
  return [code(definition.name), definition.type, labels.join('; ') || '-', definition.doc + buckets];
}
