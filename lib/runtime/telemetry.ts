// Metrics that cost nanoseconds to record. Counters and buckets are plain numbers, which OpenTelemetry sees only at a
// scrape or an export (otlp/). The SDK is loaded at the first scrape (prometheus-exposition.ts), so a process that is
// never scraped does not pay for it.

import type { Clock } from './clock.ts';
import {
  type CounterDefinition,
  type GaugeDefinition,
  type HistogramDefinition,
  type LabelValues,
  MAX_SERIES,
  type MetricDefinition,
  type MetricLabels,
  OTHER,
} from './metric-definition.ts';
import { HistogramSeries, type MetricSnapshot } from './metric-snapshot.ts';
import { toPrintable } from './printable.ts';

/** One counter series, for a fixed set of label values. */
export class CounterSeries {
  value = 0;

  /** Adds a finite amount above zero; anything else is ignored, because it would permanently corrupt the sum. */
  add(amount: number): void {
    if (amount > 0 && amount < Number.POSITIVE_INFINITY) this.value += amount;
  }
}

/** A counter with labels. `at` returns the same series for the same label values, so hot paths can cache it. */
export interface Counter<L extends MetricLabels> {
  at(values: LabelValues<L>): CounterSeries;
}

export interface Histogram<L extends MetricLabels> {
  at(values: LabelValues<L>): HistogramSeries;
}

/**
 * Reports one gauge value. If the same labels are set twice, the last value wins. Once the series limit is reached, the
 * values of further series are summed in the OTHER series.
 */
export type SetGauge<L extends MetricLabels> = (values: LabelValues<L>, value: number) => void;

export interface Gauge<L extends MetricLabels> {
  /**
   * Registers the gauge's reader, which is called at each scrape and must not throw.
   *
   * @throws If a reader is already registered.
   */
  observe(read: (set: SetGauge<L>) => void): void;
}

export interface Telemetry {
  /**
   * Defines a counter. A metric without labels is exported from the start, with the value 0.
   *
   * @throws If the name is already defined.
   */
  counter<L extends MetricLabels>(definition: CounterDefinition<L>): Counter<L>;
  gauge<L extends MetricLabels>(definition: GaugeDefinition<L>): Gauge<L>;
  histogram<L extends MetricLabels>(definition: HistogramDefinition<L>): Histogram<L>;
  /** Defines a metric whose series are kept and bounded elsewhere. `read` is called at each scrape. */
  collect(definition: MetricDefinition, read: () => MetricSnapshot['points']): void;
  /**
   * Renders all metrics in the Prometheus text format 0.0.4. Scrapes that overlap share one result. Yields to other
   * work between metrics, so that a full table does not block calls.
   *
   * @throws Only if the SDK cannot be loaded.
   */
  scrape(): Promise<string>;
  /** The current metrics, except the one named `without`. Histograms are not copied, so read them immediately. */
  snapshot(without?: string): MetricSnapshot[];
}

type Source = { readonly definition: MetricDefinition; read(): MetricSnapshot['points'] };

/** Creates a metrics registry. `maxSeries` limits the number of series per metric. */
export function createTelemetry(clock: Clock, maxSeries: number = MAX_SERIES): Telemetry {
  const sources = new Map<string, Source>();
  const register = (definition: MetricDefinition, read: Source['read']): void => {
    if (sources.has(definition.name)) throw new Error(`metric ${definition.name} is defined twice`);
    sources.set(definition.name, { definition, read });
  };
  const snapshot = (without?: string): MetricSnapshot[] =>
    [...sources.values()]
      .filter(({ definition }) => definition.name !== without)
      .map(({ definition, read }) => ({ definition, points: read() }));

  let exposition: Promise<() => Promise<string>> | undefined;
  let running: Promise<string> | undefined;
  const load = async (): Promise<() => Promise<string>> => {
    const { createExposition } = await import('./prometheus-exposition.ts');
    return createExposition(snapshot, clock);
  };
  return {
    counter: (definition) => {
      const table = new SeriesTable(definition.labels, maxSeries, () => new CounterSeries());
      register(definition, () =>
        table.entries().map(({ labels, series }) => ({ labels, value: series.value })),
      );
      startAtZero(definition, table);
      return table;
    },
    gauge: (definition) => createGauge(definition, maxSeries, register),
    histogram: (definition) => {
      const table = new SeriesTable(
        definition.labels,
        maxSeries,
        () => new HistogramSeries(definition.buckets),
      );
      register(definition, () => table.entries().map(({ labels, series }) => ({ labels, value: series })));
      startAtZero(definition, table);
      return table;
    },
    collect: register,
    snapshot,
    async scrape() {
      exposition ??= load().catch((error: unknown) => {
        exposition = undefined;
        throw error;
      });
      const expose = await exposition;
      running ??= expose().finally(() => {
        running = undefined;
      });
      return running;
    },
  };
}

