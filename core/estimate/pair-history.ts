// Usage statistics for one agent and model: output length and the uncached fraction of input.

import { countedTokens, totalInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import { QuantileSketch } from './quantile-sketch.ts';
import { ResponseLengths } from './response-lengths.ts';

/** The sketch for output tokens + 1: from 1 to 2^20, in steps of 19 %. It takes 650 bytes per agent and model. */
const OUTPUT_SHAPE = { lowest: 1, octaves: 20, bucketsPerOctave: 4, memory: 200 };

/**
 * The sketch for referenced input tokens (those not in the body) + 1: from 1 to 2^22, in steps of 19 %. Allocated only
 * when needed.
 */
const UNSEEN_SHAPE = { lowest: 1, octaves: 22, bucketsPerOctave: 4, memory: 50 };

/** The default for referenced input until samples exist: roughly a conversation of a few turns. */
export const COLD_UNSEEN_TOKENS = 4_096;

/** The sketch for the uncached fraction of input: from 1/64 to 1, in steps of 9 %. */
const SHARE_SHAPE = { lowest: 1 / 64, octaves: 6, bucketsPerOctave: 8, memory: 200 };

/** The prior: this many pseudo-observations with no cache reads. */
const PRIOR_UNCACHED_CALLS = 2;

/** The learned statistics of one (agent, model) pair. */
export class PairHistory {
  /** The distribution of response lengths. */
  readonly responseLengths = new ResponseLengths();
  readonly #outputs = new QuantileSketch(OUTPUT_SHAPE);
  readonly #shares = new QuantileSketch(SHARE_SHAPE);
  #unseen: QuantileSketch | undefined;
  #uncachedShare = 1;
  #readsCache = false;
  #longest = 0;
  #p99 = 0;

  constructor() {
    this.#shares.add(1, PRIOR_UNCACHED_CALLS);
  }

  /** The p99 of output tokens, as an integer. With few calls it is the maximum seen. */
  get p99(): number {
    return this.#p99;
  }

  /** The p90 of output tokens. */
  get p90(): number {
    return Math.ceil(this.#outputs.quantile(0.9)) - 1;
  }

  /**
   * The p90 of the uncached fraction of input, in [1/64, 1]. Stays 1 until 90 % of about twenty calls have read from a
   * cache.
   */
  get uncachedShare(): number {
    return this.#uncachedShare;
  }

  /** True once any call read from the provider's cache. */
  get readsCache(): boolean {
    return this.#readsCache;
  }

  /** An upper bound on a call's cached tokens: the length of the longest call, if any call has read from the cache. */
  get mostCached(): number {
    return this.#readsCache ? this.#longest : 0;
  }

  /**
   * The number of referenced input tokens (those not in the body) at the quantile `share`, among calls that have any.
   * An integer.
   */
  unseen(share: number): number {
    return this.#unseen === undefined ? COLD_UNSEEN_TOKENS : Math.ceil(this.#unseen.quantile(share)) - 1;
  }

  /** Records that a call had `tokens` more input than its body contains. Must not be negative. */
  learnUnseen(tokens: number): void {
    this.#unseen ??= new QuantileSketch(UNSEEN_SHAPE);
    this.#unseen.add(tokens + 1, 1);
  }

  /**
   * Learns from one call whose `usage` has whole, non-negative counts and some input. `isCut`: its response was cut
   * off.
   */
  learn(usage: Usage, isCut: boolean): void {
    this.responseLengths.learn(usage.outputTokens, isCut);
    // The full length of a truncated response is unknown, so assume twice the length.
    this.#outputs.add((isCut ? 2 : 1) * usage.outputTokens + 1, 1);
    this.#p99 = Math.ceil(this.#outputs.quantile(0.99)) - 1;
    this.#readsCache ||= usage.cacheReadTokens > 0;
    this.#longest = Math.max(this.#longest, totalInputTokens(usage) + usage.outputTokens);
    this.#shares.add(countedTokens(usage).input / totalInputTokens(usage), 1);
    this.#uncachedShare = this.#shares.quantile(0.9);
  }
}
