// Predicts the input tokens of one model family: the expected number, p90 and p99.

import { QuantileSketch } from './quantile-sketch.ts';
import { dot, type FeatureVector, GROUPS, TokenWeights, WEIGHT_RULES } from './token-weights.ts';

/**
 * The ratio of actual to predicted tokens is learned separately for each feature group. With a single shared ratio, the
 * p90 covers only 77 % of CJK calls when the family also serves prose and JSON. With four ratios, it covers 90 %.
 * Ratios are bounded to [1/4, 4], in steps of 3 %.
 */
const RATIO_SHAPE = { lowest: 1 / 4, octaves: 4, bucketsPerOctave: 24, memory: 200 };

/** The prior of a ratio, expressed as pseudo-observations. */
const PRIOR_RATIOS: readonly (readonly [ratio: number, calls: number])[] = [
  [1, 3],
  [1.35, 1],
  [2, 0.4],
];

/** Maximum ratio of an estimate to the expected token count. */
export const MOST_RATIO = RATIO_SHAPE.lowest * 2 ** RATIO_SHAPE.octaves;

const GROUP_OF: readonly number[] = WEIGHT_RULES.map(({ group }) => GROUPS.indexOf(group));

/** Input tokens, not rounded. */
type InputPrediction = {
  readonly expected: number;
  /** Exceeded by about one call in ten. At least 1/4 and at most 4 times `expected`. */
  readonly p90: number;
  /** Exceeded by about one call in a hundred. At least `p90`. */
  readonly p99: number;
};

/**
 * Learns the tokens per feature and the distribution of the prediction error. Each feature group has separate p90 and
 * p99 factors. Every estimate is therefore a sum with positive weights, so more text never yields a smaller estimate.
 */
export class InputModel {
  readonly #weights = new TokenWeights();
  readonly #ratios = GROUPS.map(() => createRatioSketch());
  /** Quantiles of the ratios, by group. */
  readonly #p90Ratios = Float64Array.from(this.#ratios, (ratios) => ratios.quantile(0.9));
  readonly #p99Ratios = Float64Array.from(this.#ratios, (ratios) => ratios.quantile(0.99));
  /** The contribution of one unit of each feature to a prediction. */
  readonly #perUnit = WEIGHT_RULES.map(({ prior }) => ({ expected: prior, p90: prior, p99: prior }));

  constructor() {
    this.#applyRatios();
  }

  /** The expected tokens, not rounded; at least 1. */
  expected(vector: FeatureVector): number {
    return dot(this.#weights.values, vector);
  }

  /** The expected tokens with their quantiles. */
  predict(vector: FeatureVector): InputPrediction {
    let expected = 0;
    let p90 = 0;
    let p99 = 0;
    for (let i = 0; i < vector.length; i++) {
      const amount = vector[i] ?? 0;
      if (amount === 0) continue;
      // The cast is safe because there is one entry per feature.
      const unit = this.#perUnit[i] as InputPrediction;
      expected += unit.expected * amount;
      p90 += unit.p90 * amount;
      p99 += unit.p99 * amount;
    }
    return { expected, p90, p99 };
  }

  /** Learns from a call that cost `actual` input tokens, at least 1. */
  learn(vector: FeatureVector, actual: number): void {
    const expected = this.expected(vector);
    for (let group = 0; group < GROUPS.length; group++) {
      this.#learnRatio(group, actual / expected, this.#expectedOf(group, vector) / expected);
    }
    this.#weights.learn(vector, actual);
    this.#applyRatios();
  }

  #expectedOf(group: number, vector: FeatureVector): number {
    let sum = 0;
    for (let i = 0; i < vector.length; i++) {
      if (GROUP_OF[i] === group) sum += (this.#weights.values[i] ?? 0) * (vector[i] ?? 0);
    }
    return sum;
  }

  /** Records a call's ratio for a group, weighted by the group's share of the prediction. */
  #learnRatio(group: number, ratio: number, share: number): void {
    const ratios = this.#ratios[group];
    if (share === 0 || ratios === undefined) return;
    ratios.add(ratio, share);
    this.#p90Ratios[group] = ratios.quantile(0.9);
    this.#p99Ratios[group] = ratios.quantile(0.99);
  }

  #applyRatios(): void {
    this.#perUnit.forEach((unit, i) => {
      const weight = this.#weights.values[i] ?? 0;
      const group = GROUP_OF[i] ?? 0;
      unit.expected = weight;
      unit.p90 = weight * (this.#p90Ratios[group] ?? 1);
      unit.p99 = weight * (this.#p99Ratios[group] ?? 1);
    });
  }
}

function createRatioSketch(): QuantileSketch {
  const ratios = new QuantileSketch(RATIO_SHAPE);
  for (const [ratio, calls] of PRIOR_RATIOS) ratios.add(ratio, calls);
  return ratios;
}
