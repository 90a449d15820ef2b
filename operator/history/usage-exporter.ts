// Exports the usage counters as metrics. They are read from the store at a scrape, so every replica has the totals of
// all sidecars, including those that Prometheus never scraped, and a restart loses nothing.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { MetricLabels } from '../../lib/runtime/metric-definition.ts';
import type { MetricSnapshot } from '../../lib/runtime/metric-snapshot.ts';
import type { Telemetry } from '../../lib/runtime/telemetry.ts';
import { within } from '../../lib/runtime/wait.ts';
import { USAGE_METRICS } from '../metrics.ts';
import type { Store } from '../store/store.ts';
import { ENDS_PREFIX, OPEN_PREFIX, versionOf } from './history-layout.ts';
import { JournalReader } from './journal.ts';
import { readCounters, type UsageCounter } from './usage-counters.ts';

/** How long a scrape waits for the store before it uses the previous values. Prometheus waits for 10 s by default. */
const READ_WAIT_MS = 3_000;

/**
 * Prometheus does not count the first sample of a series as an increase, and that sample may be all that a short Job
 * spends. So a new series is 0 for this long, which covers a scrape interval of one minute.
 */
const ZERO_MS = 75_000;

type ExporterParts = { readonly store: Store; readonly clock: Clock; readonly log: Log };

export class UsageExporter {
  readonly #parts: ExporterParts;
  #latest: { readonly version: string; readonly counters: readonly UsageCounter[] } | undefined;
  #reading: Promise<void> | undefined;

  /** Defines the metrics of USAGE_METRICS. */
  constructor(telemetry: Telemetry, parts: ExporterParts) {
    this.#parts = parts;
    for (const [metric, definition] of Object.entries(USAGE_METRICS))
      telemetry.collect(definition, () => this.#pointsOf(metric, definition.labels));
  }

  /** Call before each scrape. Never rejects: if the store fails, the metrics have no series rather than stale ones. */
  async refresh(): Promise<void> {
    this.#reading ??= this.#read()
      .catch((error: unknown) => {
        this.#latest = undefined;
        this.#parts.log.debug('failed to read the usage counters', { error });
      })
      .finally(() => {
        this.#reading = undefined;
      });
    if (this.#parts.store.health.kind !== 'silent')
      await within(this.#parts.clock, READ_WAIT_MS, this.#reading);
  }

  async #read(): Promise<void> {
    const { store } = this.#parts;
    if (versionOf(await store.read(ENDS_PREFIX)) === this.#latest?.version) return;
    const open = await store.read(OPEN_PREFIX);
    const { entries } = await new JournalReader().read(open);
    this.#latest = { version: versionOf(open), counters: await readCounters(open, entries) };
  }

  #pointsOf(metric: string, labels: MetricLabels): MetricSnapshot['points'] {
    const wallMs = this.#parts.clock.wallMs();
    const counters = this.#latest?.counters.filter((counter) => counter.metric === metric) ?? [];
    return counters.map((counter) => ({
      labels: toLabels(counter, labels),
      value: wallMs < counter.sinceMs + ZERO_MS ? 0 : counter.value,
    }));
  }
}

function toLabels(
  { namespace, names, kind, sinceMs }: UsageCounter,
  labels: MetricLabels,
): Record<string, string> {
  const values = [namespace, ...names, ...(kind === '' ? [] : [kind]), String(Math.floor(sinceMs / 1_000))];
  return Object.fromEntries(Object.keys(labels).map((name, at) => [name, values[at] ?? '']));
}
