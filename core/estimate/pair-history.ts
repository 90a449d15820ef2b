// Usage statistics for one agent and model: output length and the uncached fraction of input.

import { countedTokens, totalInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import { QuantileSketch } from './quantile-sketch.ts';
import { REST_FACTOR, ResponseLengths } from './response-lengths.ts';

/**
 * The shape of the sketch that records the output token count plus 1. It ranges from 1 to 2^20 in steps of 19 %, and
 * takes 650 bytes per agent and model.
 */
const OUTPUT_SHAPE = { lowest: 1, octaves: 20, bucketsPerOctave: 4, memory: 200 };

/**
 * The shape of the sketch that records the referenced input token count plus 1. Referenced input is input that is not
 * in the body. The sketch ranges from 1 to 2^22 in steps of 19 %, and is allocated only when needed.
 */
const UNSEEN_SHAPE = { lowest: 1, octaves: 22, bucketsPerOctave: 4, memory: 50 };

/** The default for referenced input until samples exist: roughly a conversation of a few turns. */
export const COLD_UNSEEN_TOKENS = 4_096;

/** The sketch for the uncached fraction of input: from 1/64 to 1, in steps of 9 %. */
const SHARE_SHAPE = { lowest: 1 / 64, octaves: 6, bucketsPerOctave: 8, memory: 200 };

/** The prior: this many pseudo-observations with no cache reads. */
const PRIOR_UNCACHED_CALLS = 2;

/** Response lengths are uncertain until this many responses have stayed within their reservations. */
export const CONFIRMING_RESPONSES = 10;

/** Lengths have changed a lot if a response exceeds its reservation, and also this multiple of the p99. */
const CHANGE_FACTOR = 2;

/** The learned statistics of one (agent, model) pair. */
export class PairHistory {
  /** The distribution of response lengths. */
  readonly responseLengths = new ResponseLengths();
  readonly #outputs = new QuantileSketch(OUTPUT_SHAPE);
  readonly #shares = new QuantileSketch(SHARE_SHAPE);
  #unseen: QuantileSketch | undefined;
  #uncachedShare = 1;
  #readsCache = false;
  #lateCacheReads = 0;
  #longest = 0;
  #p99 = 0;
  /** Not restored with the lengths, because the next process may do different work. */
  #confirmations = 0;

  constructor() {
    this.#shares.add(1, PRIOR_UNCACHED_CALLS);
  }

  /** True while response lengths are unknown, or have just changed a lot. */
  get isUncertain(): boolean {
    return this.#confirmations < CONFIRMING_RESPONSES;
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

  /** The cache reads of the last call, if only the end of its stream reported them. Otherwise 0. */
  get lateCacheReads(): number {
    return this.#lateCacheReads;
  }

  /**
   * An upper bound on a call's cached tokens. Once any call has read from the cache, this is the length of the longest
   * call.
   */
  get mostCached(): number {
    return this.#readsCache ? this.#longest : 0;
  }

  /**
   * Returns the quantile `share` of referenced input tokens (input that is not in the body), as an integer. Only calls
   * with such input are considered.
   */
  unseen(share: number): number {
    return this.#unseen === undefined ? COLD_UNSEEN_TOKENS : Math.ceil(this.#unseen.quantile(share)) - 1;
  }

  /** Records that a call had `tokens` input tokens beyond those in its body. `tokens` must not be negative. */
  learnUnseen(tokens: number): void {
    this.#unseen ??= new QuantileSketch(UNSEEN_SHAPE);
    this.#unseen.add(tokens + 1, 1);
  }

  /**
   * Learns from one call. `usage` must have non-negative integer counts and at least one input token. `isCut` is true
   * if the response was truncated.
   */
  learn(usage: Usage, isCut: boolean): void {
    if (usage.outputTokens <= REST_FACTOR * this.responseLengths.mean) this.#confirmations += 1;
    else if (usage.outputTokens > CHANGE_FACTOR * this.#p99) this.#confirmations = 0;
    this.responseLengths.learn(usage.outputTokens, isCut);
    // The full length of a truncated response is unknown, so assume twice the length.
    this.#outputs.add((isCut ? 2 : 1) * usage.outputTokens + 1, 1);
    this.#p99 = Math.ceil(this.#outputs.quantile(0.99)) - 1;
    this.#readsCache ||= usage.cacheReadTokens > 0;
    this.#lateCacheReads = usage.isCacheReportedLate ? usage.cacheReadTokens : 0;
    this.#longest = Math.max(this.#longest, totalInputTokens(usage) + usage.outputTokens);
    this.#shares.add(countedTokens(usage).input / totalInputTokens(usage), 1);
    this.#uncachedShare = this.#shares.quantile(0.9);
  }
}
