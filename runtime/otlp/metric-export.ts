// The metrics of a process to its collector, at intervals. They are cumulative: an export that fails loses nothing.

import { OTLPMetricExporter } from '@opentelemetry/exporter-metrics-otlp-proto';
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics';
import type { Clock } from '../clock.ts';
import { PROCESS_METRICS } from '../instruments.ts';
import { toMetricData, toMoment } from '../metric-data.ts';
import type { MetricSnapshot } from '../metric-snapshot.ts';
import type { Telemetry } from '../telemetry.ts';
import { type Collector, readMs } from './collector.ts';

const USUAL_INTERVAL_MS = 60_000;
const MAX_INTERVAL_MS = 24 * 60 * 60_000;

/** Reading it resets it: a scrape would miss what came before an export. */
const ONLY_SCRAPED = PROCESS_METRICS.eventLoopDelay.name;

/** As OpenTelemetry writes them (UCUM). */
const UNITS: Readonly<Record<string, string>> = { seconds: 's', bytes: 'By' };

/** Exports them every OTEL_METRIC_EXPORT_INTERVAL. Returns what ends that with one last export. */
export function exportMetrics(
  collector: Collector,
  sources: readonly Telemetry[],
  clock: Clock,
): () => Promise<void> {
  const send = collector.open<ResourceMetrics>('metrics', OTLPMetricExporter);
  const startTime = toMoment(clock.wallMs());
  const exportAll = async (): Promise<void> => {
    const now = toMoment(clock.wallMs());
    const metrics = sources
      .flatMap((source) => source.snapshot(ONLY_SCRAPED))
      .filter(({ points }) => points.length > 0)
      .map((metric) => toMetricData(forOtlp(metric), startTime, now));
    await send({ resource: collector.resource, scopeMetrics: [{ scope: { name: 'flyball' }, metrics }] });
  };
  let isExporting = false;
  const exportIfIdle = async (): Promise<void> => {
    if (isExporting) return;
    isExporting = true;
    await Promise.allSettled([exportAll()]);
    isExporting = false;
  };
  const intervalMs = readMs('OTEL_METRIC_EXPORT_INTERVAL', USUAL_INTERVAL_MS, MAX_INTERVAL_MS);
  const timer = setInterval(exportIfIdle, intervalMs).unref();
  return () => {
    clearInterval(timer);
    return exportAll();
  };
}

/** An empty label is an attribute that is absent, as it is to Prometheus. */
function forOtlp({ definition, points }: MetricSnapshot): MetricSnapshot {
  return {
    definition: { ...definition, unit: UNITS[definition.unit] ?? definition.unit },
    points: points.map(({ labels, value }) => ({
      labels: Object.fromEntries(Object.entries(labels).filter(([, text]) => text !== '')),
      value,
    })),
  };
}
