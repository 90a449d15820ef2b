// Quantiles of a stream in fixed memory: a histogram on a log scale with exponential decay.

/** The range, resolution and decay of a sketch. */
export type SketchShape = {
  /** The minimum value, which must be positive. Smaller values are clamped to it. */
  readonly lowest: number;
  /** The range above `lowest`, in powers of two. Larger values are clamped to `lowest * 2^octaves`. */
  readonly octaves: number;
  /** The number of buckets per octave. The relative error of a quantile is at most 2^(1/bucketsPerOctave) - 1. */
  readonly bucketsPerOctave: number;
  /** The decay constant: an observation's weight falls to 1/e after this many further observations. */
  readonly memory: number;
};

/** Weights are rescaled above this threshold, well before doubles lose integer precision. */
const RESCALE_AT = 1e12;

/**
 * A weighted histogram over [lowest, lowest * 2^octaves] with exponential forgetting. Adding is O(1): instead of
 * shrinking every bucket, each new observation weighs more than the one before (forward decay, Cormode et al. 2009).
 * Whatever is added, a quantile stays within those bounds.
 */
export class QuantileSketch {
  readonly #shape: SketchShape;
  readonly #weights: Float64Array;
  readonly #edges: Float64Array;
  /** No bucket below this one has any weight. */
  #first: number;
  #total = 0;
  /** The weight of one observation made now. */
  #unit = 1;

  constructor(shape: SketchShape) {
    this.#shape = shape;
    this.#weights = new Float64Array(shape.octaves * shape.bucketsPerOctave + 1);
    this.#edges = edgesOf(shape);
    this.#first = this.#weights.length - 1;
  }

  /** Adds an observation with this weight, which may be a fraction. Neither argument may be NaN. */
  add(value: number, weight: number): void {
    const bucket = this.#bucketOf(value);
    const amount = weight * this.#unit;
    this.#weights[bucket] = (this.#weights[bucket] ?? 0) + amount;
    if (bucket < this.#first) this.#first = bucket;
    this.#total += amount;
    this.#unit *= 1 + weight / this.#shape.memory;
    if (this.#unit > RESCALE_AT) this.#rescale();
  }

  /** Returns the upper edge of the bucket that contains the quantile `share`, or `lowest` if the sketch is empty. */
  quantile(share: number): number {
    const wanted = share * this.#total;
    let passed = 0;
    let bucket = wanted > 0 ? this.#first : 0;
    for (; bucket < this.#weights.length - 1; bucket++) {
      passed += this.#weights[bucket] ?? 0;
      if (passed >= wanted) break;
    }
    return this.#edges[bucket] as number; // The cast is safe because there is one entry per bucket.
  }

  #bucketOf(value: number): number {
    const position = Math.ceil(Math.log2(value / this.#shape.lowest) * this.#shape.bucketsPerOctave);
    return Math.min(this.#weights.length - 1, Math.max(0, position));
  }

  #rescale(): void {
    for (let bucket = 0; bucket < this.#weights.length; bucket++) {
      this.#weights[bucket] = (this.#weights[bucket] ?? 0) / this.#unit;
    }
    this.#total /= this.#unit;
    this.#unit = 1;
  }
}

const EDGES = new WeakMap<SketchShape, Float64Array>();

/**
 * Returns the upper edge of each histogram bucket. The edges are cached, because every call needs several of them and
 * exponentiation costs as much as the search.
 */
function edgesOf(shape: SketchShape): Float64Array {
  const { lowest, octaves, bucketsPerOctave } = shape;
  const edges =
    EDGES.get(shape) ??
    Float64Array.from(
      { length: octaves * bucketsPerOctave + 1 },
      (_, at) => lowest * 2 ** (at / bucketsPerOctave),
    );
  EDGES.set(shape, edges);
  return edges;
}
