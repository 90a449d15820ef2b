// The tables of docs/reference/metrics.md.

import { HOUR_MS } from '../../core/history/hour-sum.ts';
import { MAX_SERIES, type MetricDefinition, OTHER } from '../../lib/runtime/metric-definition.ts';
import { COUNTER_LIMITS } from '../../operator/history/usage-counters.ts';
import { OPERATOR_METRICS } from '../../operator/kube/metrics.ts';
import { CONTROL_METRICS, USAGE_METRICS } from '../../operator/metrics.ts';
import { METRICS } from '../../sidecar/call/metrics.ts';
import { code, type Sections, table } from './markdown.ts';

export const METRIC_SECTIONS: Sections = {
  series:
    `Each metric has at most ${MAX_SERIES} series. In further series, every label without a fixed list gets the\n` +
    `value ${code(OTHER)}. The [usage metrics](#usage-metrics) have their own limits.`,
  sidecar: renderMetrics(Object.values(METRICS)),
  control: renderMetrics(Object.values(CONTROL_METRICS)),
  usage: renderMetrics(Object.values(USAGE_METRICS)),
  limits:
    `Each usage metric has at most ${COUNTER_LIMITS.named} series with names, and ${COUNTER_LIMITS.perNamespace} for one namespace. Further usage is counted with\n` +
    `the agent, upstream and model ${code(OTHER)}, and beyond ${COUNTER_LIMITS.total} series also with that namespace. A series counts once for\n` +
    `every ${COUNTER_LIMITS.nameBytes} bytes of its names. It may be removed after ${COUNTER_LIMITS.idleMs / HOUR_MS} hours without usage.`,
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
