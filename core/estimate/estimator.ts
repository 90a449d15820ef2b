// Estimates what model calls will cost, and learns from what they did cost.
//
// Input: a sum over the features of the body, learned per model family (input-model.ts).
// Output (answer-lengths.ts), the share of input read from caches, and input that bodies only point to: learned per agent
// and model (pair-history.ts).
// Only `learn` remembers anything, so names that callers invent cost no memory until an upstream has served them.

import { type CountedTokens, wholeInputTokens } from '../call/counted-tokens.ts';
import type { TokenEstimate } from '../call/token-estimate.ts';
import type { Usage } from '../call/usage.ts';
import { AnswerLengths, type LearnedLengths } from './answer-lengths.ts';
import type { InputFeatures } from './features.ts';
import { InputModel } from './input-model.ts';
import { KeptConversations } from './kept-conversations.ts';
import { leastInputTokens, mostBytesPerToken } from './known-tokens.ts';
import { modelFamily } from './model-family.ts';
import { COLD_UNSEEN_TOKENS, PairHistory } from './pair-history.ts';
import { createFeatureVector, readFeatures } from './token-weights.ts';

/** Families that learn apart; all further ones share one model. */
export const MOST_FAMILIES = 64;

/** Pairs of agent and model that are remembered; the one that learned longest ago makes room. */
export const MOST_PAIRS = 1_024;

/** How fast a model writes before it was timed. */
const UNTIMED_TOKENS_PER_S = 70;

/** Shorter calls tell more about the way to the model than about its speed. */
const LEAST_TIMED_MS = 5_000;

/** Weight of the newest call in the mean speed of its model. */
const SPEED_WEIGHT = 0.1;

/** What is held for the rest of an answer, as a multiple of what is expected: calls differ, and end together. */
const REST_FACTOR = 2;

/** A strict limit sets aside at least so much more input than is expected: more than estimates of a family that is known are off. */
export const INPUT_MARGIN = 1.15;

/** Output reserved in strict mode where neither a cap nor the model's maximum is known, and no longer output was seen. */
export const UNBOUNDED_OUTPUT_TOKENS = 4_096;

/** What is known of a call before it runs. */
export type EstimateInput = {
  readonly agent: string;
  /** As the caller wrote it. */
  readonly model: string;
  /** What the provider keeps and the call goes on with, by its id: a conversation, which grows by the call, or an earlier answer. */
  readonly conversation?: string | undefined;
  readonly previousAnswer?: string | undefined;
  /** Undefined when the body was not scanned (too large): then all of `bodyBytes` counts as code. */
  readonly features: InputFeatures | undefined;
  readonly bodyBytes: number;
  /** The caller's cap times the number of choices; undefined when there is none. */
  readonly maxOutputTokens: number | undefined;
  /** The most that the model can write; undefined when unknown. */
  readonly modelMaxOutputTokens: number | undefined;
};

/** What an earlier process has learned of the answers of one agent and model. */
export type LearnedAnswers = LearnedLengths & { readonly agent: string; readonly model: string };

/** What is remembered of one model name. */
type ModelEntry = {
  readonly input: InputModel;
  readonly bytesPerToken: number;
  readonly agents: Map<string, Pair>;
  tokensPerS: number;
};

type Pair = { readonly history: PairHistory; learnedAt: number };

/**
 * Estimates in constant time and bounded memory (under 3 MB when every table is full). Deterministic: the same calls
 * in the same order give the same estimates.
 */
export class Estimator {
  readonly #families = new Map<string, InputModel>();
  readonly #otherFamilies = new InputModel();
  /** Never learns: what is believed of a family that was not seen yet. */
  readonly #unseenFamily = new InputModel();
  readonly #models = new Map<string, ModelEntry>();
  readonly #conversations = new KeptConversations();
  readonly #vector = createFeatureVector();
  #pairs = 0;
  #learned = 0;
  /** The largest p99 of any pair that was forgotten: strictly a pair without history is never given less. */
  #forgottenOutput = 0;
  /** Never learns: what is believed of a pair that was not seen yet. */
  readonly #unseenAnswers = new AnswerLengths();

