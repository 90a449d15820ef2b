// Exports the operator's metrics to the OpenTelemetry collector of its sidecars. The exporter is loaded only if there
// is one.

import type { Clock } from '../../runtime/clock.ts';
import type { Lifecycle } from '../../runtime/lifecycle.ts';
import type { Log } from '../../runtime/log.ts';
import type { OtlpSettings } from '../../runtime/otlp/otlp-settings.ts';
import type { Telemetry } from '../../runtime/telemetry.ts';

/** Exports them until the lifecycle stops. */
export async function exportOwnMetrics(
  { injection, settings }: { readonly injection: OtlpSettings; readonly settings: { readonly name: string } },
  telemetry: Telemetry,
  { clock, log, lifecycle }: { readonly clock: Clock; readonly log: Log; readonly lifecycle: Lifecycle },
): Promise<void> {
  if (injection.otlpEndpoint === undefined || injection.otlpSignals === 'traces') return;
  const { Collector } = await import('../../runtime/otlp/collector.ts');
  const { exportMetrics } = await import('../../runtime/otlp/metric-export.ts');
  const reporter = { 'service.name': 'flyball-operator', 'flyball.pod': settings.name };
  const collector = new Collector(injection.otlpEndpoint, reporter, log);
  const end = exportMetrics(collector, [telemetry], clock);
  lifecycle.onStop('otlp export', () => collector.close([end()]), 2 * collector.timeoutMs);
}
