// The tables of docs/reference/metrics.md.

import { MAX_SERIES, type MetricDefinition, OTHER } from '../../lib/runtime/metric-definition.ts';
import { OPERATOR_METRICS } from '../../operator/kube/metrics.ts';
import { CONTROL_METRICS } from '../../operator/metrics.ts';
import { METRICS } from '../../sidecar/call/metrics.ts';
import { code, type Sections, table } from './markdown.ts';

export const METRIC_SECTIONS: Sections = {
  series:
    `Each metric has at most ${MAX_SERIES} series. In further series, every label without a fixed list gets the\n` +
    `value ${code(OTHER)}.`,
  sidecar: renderMetrics(Object.values(METRICS)),
  control: renderMetrics(Object.values(CONTROL_METRICS)),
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
