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
    `Each metric has at most ${MAX_SERIES} series. Beyond that, labels with free-form values, such as the model, get the\n` +
    `value ${code(OTHER)}. The [usage metrics](#usage-metrics) have their own limits.`,
  sidecar: renderMetrics(Object.values(METRICS)),
  control: renderMetrics(Object.values(CONTROL_METRICS)),
  usage: renderMetrics(Object.values(USAGE_METRICS)),
  limits:
    `Each usage metric has at most ${COUNTER_LIMITS.named} series with real label values, and one namespace may have ${COUNTER_LIMITS.perNamespace} of them.\n` +
    `Further usage is still counted, but its agent, upstream and model labels are ${code(OTHER)}. Beyond ${COUNTER_LIMITS.total} series, its\n` +
    `namespace label is ${code(OTHER)} too. A series with long label values counts as several series: one for\n` +
    `every ${COUNTER_LIMITS.nameBytes} bytes of those values. A series may be removed after ${COUNTER_LIMITS.idleMs / HOUR_MS} hours without usage.`,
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
