// What the calls of one agent to one model have cost: their output, and how much of their input was not cached.

import { countedTokens, wholeInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import { AnswerLengths } from './answer-lengths.ts';
import { QuantileSketch } from './quantile-sketch.ts';

/** Output tokens + 1, from 1 to 2^20, in steps of 19 %: 650 bytes a pair. */
const OUTPUT_SHAPE = { lowest: 1, octaves: 20, bucketsPerOctave: 4, memory: 200 };

/** Unseen input tokens + 1, from 1 to 2^22, in steps of 19 %. Allocated only for pairs that have unseen input. */
const UNSEEN_SHAPE = { lowest: 1, octaves: 22, bucketsPerOctave: 4, memory: 50 };

/** The unseen input that is assumed until a pair has had some: a conversation of a few turns. */
export const COLD_UNSEEN_TOKENS = 4_096;

/** Shares from 1/64 to 1, in steps of 9 %. */
const SHARE_SHAPE = { lowest: 1 / 64, octaves: 6, bucketsPerOctave: 8, memory: 200 };

/** As if this many calls had been seen that read nothing from a cache. */
const PRIOR_UNCACHED_CALLS = 2;

/** What is learned per (agent, model). */
export class PairHistory {
  /** The lengths of its responses. */
  readonly answers = new AnswerLengths();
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

  /** The p99 of output tokens, as a whole number. With few calls it is the maximum seen. */
  get p99(): number {
    return this.#p99;
  }

  /** The p90 of output tokens. */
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

  /** The most tokens that a call may find in the provider's cache: those of the longest call, if any call read from it. */
  get mostCached(): number {
    return this.#readsCache ? this.#longest : 0;
  }

  /** The quantile `share` of unseen input tokens, among calls that have any. A whole number. */
  unseen(share: number): number {
    return this.#unseen === undefined ? COLD_UNSEEN_TOKENS : Math.ceil(this.#unseen.quantile(share)) - 1;
  }

  /** A call had this much more input than its body shows. Not negative. */
  learnUnseen(tokens: number): void {
    this.#unseen ??= new QuantileSketch(UNSEEN_SHAPE);
    this.#unseen.add(tokens + 1, 1);
  }

  /**
   * Learns from one call whose `usage` has whole, non-negative counts and some input. `isCut`: its response was cut
   * off.
   */
  learn(usage: Usage, isCut: boolean): void {
    this.answers.learn(usage.outputTokens, isCut);
    // The full length of a cut response is unknown, so assume twice the length.
    this.#outputs.add((isCut ? 2 : 1) * usage.outputTokens + 1, 1);
    this.#p99 = Math.ceil(this.#outputs.quantile(0.99)) - 1;
    this.#readsCache ||= usage.cacheReadTokens > 0;
    this.#longest = Math.max(this.#longest, wholeInputTokens(usage) + usage.outputTokens);
    this.#shares.add(countedTokens(usage).input / wholeInputTokens(usage), 1);
    this.#uncachedShare = this.#shares.quantile(0.9);
  }
}
