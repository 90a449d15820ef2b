// The "cache misses" rule: detects a conversation that repeatedly pays full price for a prefix that it has just sent.
// It evaluates calls after they finish, so it can only report.
//
// A call repeats the whole prompt of the previous call, and should read that much from the provider's cache. The rule
// compares the two usage reports, so it detects a miss regardless of its cause.

import { totalInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import { hashString, mix } from '../common/hash-string.ts';
import type { InputFeatures } from '../estimate/features.ts';
import { costMicros } from '../prices/bill.ts';
import type { Price } from '../prices/price.ts';
import { RecentTable } from './recent-table.ts';
import { MAX_SUBJECTS } from './runaway-rules.ts';

/**
 * Hashes that link consecutive calls in a conversation. A call's `previous` equals the `own` hash of the preceding
 * call. The hashes cover the model's responses, so they are unaffected by changes to the system prompt or the tools. If
 * the provider stores the history, `previous` is the `hashString` of the preceding response's id.
 */
export type TurnLink = { readonly own: number; readonly previous: number | undefined };

/** A call that has ended with a full usage report. */
export type ReportedCall = {
  /** Hash of the caller, the upstream and the model. */
  readonly scope: number;
  readonly link: TurnLink;
  readonly sentMs: number;
  readonly usage: Usage;
  readonly price: Price;
};

/** The cost of a cache miss in a conversation that misses repeatedly. */
export type CacheLoss = {
  /** The extra cost of this call, plus that of recent misses not yet reported. */
  readonly micros: number;
  /** The conversation's number of misses and total extra cost so far. */
  readonly calls: number;
  readonly totalMicros: number;
  /** True for the first loss, and whenever the total has grown tenfold. */
  readonly isNews: boolean;
};

/**
 * Smaller misses are ignored, because they may be uncacheable or due to rounding. Anthropic, OpenAI and Gemini each
 * have a minimum cacheable prefix length, and this is the largest of the three.
 */
const MIN_MISSED_TOKENS = 4_096;
/**
 * A miss counts only if it covers at least this fraction of the prefix. When cached input costs a tenth of the normal
 * price, such a miss already doubles the cost of the prefix.
 */
const MIN_MISSED_SHARE = 0.1;

/** The shortest cache lifetime among Anthropic, OpenAI and Gemini. */
const LIFETIME_MS = 300_000;
/** The extended cache lifetime at Anthropic and Bedrock. */
const HOUR_LIFETIME_MS = 3_600_000;

/**
 * The number of misses within the last WINDOW calls that triggers the rule. A single miss is normal, for example after
 * loading a new tool.
 */
const MISSES = 3;
const WINDOW = 5;

type SentPrompt = {
  readonly tokens: number;
  readonly expiresMs: number;
  readonly misses: Misses | undefined;
};

/**
 * Whether a request may have enough input tokens for the cache miss rule to apply. The check assumes at least one byte
 * per token, and that the provider's framing may supply half of the minimum. Tools, media and references add tokens
 * that are not in the body.
 */
export function mayMissCache(bodyBytes: number, features: InputFeatures | undefined): boolean {
  if (features === undefined || bodyBytes >= MIN_MISSED_TOKENS / 2) return true;
  return features.tools + features.media + (features.references ?? 0) > 0;
}

export class CacheMisses {
  readonly #prompts = new RecentTable<SentPrompt>(MAX_SUBJECTS);

  /**
   * Records a call. Returns the loss if it missed the cache and its conversation misses repeatedly; otherwise
   * undefined.
   */
  count({ scope, link, sentMs, usage, price }: ReportedCall): CacheLoss | undefined {
    const tokens = totalInputTokens(usage);
    if (tokens < MIN_MISSED_TOKENS || !isOnePrompt(usage) || !hasCachePrice(price)) return undefined;
    const before = link.previous === undefined ? undefined : this.#prompts.get(mix(scope, link.previous));
    const misses = before && (before.misses ?? new Misses());
    const prompt = { tokens, expiresMs: sentMs + lifetimeOf(usage), misses };
    this.#remember(mix(scope, link.own), prompt, sentMs);
    if (usage.id !== undefined) this.#prompts.set(mix(scope, hashString(usage.id)), prompt);
    // A shorter prompt means that the conversation was compacted, so a miss is expected.
    if (before === undefined || sentMs >= before.expiresMs || tokens < before.tokens) return undefined;
    const missed = before.tokens - usage.cacheReadTokens;
    const isMiss = missed >= Math.max(MIN_MISSED_TOKENS, MIN_MISSED_SHARE * before.tokens);
    return misses?.add(isMiss ? lostMicros(price, usage, missed) : 0);
  }

  /** Conversations that are alike can share a key. The smaller prompt is kept, so that losses are not overstated. */
  #remember(key: number, prompt: SentPrompt, nowMs: number): void {
    const other = this.#prompts.get(key);
    if (other === undefined || nowMs >= other.expiresMs || prompt.tokens <= other.tokens)
      this.#prompts.set(key, prompt);
  }
}

/** The misses of one conversation. */
class Misses {
  /** The loss of each of the last calls; 0 for a hit. */
  readonly #recent: { readonly micros: number; isCounted: boolean }[] = [];
  #calls = 0;
  #totalMicros = 0;
  #notifiedMicros = 0;

  add(lost: number): CacheLoss | undefined {
    if (this.#recent.push({ micros: lost, isCounted: false }) > WINDOW) this.#recent.shift();
    const misses = this.#recent.filter(({ micros }) => micros > 0);
    if (lost === 0 || misses.length < MISSES) return undefined;
    let micros = 0;
    for (const miss of misses.filter(({ isCounted }) => !isCounted)) {
      miss.isCounted = true;
      micros += miss.micros;
      this.#calls += 1;
    }
    this.#totalMicros += micros;
    const isNews = this.#totalMicros >= 10 * this.#notifiedMicros;
    if (isNews) this.#notifiedMicros = this.#totalMicros;
    return { micros, calls: this.#calls, totalMicros: this.#totalMicros, isNews };
  }
}

/** Whether the counts cover exactly one prompt, and exclude input from the provider's own tools. */
function isOnePrompt({ parts, summedChoices, webSearches, mapsSearches, fileSearches }: Usage): boolean {
  return parts === undefined && !summedChoices && !webSearches && !mapsSearches && !fileSearches;
}

function hasCachePrice({ guessedFrom, cachedInputMicrosPerMTok, inputMicrosPerMTok }: Price): boolean {
  return guessedFrom === undefined && cachedInputMicrosPerMTok < inputMicrosPerMTok;
}

function lifetimeOf({ cacheWriteTokens, hourCacheWriteTokens }: Usage): number {
  return cacheWriteTokens > 0 && hourCacheWriteTokens === cacheWriteTokens ? HOUR_LIFETIME_MS : LIFETIME_MS;
}

/**
 * Returns how much the call would have saved if `missed` more tokens had been read from the cache. Those tokens are
 * deducted from cache writes first, because writes follow reads in a prompt.
 */
function lostMicros(price: Price, usage: Usage, missed: number): number {
  const paid = { ...usage, media: undefined };
  const written = Math.min(missed, usage.cacheWriteTokens);
  const withHit = {
    ...paid,
    cacheReadTokens: usage.cacheReadTokens + missed,
    cacheWriteTokens: usage.cacheWriteTokens - written,
    inputTokens: usage.inputTokens - (missed - written),
  };
  return Math.max(0, costMicros(price, paid) - costMicros(price, withHit));
}
