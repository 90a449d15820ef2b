// Totals the cost of a finished batch for each model. It uses the batch prices that applied when the batch started.

import * as z from 'zod/mini';
import { countedTokens, totalInputTokens } from '../../../core/call/counted-tokens.ts';
import { isPlausible } from '../../../core/call/plausible-usage.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { costMicros } from '../../../core/prices/bill.ts';
import { findRequested } from '../../../core/prices/model-names.ts';
import { isGuess } from '../../../core/prices/price.ts';
import { NO_TOKENS } from '../../../core/prices/quote.ts';
import { CallPricing } from '../meter/call-pricing.ts';
import type { MeteredUsage } from '../meter/meter.ts';
import type { PriceSource } from '../meter/prices.ts';
import { toModelCall } from '../model-call.ts';
import type { TotalUsage } from './batch-api.ts';
import { BATCH_TIER, toFlatPrice } from './batch-cost.ts';
import type { BatchInput } from './batch-input.ts';

/** The minimum prompt length that OpenAI caches. */
const MIN_CACHED_TOKENS = 1_024;

/** The schema of the details stored with an open batch. The process that later settles the batch reads them. */
export const BATCH_DETAILS = z.object({
  endpoint: z.string(),
  requests: z.number(),
  /** The longest prompt in tokens; absent if the requests do not contain all of their input. */
  longestPrompt: z.optional(z.number()),
  /** Whether provider tool fees or other models may add to the requested model's token cost. */
  hasExtras: z.boolean(),
});

export type BatchDetails = z.infer<typeof BATCH_DETAILS>;

export function toDetails({ endpoint, requests, models }: BatchInput): BatchDetails {
  const hidesInput = models.some(({ hasMedia, hasReferences }) => hasMedia || hasReferences);
  const lengths = models.flatMap(({ sizes }) => sizes.map(({ longestPrompt }) => longestPrompt));
  return {
    endpoint,
    requests,
    longestPrompt: hidesInput ? undefined : Math.max(...lengths),
    hasExtras: models.length > 1 || models.some(({ isUnbounded }) => isUnbounded),
  };
}

/** A batch that has started. */
export type StartedBatch = {
  /** The model names used in the batch's requests. */
  readonly models: readonly string[];
  readonly details: BatchDetails;
  readonly startedMs: number;
  readonly isRegional: boolean;
};

type Part = Pick<MeteredUsage, 'usage' | 'spendMicros' | 'isPriceGuessed'>;

export class BatchBill {
  readonly #batch: StartedBatch;
  readonly #prices: PriceSource;
  readonly #pricings = new Map<string, CallPricing>();
  readonly #sums = new Map<string, Part>();

  constructor(batch: StartedBatch, prices: PriceSource) {
    this.#batch = batch;
    this.#prices = { of: (model, call) => prices.of(model, call), wallMs: () => batch.startedMs };
  }

  /** The usage so far, in the order of the batch's models. */
  get usage(): MeteredUsage[] {
    return this.#batch.models.map((model) => {
      const sum = this.#sumOf(model);
      return { ...sum, tokens: countedTokens(sum.usage) };
    });
  }

  /** Adds the usage of one request. */
  addRequest(usage: Usage): void {
    const model = this.#requestedAs(usage.model);
    // OpenAI's batch results report the default tier, so override it.
    const whole = this.#pricingOf(model).toMeteredUsage({ ...usage, tier: BATCH_TIER });
    if (whole.byModel === undefined) this.#add(model, whole);
    for (const part of whole.byModel ?? [])
      this.#add(this.#requestedAs(part.served), { ...part, isPriceGuessed: whole.isPriceGuessed === true });
  }

  /**
   * Adds the total usage of all requests. Returns false, and adds nothing, if the cost cannot be computed from the
   * total alone.
   */
  addTotal({ usage, showsCacheWrites }: TotalUsage): boolean {
    const { models, details, isRegional } = this.#batch;
    if (details.hasExtras || !isPlausible(usage)) return false;
    const [model = ''] = models;
    const price = this.#pricingOf(model).priceOf(usage.model, BATCH_TIER);
    if (price === undefined) {
      this.#add(model, { usage, spendMicros: undefined });
      return true;
    }
    const longest = Math.min(details.longestPrompt ?? Number.POSITIVE_INFINITY, totalInputTokens(usage));
    const flat = toFlatPrice(price, 0);
    const { longContext } = price.tiers.get(BATCH_TIER) ?? price;
    const mayBeLong = longContext.some(({ aboveInputTokens }) => longest > aboveInputTokens);
    const hidesWrites =
      !showsCacheWrites &&
      longest >= MIN_CACHED_TOKENS &&
      flat.cacheWriteMicrosPerMTok !== flat.inputMicrosPerMTok;
    if (mayBeLong || hidesWrites || flat.media !== undefined) return false;
    const spendMicros = costMicros(flat, { ...usage, isRegional });
    this.#add(model, { usage, spendMicros, isPriceGuessed: isGuess(price, BATCH_TIER) });
    return true;
  }

  #sumOf(model: string): Part {
    return this.#sums.get(model) ?? { usage: { ...NO_TOKENS, tier: BATCH_TIER }, spendMicros: 0 };
  }

  #add(model: string, { usage, spendMicros, isPriceGuessed }: Part): void {
    const sum = this.#sumOf(model);
    this.#sums.set(model, {
      usage: {
        inputTokens: sum.usage.inputTokens + usage.inputTokens,
        cacheReadTokens: sum.usage.cacheReadTokens + usage.cacheReadTokens,
        cacheWriteTokens: sum.usage.cacheWriteTokens + usage.cacheWriteTokens,
        outputTokens: sum.usage.outputTokens + usage.outputTokens,
        tier: BATCH_TIER,
      },
      spendMicros:
        sum.spendMicros === undefined || spendMicros === undefined
          ? undefined
          : sum.spendMicros + spendMicros,
      isPriceGuessed: sum.isPriceGuessed === true || isPriceGuessed === true,
    });
  }

  /**
   * Maps the model in a result to the most similar requested model name. The names may differ, because a result can
   * report the target of an alias.
   */
  #requestedAs(served = ''): string {
    const { models } = this.#batch;
    return (
      findRequested(served, models) ??
      models.reduce((best, each) => (commonLength(each, served) > commonLength(best, served) ? each : best))
    );
  }

  #pricingOf(model: string): CallPricing {
    const { models, isRegional } = this.#batch;
    return this.#pricings.getOrInsertComputed(model, () => {
      const others = models.filter((other) => other !== model);
      const call = toModelCall({
        model,
        otherModels: others.map((other) => ({ model: other, role: 'helper' })),
        imageModel: others.find((other) => other.includes('image')),
        user: undefined,
        session: undefined,
        maxOutputTokens: undefined,
        features: undefined,
      });
      return new CallPricing(this.#prices, call, {
        stream: false,
        background: true,
        body: undefined,
        isRegional,
      });
    });
  }
}

function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
