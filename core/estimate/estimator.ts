// Estimates the cost of model calls, and learns from their actual cost.
//
// Input is a weighted sum of the body's features, learned per model family (input-model.ts). Three more quantities are
// learned per agent and model (pair-history.ts): the output length (response-lengths.ts), the cached fraction of input,
// and the size of input that the body only references.
//
// Only `learn` stores state, so an invented model name uses no memory until an upstream has served it.

import { MAX_ID_LENGTH } from '../call/call.ts';
import { type CountedTokens, type InputTokens, totalInputTokens } from '../call/counted-tokens.ts';
import type { TokenEstimate } from '../call/token-estimate.ts';
import type { Usage } from '../call/usage.ts';
import { BoundedMap } from '../common/bounded-map.ts';
import type { InputFeatures } from './features.ts';
import { InputModel } from './input-model.ts';
import { modelFamily } from './model-family.ts';
import { COLD_UNSEEN_TOKENS, PairHistory } from './pair-history.ts';
import {
  type LearnedLengths,
  MAX_RESPONSE_TOKENS,
  REST_FACTOR,
  ResponseLengths,
} from './response-lengths.ts';
import { createFeatureVector, readFeatures } from './token-weights.ts';

/** Maximum number of model families with their own input model. All further families share one. */
export const MOST_FAMILIES = 64;

/** Maximum number of (agent, model) pairs to keep. The least recently updated pair is evicted. */
export const MOST_PAIRS = 1_024;

/** The assumed output speed of a model that has not been timed yet. */
const UNTIMED_TOKENS_PER_S = 70;

/** The minimum call duration for measuring speed. Shorter calls are dominated by round-trip time. */
const LEAST_TIMED_MS = 5_000;

/** Weight of the newest call in the mean speed of its model. */
const SPEED_WEIGHT = 0.1;

/**
 * A strict limit reserves at least this multiple of the expected input. This margin exceeds the estimation error for a
 * known model family.
 */
export const INPUT_MARGIN = 1.15;

/**
 * The output tokens reserved in strict mode when the call has no output cap and the model's maximum is unknown. A
 * larger amount is reserved if longer output has been observed.
 */
export const UNBOUNDED_OUTPUT_TOKENS = 4_096;

/** The most input that media, references and the provider's tools are assumed to add to a call. */
const MAX_HIDDEN_INPUT_TOKENS = 2 ** 17;

/** A response may be this many tokens longer than its cap without the cap counting as ignored. */
const CAP_TOLERANCE = 64;

/** Models whose makers, xAI and Alibaba, document that the output cap does not limit reasoning. */
const UNCAPPED_REASONING = /grok|qwen|qwq/i;

/** The information available about a call before it runs. */
export type EstimateInput = {
  readonly agent: string;
  /** The model name as sent by the caller. */
  readonly model: string;
  /**
   * The id of the provider-side state that this call continues. It identifies either a conversation or an earlier
   * response.
   */
  readonly conversation?: string | undefined;
  readonly previousResponseId?: string | undefined;
  /** The body's features. Undefined if it was too large to scan, in which case all of `bodyBytes` counts as code. */
  readonly features: InputFeatures | undefined;
  readonly bodyBytes: number;
  /** The caller's output cap multiplied by the number of choices, or undefined if the caller set no cap. */
  readonly maxOutputTokens: number | undefined;
  /** The model's maximum output, or undefined if unknown. */
  readonly modelMaxOutputTokens: number | undefined;
  /** The number of responses that the call requests; 1 if absent. */
  readonly choices?: number | undefined;
  /** True if the provider may do more than the output cap allows, such as running its own tools. */
  readonly isUnbounded?: boolean | undefined;
};

/** The response lengths that an earlier process has learned for one agent and model. */
export type LearnedResponses = LearnedLengths & { readonly agent: string; readonly model: string };

/** The learned state for one model name. */
type ModelEntry = {
  readonly input: InputModel;
  readonly bytesPerToken: number;
  readonly agents: Map<string, Pair>;
  tokensPerS: number;
  /** True if the model is known to exceed output caps, or has been seen to. */
  exceedsCaps: boolean;
};