  /** The lengths of all answers by agent and model; what learned last comes first. */
  learnedAnswers(): LearnedAnswers[] {
    const pairs = [...this.#models].flatMap(([model, { agents }]) =>
      [...agents].map(([agent, pair]) => ({ agent, model, pair })),
    );
    pairs.sort((a, b) => b.pair.learnedAt - a.pair.learnedAt);
    return pairs.map(({ agent, model, pair }) => ({ agent, model, ...pair.history.answers.learned }));
  }

  /** Goes on from there. To be called before anything is learned. */
  resume(answers: readonly LearnedAnswers[]): void {
    for (const each of answers.toReversed())
      this.#pairOf(this.#entryOf(each.model), each.agent).history.answers.resume(each);
  }

  /**
   * The estimate of a call. Changes nothing. All amounts are whole and `known <= learned <= strict` for the input.
   * `learned.input` leaves out what the pair usually reads from a cache, as InputTokens does; `strict.input` does not.
   * Amounts are not clamped to any limit: that is the engine's part.
   */
  estimate(call: EstimateInput): TokenEstimate {
    const entry = this.#models.get(call.model);
    const pair = entry?.agents.get(call.agent)?.history;
    const family = entry === undefined ? modelFamily(call.model) : '';
    const model = entry?.input ?? this.#knownFamily(family);
    const vector = this.#vector;
    readFeatures(call.features, call.bodyBytes, vector);
    let { expected, p90, p99 } = model.predict(vector);
    const shown = expected;
    const exact = exactTokens(call);
    expected += exact;
    p90 += exact;
    p99 = Math.max(p99, INPUT_MARGIN * shown) + exact;
    if (hasReferences(call)) {
      expected += this.#unseenTokens(call, shown, pair, 0.5);
      p90 += this.#unseenTokens(call, shown, pair, 0.9);
      p99 += this.#unseenTokens(call, shown, pair, 0.99);
    }
    const known = leastKnown(call.features, entry?.bytesPerToken ?? mostBytesPerToken(family), pair);
    const strict = Math.max(known, Math.ceil(p99));
    const strictCap = call.maxOutputTokens ?? call.modelMaxOutputTokens;
    const answers = pair?.answers ?? this.#unseenAnswers;
    const uncachedShare = pair?.uncachedShare ?? 1;
    const most = mostOutput(call);
    return {
      learned: toCounted(p90, known, uncachedShare, Math.min(REST_FACTOR * answers.mean, most)),
      typical: toCounted(expected, known, uncachedShare, Math.min(answers.median, most)),
      strict: { input: strict, cacheReads: 0, output: strictCap ?? this.#unboundedOutput(pair) },
      known: { input: known, cacheReads: 0, output: 0 },
      // The model's maximum is what the call could cost at most, not what its caller asked for.
      outputBounded: call.maxOutputTokens !== undefined,
    };
  }

  /**
   * Output tokens to hold for a call that has `seen` of them by now: these, and twice what it will probably still write; never
   * more than it can. Whole.
   */
  heldOutput(call: EstimateInput, seen: number): number {
    const rest = this.#answersOf(call).expected(seen) - seen;
    return Math.max(seen, Math.min(seen + REST_FACTOR * rest, mostOutput(call)));
  }

  /**
   * The least cap that helps such a call, and never more than it can write. `beside` calls that may still give something back all but one
   * in a hundred answers fit; `alone` nine in ten of those that were seen, and at least half of those to be expected. Whole.
   */
  usefulOutput(call: EstimateInput, when: 'alone' | 'beside'): number {
    const answers = this.#answersOf(call);
    const seen = this.#models.get(call.model)?.agents.get(call.agent)?.history.p90 ?? 0;
    const useful = when === 'beside' ? answers.quantile(0.99) : Math.max(seen, answers.median);
    return Math.min(useful, mostOutput(call));
  }

  /** Output tokens that the call will probably write, and never more than it can. Whole. */
  expectedOutput(call: EstimateInput): number {
    return Math.min(this.#answersOf(call).mean, mostOutput(call));
  }

  /** Whole output tokens that the call has probably written in this time, of which none was seen. */
  unseenOutput({ model }: Pick<EstimateInput, 'model'>, ranMs: number): number {
    return Math.ceil((ranMs / 1_000) * (this.#models.get(model)?.tokensPerS ?? UNTIMED_TOKENS_PER_S));
  }

  /** A call from which was learned has written so many tokens in this time. */
  learnSpeed({ model }: Pick<EstimateInput, 'model'>, outputTokens: number, ranMs: number): void {
    const entry = this.#models.get(model);
    if (entry === undefined || ranMs < LEAST_TIMED_MS) return;
    entry.tokensPerS += SPEED_WEIGHT * ((1_000 * outputTokens) / ranMs - entry.tokensPerS);
  }

  /** Expected input tokens, cached or not: the point prediction behind the quantiles. Not rounded. */
  expectedInput(call: EstimateInput): number {
    const entry = this.#models.get(call.model);
    const model = entry?.input ?? this.#knownFamily(modelFamily(call.model));
    readFeatures(call.features, call.bodyBytes, this.#vector);
    const pair = entry?.agents.get(call.agent)?.history;
    const shown = model.expected(this.#vector);
    return shown + exactTokens(call) + this.#unseenTokens(call, shown, pair, 0.5);
  }

  /**
   * Learns from a settled call and returns predicted / actual input tokens as they stood before (for the histogram of
   * errors). A usage without input, or with a count that is negative or not finite, is not learned from: undefined. `isCut`: the
   * answer would have been longer, had it not been for a cap of ours.
   */
  learn(call: EstimateInput, usage: Usage, isCut = false): number | undefined {
    if (!isLearnable(usage)) return undefined;
    const actual = wholeInputTokens(usage);
    const entry = this.#entryOf(call.model);
    readFeatures(call.features, call.bodyBytes, this.#vector);
    const { history } = this.#pairOf(entry, call.agent);
    const shown = entry.input.expected(this.#vector);
    const exact = exactTokens(call);
    const predicted = shown + exact + this.#unseenTokens(call, shown, history, 0.5);
    // Of a call that shows only a part of its input nobody knows which part cost what.
    if (hasReferences(call)) history.learnUnseen(Math.max(0, actual - shown - exact));
    else entry.input.learn(this.#vector, Math.max(1, actual - exact));
    history.learn(usage, isCut);
    const keptAs = call.conversation ?? usage.id;
    // What was compacted, or asked of an advisor, is not in the conversation.
    const [message = usage] = usage.parts ?? [];
    if (keptAs !== undefined)
      this.#conversations.learn(keptAs, wholeInputTokens(message) + message.outputTokens);
    return predicted / actual;
  }

  /** Tokens that the model reads beside the `shown` ones, exceeded by 1 - `share` of such calls. */
  #unseenTokens(call: EstimateInput, shown: number, pair: PairHistory | undefined, share: number): number {
    const references = call.features?.references ?? 0;
    if (references === 0) return 0;
    const usual = pair?.unseen(share) ?? COLD_UNSEEN_TOKENS;
    const kept = this.#conversations.tokensOf(call.conversation ?? call.previousAnswer);
    if (kept === undefined) return usual;
    const unseen = Math.max(0, kept - shown * repeatedShare(call));
    return references === 1 ? unseen : Math.max(unseen, usual);
  }

  #answersOf({ model, agent }: EstimateInput): AnswerLengths {
    return this.#models.get(model)?.agents.get(agent)?.history.answers ?? this.#unseenAnswers;
  }

  #unboundedOutput(pair: PairHistory | undefined): number {
    return Math.max(UNBOUNDED_OUTPUT_TOKENS, pair?.p99 ?? 0, this.#forgottenOutput);
  }

  /** The model of a family, without making one. */
  #knownFamily(family: string): InputModel {
    const full = this.#families.size >= MOST_FAMILIES;
    return this.#families.get(family) ?? (full ? this.#otherFamilies : this.#unseenFamily);
  }

  #entryOf(model: string): ModelEntry {
    const known = this.#models.get(model);
    if (known !== undefined) return known;
    const family = modelFamily(model);
    let input = this.#families.get(family);
    if (input === undefined && this.#families.size < MOST_FAMILIES) {
      input = new InputModel();
      this.#families.set(family, input);
    }
    const entry: ModelEntry = {
      input: input ?? this.#otherFamilies,
      bytesPerToken: mostBytesPerToken(family),
      agents: new Map(),
      tokensPerS: UNTIMED_TOKENS_PER_S,
    };
    this.#models.set(model, entry);
    return entry;
  }

  #pairOf(entry: ModelEntry, agent: string): Pair {
    const known = entry.agents.get(agent);
    if (known !== undefined) {
      known.learnedAt = ++this.#learned;
      return known;
    }
    const pair: Pair = { history: new PairHistory(), learnedAt: ++this.#learned };
    entry.agents.set(agent, pair);
    this.#pairs += 1;
    // After adding: the new pair is the youngest, so it never makes room for itself.
    if (this.#pairs > MOST_PAIRS) this.#forgetOldestPair();
    return pair;
  }

  /** Linear, but only for the first call of a pair while the table is full. */
  #forgetOldestPair(): void {
    let oldest: { model: string; agent: string; pair: Pair } | undefined;
    for (const [model, { agents }] of this.#models) {
      for (const [agent, pair] of agents) {
        if (oldest === undefined || pair.learnedAt < oldest.pair.learnedAt) oldest = { model, agent, pair };
      }
    }
    if (oldest === undefined) return;
    this.#forgottenOutput = Math.max(this.#forgottenOutput, oldest.pair.history.p99);
    const agents = this.#models.get(oldest.model)?.agents;
    agents?.delete(oldest.agent);
    if (agents?.size === 0) this.#models.delete(oldest.model);
    this.#pairs -= 1;
  }
}

/** So many input tokens, and at least `known`, divided into those that a cache gives and the others. */
function toCounted(tokens: number, known: number, uncachedShare: number, output: number): CountedTokens {
  const whole = Math.max(known, Math.ceil(tokens));
  const input = uncachedShare === 1 ? whole : Math.max(known, Math.ceil(tokens * uncachedShare));
  return { input, cacheReads: whole - input, output };
}

/** The most that the call can write, by its caller's cap or else by its model. */
function mostOutput({ maxOutputTokens, modelMaxOutputTokens }: EstimateInput): number {
  return maxOutputTokens ?? modelMaxOutputTokens ?? Number.POSITIVE_INFINITY;
}

/** Tokens that the body gives as such. */
function exactTokens({ features }: EstimateInput): number {
  return features?.tokens ?? 0;
}

/** The part of the text of a body that stood in the conversation before. */
function repeatedShare({ features }: EstimateInput): number {
  if (features?.repeatedBytes === undefined) return 0;
  const { proseBytes, codeBytes, nonAsciiBytes, repeatedBytes } = features;
  return repeatedBytes / Math.max(1, proseBytes + codeBytes + nonAsciiBytes);
}

function hasReferences({ features }: EstimateInput): boolean {
  return (features?.references ?? 0) > 0;
}

/** A pair that reads from caches may be charged next to nothing, and an unscanned body may be all inline data. */
function leastKnown(
  features: InputFeatures | undefined,
  bytesPerToken: number,
  pair: PairHistory | undefined,
): number {
  if (features === undefined || pair?.readsCache === true) return 0;
  return leastInputTokens(features, bytesPerToken);
}

function isLearnable(usage: Usage): boolean {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = usage;
  const counts = [inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens];
  return counts.every((count) => Number.isFinite(count) && count >= 0) && wholeInputTokens(usage) > 0;
}
