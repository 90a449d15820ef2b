// What the calls of one agent to one model have cost: their output, and how much of their input was not cached.

import { countedTokens, wholeInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import { AnswerLengths } from './answer-lengths.ts';
import { QuantileSketch } from './quantile-sketch.ts';

/** Output tokens + 1, from 1 to 2^20, in steps of 19 %: 650 bytes a pair. */
const OUTPUT_SHAPE = { lowest: 1, octaves: 20, bucketsPerOctave: 4, memory: 200 };

/** Unseen input tokens + 1, from 1 to 2^22, in steps of 19 %; a pair that never has any keeps none. */
const UNSEEN_SHAPE = { lowest: 1, octaves: 22, bucketsPerOctave: 4, memory: 50 };

/** Unseen input of a pair that has had none yet: a conversation of a few turns. */
export const COLD_UNSEEN_TOKENS = 4_096;

/** Shares from 1/64 to 1, in steps of 9 %. */
const SHARE_SHAPE = { lowest: 1 / 64, octaves: 6, bucketsPerOctave: 8, memory: 200 };

/** As if this many calls had been seen that read nothing from a cache. */
const PRIOR_UNCACHED_CALLS = 2;

/** What is learned per (agent, model). */
export class PairHistory {
  /** How long its answers get. */
  readonly answers = new AnswerLengths();
  readonly #outputs = new QuantileSketch(OUTPUT_SHAPE);
  readonly #shares = new QuantileSketch(SHARE_SHAPE);
  #unseen: QuantileSketch | undefined;
  #uncachedShare = 1;
  #readsCache = false;
  #p99 = 0;

  constructor() {
    this.#shares.add(1, PRIOR_UNCACHED_CALLS);
  }

  /** Output tokens that about one call in a hundred exceeds; of few calls the most that was seen. A whole number. */
  get p99(): number {
    return this.#p99;
  }

  /** The same that one in ten exceeds. */
  get p90(): number {
    return Math.ceil(this.#outputs.quantile(0.9)) - 1;
  }

  /**
   * Share of the input that is charged, in [1/64, 1], exceeded by about one call in ten. 1 until nine in ten of some
   * twenty calls have read from a cache.
   */
  get uncachedShare(): number {
    return this.#uncachedShare;
  }

  /** True once any call read from the provider's cache. */
  get readsCache(): boolean {
    return this.#readsCache;
  }

  /** Unseen input tokens that a `share` of the calls which have some do not exceed. A whole number. */
  unseen(share: number): number {
    return this.#unseen === undefined ? COLD_UNSEEN_TOKENS : Math.ceil(this.#unseen.quantile(share)) - 1;
  }

  /** A call had this much more input than its body shows. Not negative. */
  learnUnseen(tokens: number): void {
    this.#unseen ??= new QuantileSketch(UNSEEN_SHAPE);
    this.#unseen.add(tokens + 1, 1);
  }

  /** Learns from one call whose `usage` has whole, non-negative counts and some input. `isCut`: its answer would have been longer. */
  learn(usage: Usage, isCut: boolean): void {
    this.answers.learn(usage.outputTokens, isCut);
    // Nobody knows how much longer.
    this.#outputs.add((isCut ? 2 : 1) * usage.outputTokens + 1, 1);
    this.#p99 = Math.ceil(this.#outputs.quantile(0.99)) - 1;
    this.#readsCache ||= usage.cacheReadTokens > 0;
    this.#shares.add(countedTokens(usage).input / wholeInputTokens(usage), 1);
    this.#uncachedShare = this.#shares.quantile(0.9);
  }
}