function startAtZero<L extends MetricLabels>(
  definition: MetricDefinition,
  table: SeriesTable<L, unknown>,
): void {
  // A metric without labels has a single series, keyed by the empty record regardless of L.
  if (Object.keys(definition.labels).length === 0) table.at({} as LabelValues<L>);
}

function createGauge<L extends MetricLabels>(
  definition: GaugeDefinition<L>,
  maxSeries: number,
  register: (definition: MetricDefinition, read: Source['read']) => void,
): Gauge<L> {
  let readGauge: ((set: SetGauge<L>) => void) | undefined;
  register(definition, () => {
    // A fresh table per scrape, so that the series of a removed limit disappears.
    const table = new SeriesTable(definition.labels, maxSeries, (isShared) => ({ isShared, value: 0 }));
    readGauge?.((values, value) => {
      const series = table.at(values);
      series.value = series.isShared ? series.value + value : value;
    });
    return table.entries().map(({ labels, series }) => ({ labels, value: series.value }));
  });
  return {
    observe(read) {
      if (readGauge !== undefined) throw new Error(`gauge ${definition.name} already has a reader`);
      readGauge = read;
    },
  };
}

type Node<S> = {
  children: Map<string, Node<S>> | undefined;
  series: S | undefined;
};

const MAX_LABEL_VALUE = 128;

// A bounded table of one metric's series, keyed by label values. Looking up a known series walks one map per label and
// allocates nothing, so the hot path may do it for every call.

/**
 * Maps label values to series of type S. The first `maxSeries` combinations each get a separate series. Later
 * combinations share an overflow series, in which open labels are set to OTHER and closed labels keep their value.
 */
export class SeriesTable<L extends MetricLabels, S> {
  readonly #names: readonly (keyof L & string)[];
  readonly #labels: L;
  readonly #createSeries: (shared: boolean) => S;
  readonly #maxSeries: number;
  readonly #root: Node<S> = { children: undefined, series: undefined };
  readonly #entries: { readonly labels: Readonly<Record<string, string>>; readonly series: S }[] = [];

  /** `createSeries` is called with true when it creates an overflow series. */
  constructor(labels: L, maxSeries: number, createSeries: (shared: boolean) => S) {
    this.#names = Object.keys(labels);
    this.#labels = labels;
    this.#maxSeries = maxSeries;
    this.#createSeries = createSeries;
  }

  /**
   * Returns the series for these label values. The same values always yield the same object, so callers may cache it.
   */
  at(values: LabelValues<L>): S {
    let node: Node<S> | undefined = this.#root;
    for (const name of this.#names) {
      node = node.children?.get(values[name]);
      if (node === undefined) return this.#add(values);
    }
    return node.series ?? this.#add(values);
  }

  /** Returns every series with its labels, in creation order. */
  entries(): readonly { readonly labels: Readonly<Record<string, string>>; readonly series: S }[] {
    return this.#entries;
  }

  #add(values: LabelValues<L>): S {
    const clean = this.#names.map((name) => toPrintable(values[name], MAX_LABEL_VALUE));
    const known = this.#leaf(clean, false)?.series;
    if (known !== undefined) return known;
    if (this.#entries.length < this.#maxSeries) return this.#create(clean, false);
    const shared = clean.map((value, index) =>
      this.#labels[this.#names[index] ?? ''] === 'open' ? OTHER : value,
    );
    return this.#leaf(shared, false)?.series ?? this.#create(shared, true);
  }

  #create(values: readonly string[], isShared: boolean): S {
    const series = this.#createSeries(isShared);
    const leaf = this.#leaf(values, true);
    if (leaf === undefined) throw new Error('failed to create the leaf node of a metric series');
    leaf.series = series;
    const labels = Object.fromEntries(this.#names.map((name, index) => [name, values[index] ?? '']));
    this.#entries.push({ labels, series });
    return series;
  }

  #leaf(values: readonly string[], make: boolean): Node<S> | undefined {
    let node: Node<S> = this.#root;
    for (const value of values) {
      let next = node.children?.get(value);
      if (next === undefined) {
        if (!make) return undefined;
        next = { children: undefined, series: undefined };
        node.children ??= new Map();
        node.children.set(value, next);
      }
      node = next;
    }
    return node;
  }
}
