// The definition of a metric as data. Instruments and the reference page are made from a table of these.

/**
 * The labels of a metric. A closed label lists its values; an `'open'` label takes them from policies and
 * configuration. No label ever carries a user, a session, a path or text of a prompt.
 */
export type MetricLabels = Readonly<Record<string, 'open' | readonly string[]>>;

/** Values for every label of a metric; closed labels are checked by the compiler. */
export type LabelValues<L extends MetricLabels> = {
  readonly [Name in keyof L]: L[Name] extends readonly (infer Value extends string)[] ? Value : string;
};

type Definition<L extends MetricLabels> = {
  /** Full name as Prometheus shows it: `flyball_…`, counters end in `_total`, units in base units. */
  readonly name: string;
  /** The base unit (`seconds`, `bytes`), or '' for a unitless value. */
  readonly unit: string;
  /** The labels, in exposition order. */
  readonly labels: L;
  /** The help text: one sentence without a trailing period. */
  readonly doc: string;
};

export type CounterDefinition<L extends MetricLabels = MetricLabels> = Definition<L> & {
  readonly type: 'counter';
};

export type GaugeDefinition<L extends MetricLabels = MetricLabels> = Definition<L> & {
  readonly type: 'gauge';
};

export type HistogramDefinition<L extends MetricLabels = MetricLabels> = Definition<L> & {
  readonly type: 'histogram';
  /** Inclusive upper bounds, ascending and finite. A last bucket for larger values is added automatically. */
  readonly buckets: readonly number[];
};

export type MetricDefinition = CounterDefinition | GaugeDefinition | HistogramDefinition;

/** The value given to open labels in the overflow series. That series collects all series beyond MAX_SERIES. */
export const OTHER = 'other';

/** Maximum series per metric. Further label values share the OTHER series. */
export const MAX_SERIES = 1_000;
