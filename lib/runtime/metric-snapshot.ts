// The values of metrics at one moment, as exporters read them.

import type { MetricDefinition } from './metric-definition.ts';

/** One histogram series, for a fixed set of label values. */
export class HistogramSeries {
  readonly bounds: Float64Array;
  /** Non-cumulative observation counts per bucket. There is one more bucket than there are bounds. */
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = Float64Array.from(bounds);
    this.counts = new Float64Array(bounds.length + 1);
  }

  /** Records one observation, ignoring non-finite values. Upper bounds are inclusive. */
  record(value: number): void {
    if (!Number.isFinite(value)) return;
    const bounds = this.bounds;
    let bucket = 0;
    while (bucket < bounds.length && value > (bounds[bucket] ?? 0)) bucket += 1;
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
    this.sum += value;
  }
}

/** The current values of one metric. */
export type MetricSnapshot = {
  readonly definition: MetricDefinition;
  readonly points: readonly {
    readonly labels: Readonly<Record<string, string>>;
    readonly value: number | HistogramSeries;
  }[];
};
