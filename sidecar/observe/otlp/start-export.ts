// Sets up the export of a sidecar's spans and metrics to a collector.

import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import { Collector } from '../../../lib/runtime/otlp/collector.ts';
import { exportMetrics } from '../../../lib/runtime/otlp/metric-export.ts';
import type { OtlpSettings } from '../../../lib/runtime/otlp/otlp-settings.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import type { CallObserver } from '../../call/call-observer.ts';
import { CallSpans } from './call-spans.ts';
import { GenAiMetrics } from './gen-ai-metrics.ts';
import type { CallObservation, OtlpContext, OtlpParts } from './otlp-context.ts';
import { createTracing } from './request-trace.ts';
import { chooseSampler } from './sampler.ts';
import { SpanQueue } from './span-queue.ts';

/** The running export of one signal. `end` flushes it. */
type Exported = CallObservation & { end(): Promise<void> };

/** Starts exporting the configured signals. The lifecycle stops them. */
export function startExport(
  { otlpEndpoint, otlpSignals, traceRatio }: OtlpSettings & { readonly otlpEndpoint: URL },
  parts: OtlpParts,
  context: OtlpContext,
): CallObservation {
  const { version, workload, log } = parts;
  const { recorder } = context.records;
  const reporter = {
    'service.name': 'flyball',
    'service.version': version,
    'flyball.namespace': workload.tenant,
    'flyball.pod': workload.pod,
  };
  const collector = new Collector(otlpEndpoint, reporter, log, context.egress);
  const traces = otlpSignals === 'metrics' ? undefined : startTraces(collector, traceRatio, parts, context);
  const metrics = otlpSignals === 'traces' ? undefined : startMetrics(collector, parts, context);
  const close = (): Promise<void> => {
    recorder.flush();
    return collector.close([traces?.end(), metrics?.end()]);
  };
  context.lifecycle.onStop('otlp export', close, 2 * collector.timeoutMs);
  const observers = [recorder, traces?.observer, metrics?.observer].filter((each) => each !== undefined);
  return { observer: joinObservers(observers), tracing: traces?.tracing };
}

function startTraces(
  collector: Collector,
  ratio: number | undefined,
  { providers }: OtlpParts,
  { clock, governor, metrics }: OtlpContext,
): Exported {
  const tracing = createTracing(chooseSampler(ratio, process.env), clock);
  const send = collector.open<ReadableSpan[]>('traces', OTLPTraceExporter);
  const queue = new SpanQueue(send, (cause, spans) => metrics.spansDropped.at({ cause }).add(spans), clock);
  const observer = new CallSpans({ providers, governor, resource: collector.resource, queue });
  return { observer, tracing, end: () => queue.flush() };
}

function startMetrics(
  collector: Collector,
  { providers }: OtlpParts,
  { clock, telemetry }: OtlpContext,
): Exported {
  // Use a separate registry, because /metrics already exposes the same values under other names.
  const genAi = createTelemetry(clock);
  const observer = new GenAiMetrics(genAi, providers);
  return { observer, end: exportMetrics(collector, [telemetry, genAi], clock) };
}

function joinObservers(observers: readonly CallObserver[]): CallObserver {
  return {
    decided: (call) => {
      for (const observer of observers) observer.decided(call);
    },
    abandoned: (call) => {
      for (const observer of observers) observer.abandoned(call);
    },
    settled: (call) => {
      for (const observer of observers) observer.settled(call);
    },
  };
}
