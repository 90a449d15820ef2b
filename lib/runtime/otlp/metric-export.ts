// Exports the metrics of a process to its collector periodically. They are cumulative, so a failed export loses
// nothing.

import { OTLPMetricExporter } from '@opentelemetry/exporter-metrics-otlp-proto';
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics';
import type { Clock } from '../clock.ts';
import { PROCESS_METRICS } from '../instruments.ts';
import { toHrTime, toMetricData } from '../metric-data.ts';
import type { MetricSnapshot } from '../metric-snapshot.ts';
import type { Telemetry } from '../telemetry.ts';
import { type Collector, readMs } from './collector.ts';

const USUAL_INTERVAL_MS = 60_000;
const MAX_INTERVAL_MS = 24 * 60 * 60_000;

/**
 * This gauge is not exported, because reading it resets it. A scrape would then miss everything before the last export.
 */
const ONLY_SCRAPED = PROCESS_METRICS.eventLoopDelay.name;

/** Units as OpenTelemetry writes them (UCUM). */
const UNITS: Readonly<Record<string, string>> = { seconds: 's', bytes: 'By' };

/** Exports the metrics every OTEL_METRIC_EXPORT_INTERVAL. Returns a function that stops after one last export. */
export function exportMetrics(
  collector: Collector,
  sources: readonly Telemetry[],
  clock: Clock,
): () => Promise<void> {
  const send = collector.open<ResourceMetrics>('metrics', OTLPMetricExporter);
  const startTime = toHrTime(clock.wallMs());
  const exportAll = async (): Promise<void> => {
    const now = toHrTime(clock.wallMs());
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

/** Converts the unit and drops empty labels, which Prometheus also treats as absent. */
function forOtlp({ definition, points }: MetricSnapshot): MetricSnapshot {
  return {
    definition: { ...definition, unit: UNITS[definition.unit] ?? definition.unit },
    points: points.map(({ labels, value }) => ({
      labels: Object.fromEntries(Object.entries(labels).filter(([, text]) => text !== '')),
      value,
    })),
  };
}
