// Computes the maximum cost of a batch. Every limit reserves that amount, because a batch can be neither capped nor
// stopped once it has started.

import { createModelCost, type SpendEstimate } from '../../../core/call/cost.ts';
import type { CountedTokens } from '../../../core/call/counted-tokens.ts';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import { quoteModel } from '../../../core/decide/deny.ts';
import { UNBOUNDED_OUTPUT_TOKENS } from '../../../core/estimate/estimator.ts';
import { isGuess, type Price } from '../../../core/prices/price.ts';
import { NO_TOKENS } from '../../../core/prices/quote.ts';
import { spendOf } from '../../../core/prices/spend.ts';
import type { MeteredModelCall } from '../meter/meter.ts';
import type { PriceSource } from '../meter/prices.ts';
import { toModelCall } from '../model-call.ts';
import type { CallFacts } from '../protocol.ts';
import type { BatchInput, ModelInput, SizeClass } from './batch-input.ts';

export const BATCH_TIER = 'batch';

/**
 * Returns a flat price with the batch rates for this prompt length. A flat price can be applied to the summed tokens of
 * many requests.
 */
export function toFlatPrice(price: Price, promptTokens: number): Price {
  const tier = price.tiers.get(BATCH_TIER) ?? price;
  const rates = tier.longContext.findLast(({ aboveInputTokens }) => promptTokens > aboveInputTokens) ?? tier;
  return { ...price, ...rates, longContext: [], tiers: new Map() };
}

/**
 * Combines all requests for one model into a single call. If every request has an output cap, the call's cap is their
 * sum.
 */
export function toBatchCall({ user, session }: BatchInput, { model, sizes }: ModelInput): CallFacts {
  const isCapped = sizes.every(({ uncapped }) => uncapped === 0);
  const maxOutputTokens = isCapped
    ? sizes.reduce((sum, { outputTokens }) => sum + outputTokens, 0)
    : undefined;
  return toModelCall({ model, user, session, maxOutputTokens, tier: BATCH_TIER, features: undefined });
}

/**
 * Meters the requests for one model as one call. `isRegional` means that the upstream bills a surcharge for every call.
 */
export function meterBatch(input: ModelInput, prices: PriceSource, isRegional: boolean): MeteredModelCall {
  const listed = prices.of(input.model, { tier: BATCH_TIER });
  const price = listed?.isWithoutTokens ? undefined : listed;
  const service = { isRegional: isRegional || input.isRegional, hasMediaInput: input.hasMedia };
  const sum = (of: (size: SizeClass) => number): number =>
    input.sizes.reduce((total, size) => total + of(size), 0);
  const outputOf = ({ outputTokens, uncapped }: SizeClass): number =>
    outputTokens + uncapped * (price?.maxOutputTokens ?? UNBOUNDED_OUTPUT_TOKENS);
  const tokens = toTokens(
    sum(({ inputTokens }) => inputTokens),
    sum(outputOf),
  );
  const spendMicros =
    price &&
    sum((size) => {
      const estimate = toExactEstimate(toTokens(size.inputTokens, outputOf(size)));
      // The cost of each request is rounded up to a micro-dollar.
      return spendOf(toFlatPrice(price, size.longestPrompt), estimate, service).strict + size.requests;
    });
  const usage = { ...NO_TOKENS, inputTokens: tokens.input, outputTokens: tokens.output, tier: BATCH_TIER };
  const most = { usage, tokens, spendMicros };
  const lacksCap = price?.maxOutputTokens === undefined && sum(({ uncapped }) => uncapped) > 0;
  return {
    cost: createModelCost(
      toExactEstimate(tokens),
      spendMicros === undefined ? undefined : exactSpend(spendMicros),
    ),
    metering: price === undefined ? 'without-price' : 'complete',
    isPriceGuessed: price && isGuess(price, BATCH_TIER),
    isUnbounded: input.isUnbounded || lacksCap,
    why:
      lacksCap && !input.isUnbounded
        ? `The limit is strict, and the longest response of ${quoteModel(input.model)} is unknown: set an output cap in each request of the batch.`
        : undefined,
    reported: () => ({ use: most, error: undefined }),
    progress: () => ({ used: { tokens: toTokens(0, 0), spendMicros: 0 }, held: most }),
    guessed: () => most,
  };
}

function toTokens(input: number, output: number): CountedTokens {
  return { input, cacheReads: 0, output };
}

/** Marks the tokens as exact, so that they are never clamped to a limit's remaining capacity. */
function toExactEstimate(tokens: CountedTokens): TokenEstimate {
  return { learned: tokens, typical: tokens, strict: tokens, known: tokens, outputBounded: true };
}

function exactSpend(micros: number): SpendEstimate {
  return { learned: micros, strict: micros, typical: micros, knownLearned: micros, knownStrict: micros };
}