type Pair = { readonly history: PairHistory; learnedAt: number };

/** Families whose vocabulary is published: o200k, cl100k, Gemini, Qwen 3, DeepSeek V3. */
const PUBLISHED = /^(?:chatgpt|deepseek|gemini|gpt|o\d|qwen|text-embedding)/;

/**
 * The longest token in each published vocabulary is a run of 128 spaces. This holds even if every character above 0x7F
 * is escaped as \uXXXX. The longest token with such escapes is a 121-byte Thai phrase in o200k.
 */
const PUBLISHED_BYTES_PER_TOKEN = 128;

/**
 * The size of the longest token in any known vocabulary. The vocabulary published for older Claude models has tokens of
 * 1,024 NULs and of 1,024 spaces, and it normalizes an ideographic space to a space. When escaped as \u0000 or \u3000,
 * each of these characters takes 6 bytes in the body.
 */
const LONGEST_BYTES_PER_TOKEN = 6_144;

/**
 * Estimates in constant time and bounded memory (under 3 MB when every table is full). Deterministic: the same calls
 * in the same order give the same estimates.
 */
export class Estimator {
  readonly #families = new Map<string, InputModel>();
  readonly #otherFamilies = new InputModel();
  /** The prior for model families that have not been seen yet. It is never updated. */
  readonly #unseenFamily = new InputModel();
  readonly #models = new Map<string, ModelEntry>();
  readonly #conversations = new ConversationLengths();
  readonly #vector = createFeatureVector();
  #pairs = 0;
  #learned = 0;
  /**
   * The largest p99 output length among evicted (agent, model) pairs. It is the minimum strict estimate for a pair
   * without history.
   */
  #forgottenOutput = 0;
  /** The prior for (agent, model) pairs that have not been seen yet. It is never updated. */
  readonly #priorLengths = new ResponseLengths();

  /** A snapshot of the response lengths by agent and model, most recently updated first. */
  learnedResponses(): LearnedResponses[] {
    const pairs = [...this.#models].flatMap(([model, { agents }]) =>
      [...agents].map(([agent, pair]) => ({ agent, model, pair })),
    );
    pairs.sort((a, b) => b.pair.learnedAt - a.pair.learnedAt);
    return pairs.map(({ agent, model, pair }) => ({ agent, model, ...pair.history.responseLengths.learned }));
  }

  /** Restores a snapshot. Call it before anything is learned. */
  resume(responses: readonly LearnedResponses[]): void {
    for (const each of responses.toReversed())
      this.#pairOf(this.#entryOf(each.model), each.agent).history.responseLengths.resume(each);
  }

  /**
   * Estimates a call's tokens, without side effects. All amounts are integers, and `known <= learned <= strict` for the
   * input. Like InputTokens, `learned.input` excludes the tokens that this agent and model usually read from a cache.
   * `strict.input` includes them. Amounts are not clamped to any limit, because the engine does that.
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
    const responses = pair?.responseLengths ?? this.#priorLengths;
    const uncachedShare = pair?.uncachedShare ?? 1;
    const most = mostOutput(call);
    const prompt = plainPrompt(call.features, Math.min(expected, p90), pair);
    const least = Math.max(known, prompt.input);
    return {
      learned: toCounted(p90, least, uncachedShare, Math.min(REST_FACTOR * responses.mean, most)),
      typical: toCounted(expected, least, uncachedShare, Math.min(responses.median, most)),
      strict: { input: strict, cacheReads: 0, output: strictCap ?? this.#unboundedOutput(pair) },
      known: { input: known, cacheReads: 0, output: 0 },
      prompt,
      ceiling: ceilingOf(call, strict, entry?.exceedsCaps ?? UNCAPPED_REASONING.test(call.model)),
      isUncertain: pair?.isUncertain ?? true,
      // Only a cap set by the caller counts. The model's maximum is a worst case, not an amount that was requested.
      outputBounded: call.maxOutputTokens !== undefined,
    };
  }

  /**
   * Returns the output tokens to reserve for a call that has generated `seen` tokens so far. This is `seen` plus twice
   * the expected remainder, as an integer capped at the call's maximum output.
   */
  outputToReserve(call: EstimateInput, seen: number): number {
    const rest = this.#responseLengthsOf(call).expected(seen) - seen;
    return Math.max(seen, Math.min(seen + REST_FACTOR * rest, mostOutput(call)));
  }

