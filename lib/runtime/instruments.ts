// Defines the metrics of a process in one table, and creates an instrument for each row.

import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { MetricDefinition } from './metric-definition.ts';
import type { Counter, Gauge, Histogram, Telemetry } from './telemetry.ts';

/** Metric definitions, keyed by their name in code. Declare a table with `as const satisfies MetricsTable`. */
export type MetricsTable = Readonly<Record<string, MetricDefinition>>;

type InstrumentOf<D extends MetricDefinition> = D['type'] extends 'counter'
  ? Counter<D['labels']>
  : D['type'] extends 'gauge'
    ? Gauge<D['labels']>
    : Histogram<D['labels']>;

/** One instrument for each row of a metrics table, keyed by the row's name. */
export type Instruments<Table extends MetricsTable> = {
  readonly [Name in keyof Table]: InstrumentOf<Table[Name]>;
};

/** The event loop delay since the previous reading, in milliseconds. It excludes the sampling interval. */
type EventLoopDelay = { readonly p50Ms: number; readonly p99Ms: number; readonly maxMs: number };

const RESOLUTION_MS = 20;
const NANOS_PER_MS = 1_000_000;

/** Defines every metric of a table. Call it once per Telemetry. */
export function createInstruments<Table extends MetricsTable>(
  table: Table,
  telemetry: Telemetry,
): Instruments<Table> {
  const instruments = Object.entries(table).map(([name, definition]) => [
    name,
    create(telemetry, definition),
  ]);
  // The cast is safe because each instrument was created with the constructor for its row's type. The type of
  // Object.fromEntries cannot express that.
  return Object.fromEntries(instruments) as Instruments<Table>;
}

function create(telemetry: Telemetry, definition: MetricDefinition): unknown {
  switch (definition.type) {
    case 'counter':
      return telemetry.counter(definition);
    case 'gauge':
      return telemetry.gauge(definition);
    case 'histogram':
      return telemetry.histogram(definition);
  }
}

/** Process-level metrics, included in every table. */
export const PROCESS_METRICS = {
  residentMemory: {
    name: 'flyball_process_resident_memory_bytes',
    type: 'gauge',
    unit: 'bytes',
    labels: {},
    doc: 'Resident memory of this process',
  },
  eventLoopDelay: {
    name: 'flyball_event_loop_delay_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: { statistic: ['p50', 'p99', 'max'] },
    doc: 'Event loop delay since the previous scrape; zero on the first scrape',
  },
} as const satisfies MetricsTable;

/** Registers the readers for the process-level gauges. */
export function observeProcess(
  instruments: Instruments<typeof PROCESS_METRICS>,
  readEventLoopDelay = createEventLoopDelay(),
): void {
  instruments.residentMemory.observe((set) => set({}, process.memoryUsage.rss()));
  instruments.eventLoopDelay.observe((set) => {
    const delay = readEventLoopDelay();
    set({ statistic: 'p50' }, delay.p50Ms / 1_000);
    set({ statistic: 'p99' }, delay.p99Ms / 1_000);
    set({ statistic: 'max' }, delay.maxMs / 1_000);
  });
}

// Measures event loop delay. Sampling starts at the first reading, so a process that is never scraped runs no timer.

/** Returns a function that reports the event loop delay since its previous call. The first call reports zeros. */
export function createEventLoopDelay(): () => EventLoopDelay {
  let histogram: ReturnType<typeof monitorEventLoopDelay> | undefined;
  const beyondResolution = (nanos: number): number => Math.max(0, nanos / NANOS_PER_MS - RESOLUTION_MS);
  return () => {
    if (histogram === undefined) {
      histogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
      histogram.enable();
      return { p50Ms: 0, p99Ms: 0, maxMs: 0 };
    }
    const delay = {
      p50Ms: beyondResolution(histogram.percentile(50)),
      p99Ms: beyondResolution(histogram.percentile(99)),
      maxMs: beyondResolution(histogram.max),
    };
    histogram.reset();
    return delay;
  };
}
