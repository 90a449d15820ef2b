// Renders metrics in the Prometheus text format via OpenTelemetry. This file is loaded only by a scrape. All metrics
// come from one MetricProducer. Observable instruments would give the same results, but would make the SDK keep a
// second copy of every series.

import { setImmediate } from 'node:timers/promises';
import { PrometheusSerializer } from '@opentelemetry/exporter-prometheus';
import { type CollectionResult, MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import type { Clock } from './clock.ts';
import { toHrTime, toMetricData } from './metric-data.ts';
import type { MetricSnapshot } from './metric-snapshot.ts';

const SCOPE = { name: 'flyball' };

/** A producer must name a resource, but the reader ignores it and uses the provider's. */
const IGNORED_RESOURCE: Resource = {
  attributes: {},
  merge: () => IGNORED_RESOURCE,
  getRawAttributes: () => [],
};

type Resource = CollectionResult['resourceMetrics']['resource'];

class ScrapeReader extends MetricReader {
  protected override onShutdown(): Promise<void> {
    return Promise.resolve();
  }

  protected override onForceFlush(): Promise<void> {
    return Promise.resolve();
  }
}

/** A function that reads every metric once and renders it. */
export function createExposition(
  snapshot: () => readonly MetricSnapshot[],
  clock: Clock,
): () => Promise<string> {
  const startedAt = toHrTime(clock.wallMs());
  const collect = (): CollectionResult => {
    const now = toHrTime(clock.wallMs());
    const metrics = snapshot().map((metric) => toMetricData(metric, startedAt, now));
    return {
      resourceMetrics: { resource: IGNORED_RESOURCE, scopeMetrics: [{ scope: SCOPE, metrics }] },
      errors: [],
    };
  };
  const reader = new ScrapeReader({ metricProducers: [{ collect: async () => collect() }] });
  // Binds the reader to the resource of this process; the reader keeps the provider alive.
  new MeterProvider({ readers: [reader] });
  const serializer = new PrometheusSerializer(undefined, false, undefined, true, true);
  return async () => {
    const { resourceMetrics } = await reader.collect();
    let text = '';
    for (const metric of resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics)) {
      if (metric.dataPoints.length === 0) continue;
      text += serializer.serialize({
        resource: resourceMetrics.resource,
        scopeMetrics: [{ scope: SCOPE, metrics: [metric] }],
      });
      await setImmediate();
    }
    return text;
  };
}