  /**
   * The smallest useful output cap for this call, as an integer capped at its maximum output.
   * - `beside` (other open calls may still release units): 99 % of responses fit.
   * - `alone`: 90 % of observed responses fit, and the cap is at least the predicted median.
   */
  usefulOutput(call: EstimateInput, when: 'alone' | 'beside'): number {
    const responses = this.#responseLengthsOf(call);
    const seen = this.#models.get(call.model)?.agents.get(call.agent)?.history.p90 ?? 0;
    const useful = when === 'beside' ? responses.quantile(0.99) : Math.max(seen, responses.median);
    return Math.min(useful, mostOutput(call));
  }

  /** The expected output tokens, as an integer capped at the call's maximum. */
  expectedOutput(call: EstimateInput): number {
    return Math.min(this.#responseLengthsOf(call).mean, mostOutput(call));
  }

  /**
   * Estimates how many of the `inputTokens` that the start of a stream reported as uncached were read from the cache. A
   * conversation reads at least as much as on its last turn; a prompt that is shorter than that belongs to another one.
   */
  unreportedCacheReads({ model, agent }: EstimateInput, inputTokens: number): number {
    const last = this.#models.get(model)?.agents.get(agent)?.history.lateCacheReads ?? 0;
    return last <= inputTokens ? last : 0;
  }

  /** Estimates the output tokens that a call generated in `ranMs`, when none of its output was observed. */
  unseenOutput({ model }: Pick<EstimateInput, 'model'>, ranMs: number): number {
    return Math.ceil((ranMs / 1_000) * (this.#models.get(model)?.tokensPerS ?? UNTIMED_TOKENS_PER_S));
  }

  /**
   * Updates a model's output speed from a call's output tokens and duration. The call must already have been passed to
   * `learn`.
   */
  learnSpeed({ model }: Pick<EstimateInput, 'model'>, outputTokens: number, ranMs: number): void {
    const entry = this.#models.get(model);
    if (entry === undefined || ranMs < LEAST_TIMED_MS) return;
    entry.tokensPerS += SPEED_WEIGHT * ((1_000 * outputTokens) / ranMs - entry.tokensPerS);
  }

  /**
   * Returns the expected input tokens, whether cached or not. This is the unrounded point prediction on which the
   * quantiles are based.
   */
  expectedInput(call: EstimateInput): number {
    const entry = this.#models.get(call.model);
    const model = entry?.input ?? this.#knownFamily(modelFamily(call.model));
    readFeatures(call.features, call.bodyBytes, this.#vector);
    const pair = entry?.agents.get(call.agent)?.history;
    const shown = model.expected(this.#vector);
    return shown + exactTokens(call) + this.#unseenTokens(call, shown, pair, 0.5);
  }

  /**
   * Learns from a settled call. `isCut` is true if Flyball's output cap truncated the response. Returns the ratio of
   * predicted to actual input tokens, computed before learning, for the error histogram. If the usage has no input, or
   * has a negative or non-finite count, it is ignored and the result is undefined.
   */
  learn(call: EstimateInput, usage: Usage, isCut = false): number | undefined {
    if (!isLearnable(usage)) return undefined;
    const actual = totalInputTokens(usage);
    const entry = this.#entryOf(call.model);
    readFeatures(call.features, call.bodyBytes, this.#vector);
    const { history } = this.#pairOf(entry, call.agent);
    const shown = entry.input.expected(this.#vector);
    const exact = exactTokens(call);
    const predicted = shown + exact + this.#unseenTokens(call, shown, history, 0.5);
    // If the body references additional input, the token count cannot be attributed to the body's features.
    if (hasReferences(call)) history.learnUnseen(Math.max(0, actual - shown - exact));
    else entry.input.learn(this.#vector, Math.max(1, actual - exact));
    history.learn(usage, isCut);
    // Servers round caps up a little, and the provider's tools add output that the cap does not cover.
    if (!call.isUnbounded && usage.outputTokens > mostOutput(call) + CAP_TOLERANCE) entry.exceedsCaps = true;
    const keptAs = call.conversation ?? usage.id;
    // Tokens used by compaction or by an advisor model are not part of the conversation.
    const [message = usage] = usage.parts ?? [];
    if (keptAs !== undefined && keptAs.length <= MAX_ID_LENGTH)
      this.#conversations.learn(keptAs, totalInputTokens(message) + message.outputTokens);
    return predicted / actual;
  }

  /**
   * Estimates how many tokens the model reads in addition to the `shown` tokens in the request body. `share` selects
   * the quantile of the estimate.
   */
  #unseenTokens(call: EstimateInput, shown: number, pair: PairHistory | undefined, share: number): number {
    const references = call.features?.references ?? 0;
    if (references === 0) return 0;
    const usual = pair?.unseen(share) ?? COLD_UNSEEN_TOKENS;
    const kept = this.#conversations.tokensOf(call.conversation ?? call.previousResponseId);
    if (kept === undefined) return usual;
    const unseen = Math.max(0, kept - shown * repeatedShare(call));
    return references === 1 ? unseen : Math.max(unseen, usual);
  }

  #responseLengthsOf({ model, agent }: EstimateInput): ResponseLengths {
    return this.#models.get(model)?.agents.get(agent)?.history.responseLengths ?? this.#priorLengths;
  }

  #unboundedOutput(pair: PairHistory | undefined): number {
    return Math.max(UNBOUNDED_OUTPUT_TOKENS, pair?.p99 ?? 0, this.#forgottenOutput);
  }

  /** Looks up the input model for a model family. It never creates one. */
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
      exceedsCaps: UNCAPPED_REASONING.test(model),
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
    // Evict after adding: the new pair is the newest, so it is never evicted itself.
    if (this.#pairs > MOST_PAIRS) this.#forgetOldestPair();
    return pair;
  }

  /** A linear scan, which runs only when a new agent and model pair is added to a full table. */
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

/** Splits `tokens` into cached and uncached input. `known` is a lower bound on the input. */
function toCounted(tokens: number, known: number, uncachedShare: number, output: number): CountedTokens {
  const whole = Math.max(known, Math.ceil(tokens));
  const input = uncachedShare === 1 ? whole : Math.max(known, Math.ceil(tokens * uncachedShare));
  return { input, cacheReads: whole - input, output };
}

/** The most tokens that a call is assumed to use, or undefined if its strict estimate already bounds them. */
function ceilingOf(
  call: EstimateInput,
  strictInput: number,
  exceedsCaps: boolean,
): CountedTokens | undefined {
  const { maxOutputTokens, modelMaxOutputTokens, choices = 1 } = call;
  const cap = maxOutputTokens ?? choices * (modelMaxOutputTokens ?? MAX_RESPONSE_TOKENS);
  const output = exceedsCaps && cap > 0 ? cap + choices * MAX_RESPONSE_TOKENS : cap;
  const hasHiddenInput = call.isUnbounded || hasReferences(call) || (call.features?.media ?? 0) > 0;
  if (!hasHiddenInput && output === mostOutput(call)) return undefined;
  return { input: strictInput + (hasHiddenInput ? MAX_HIDDEN_INPUT_TOKENS : 0), cacheReads: 0, output };
}

/** The call's maximum output: the caller's cap, or else the model's maximum. */
function mostOutput({ maxOutputTokens, modelMaxOutputTokens }: EstimateInput): number {
  return maxOutputTokens ?? modelMaxOutputTokens ?? Number.POSITIVE_INFINITY;
}

/** The number of tokens that the body supplies as token ids. */
function exactTokens({ features }: EstimateInput): number {
  return features?.tokens ?? 0;
}

/** The fraction of the body's text that was already in the conversation. */
function repeatedShare({ features }: EstimateInput): number {
  if (features?.repeatedBytes === undefined) return 0;
  const { proseBytes, codeBytes, nonAsciiBytes, repeatedBytes } = features;
  return repeatedBytes / Math.max(1, proseBytes + codeBytes + nonAsciiBytes);
}

function hasReferences({ features }: EstimateInput): boolean {
  return (features?.references ?? 0) > 0;
}

/**
 * Returns a lower bound on the input tokens. The bound is 0 if this agent and model read from a prompt cache, because
 * such calls may be charged almost nothing. It is also 0 if the body was not scanned, because the body may consist
 * entirely of inline data.
 */
function leastKnown(
  features: InputFeatures | undefined,
  bytesPerToken: number,
  pair: PairHistory | undefined,
): number {
  if (features === undefined || pair?.readsCache === true) return 0;
  return leastInputTokens(features, bytesPerToken);
}

/**
 * Returns a lower bound on the tokens in an ordinary prompt. It is capped at the estimate `most`, because the model may
 * have turned out to use fewer tokens.
 */
function plainPrompt(
  features: InputFeatures | undefined,
  most: number,
  pair: PairHistory | undefined,
): InputTokens {
  const whole = features === undefined ? 0 : Math.min(ordinaryInputTokens(features), Math.floor(most));
  const cacheReads = Math.min(whole, pair?.mostCached ?? 0);
  return { input: whole - cacheReads, cacheReads };
}

function isLearnable(usage: Usage): boolean {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = usage;
  const counts = [inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens];
  return counts.every((count) => Number.isFinite(count) && count >= 0) && totalInputTokens(usage) > 0;
}

/** Maximum number of conversations that are kept. The least recently updated one is evicted. */
const MOST_CONVERSATIONS = 4_096;

/**
 * Token counts of provider-side conversations, keyed by the id that a later call uses to continue them. Only served
 * calls are recorded.
 */
class ConversationLengths {
  readonly #tokens = new BoundedMap<number>(MOST_CONVERSATIONS);

  /** The conversation's token count, or undefined if it is unknown. */
  tokensOf(id: string | undefined): number | undefined {
    return id === undefined ? undefined : this.#tokens.get(id);
  }

  /** Records the tokens that the provider stores under this id: all that the model has read and written so far. */
  learn(id: string, tokens: number): void {
    this.#tokens.setNewest(id, tokens);
  }
}

/** Returns the maximum number of request body bytes per token for this model family. */
export function mostBytesPerToken(family: string): number {
  return PUBLISHED.test(family) ? PUBLISHED_BYTES_PER_TOKEN : LONGEST_BYTES_PER_TOKEN;
}

/**
 * Returns an integer lower bound on a body's input tokens, ignoring any cache. Real text has three to five bytes per
 * token, so this is far too low as an estimate. Its purpose is to detect bodies that cannot fit a limit under any
 * tokenization. It assumes that the client escapes letters only where JSON requires it.
 */
export function leastInputTokens(features: InputFeatures, bytesPerToken: number): number {
  const bytes = features.proseBytes + features.codeBytes + features.nonAsciiBytes;
  return Math.ceil(bytes / bytesPerToken) + (features.tokens ?? 0);
}

/**
 * Returns an integer lower bound on the input tokens, assuming ordinary text. In the recorded corpus, prose, code and
 * JSON have at most 5.2 bytes per token. Other scripts have up to 5.5, and more if they are escaped. Only long runs of
 * one character need fewer tokens.
 */
export function ordinaryInputTokens(features: InputFeatures): number {
  const { proseBytes, codeBytes, digitBytes = 0, nonAsciiBytes, tokens = 0 } = features;
  return Math.floor((proseBytes + codeBytes) / 6 + digitBytes / 4 + nonAsciiBytes / 12) + tokens;
}
