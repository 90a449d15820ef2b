// The meter for model calls. It prices the estimate before a call and the provider's report after it.

import {
  createModelCost,
  createRequestCost,
  type OutputCap,
  type OutputPrice,
} from '../../../core/call/cost.ts';
import { countedTokens, totalInputTokens } from '../../../core/call/counted-tokens.ts';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import type { Usage } from '../../../core/call/usage.ts';
import type { EstimateInput, Estimator } from '../../../core/estimate/estimator.ts';
import type { InputFeatures } from '../../../core/estimate/features.ts';
import { seenOutputTokens } from '../../../core/estimate/seen-output.ts';
import { atHighestRates } from '../../../core/prices/media-bill.ts';
import { isGuess, type Price } from '../../../core/prices/price.ts';
import { NO_TOKENS, type Purchase, purchaseOf, type Quote } from '../../../core/prices/quote.ts';
import { type ServiceClass, spendOf, strictPriceOf } from '../../../core/prices/spend.ts';
import type { StrictCaps } from '../../../lib/agent-env/call-settings.ts';
import type { OutputField } from '../protocol.ts';
import { CallPricing } from './call-pricing.ts';
import { guessUsage, obeyedCap } from './guessed-usage.ts';
import type { EstimateError, Meter, MeteredModelCall, MeteredUsage } from './meter.ts';
import type { PriceSource } from './prices.ts';

const NO_USAGE: MeteredUsage = { usage: NO_TOKENS, tokens: countedTokens(NO_TOKENS), spendMicros: 0 };

type Terms = Omit<MeteredModelCall, 'reported' | 'progress' | 'guessed'>;

/** Creates a meter that trains `estimator`. Each call is charged at the `prices` that applied when the call started. */
export function createModelMeter(
  estimator: Estimator,
  prices: PriceSource,
  strictCaps: StrictCaps = 'lower',
): Meter {
  const isLowering = strictCaps === 'lower';
  return {
    open: (call, request, agent) => {
      const { model, features, maxOutputTokens, tier, isUnbounded, conversation, previousResponseId } = call;
      const { body, stream, background, isRegional, output } = request;
      const pricing = new CallPricing(prices, call, request);
      const listed = pricing.priceOf(undefined, tier);
      const price = listed?.isWithoutTokens ? undefined : listed;
      const input: EstimateInput = {
        agent,
        model,
        conversation,
        previousResponseId,
        features,
        bodyBytes: body?.length ?? 0,
        maxOutputTokens,
        modelMaxOutputTokens: price?.maxOutputTokens,
        choices: output?.answers,
        isUnbounded: isUnbounded || call.whyUnbounded !== undefined,
      };
      if (call.quote !== undefined) return openQuotedCall(call.quote, listed, pricing);
      const service = { tier, isRegional, hasMediaInput: features === undefined || features.media > 0 };
      return openCall(estimator, { price, service, pricing }, input, {
        showsOutput: stream && !background,
        output: isLowering ? output : undefined,
        isUnbounded: (isLowering && isUnbounded) || call.whyUnbounded !== undefined,
        why: call.whyUnbounded,
      });
    },
  };
}

/** The pricing of one call: the expected price, and the price of its actual usage. */
type CallPrice = {
  readonly price: Price | undefined;
  readonly service: ServiceClass;
  readonly pricing: CallPricing;
};

type CallShape = Pick<MeteredModelCall, 'isUnbounded' | 'why'> & {
  /** Whether all output is visible as it is generated. */
  readonly showsOutput: boolean;
  readonly output: OutputField | undefined;
};

/**
 * Starts metering a call. Nothing here may retain the body, because a background call is metered long after its
 * exchange has ended.
 */
function openCall(
  estimator: Estimator,
  { price, service, pricing }: CallPrice,
  input: EstimateInput,
  { showsOutput, output, isUnbounded, why }: CallShape,
): MeteredModelCall {
  const estimate = estimator.estimate(input);
  const withInput = (outputTokens: number) => {
    const { input: inputTokens, cacheReads: cacheReadTokens } = estimate.typical;
    return { inputTokens, cacheReadTokens, cacheWriteTokens: 0, outputTokens };
  };
  const toLearnedUse = (outputTokens: number): MeteredUsage => {
    const usage = withInput(outputTokens);
    return pricing.toMeteredUsage(price ? atHighestRates(price, usage, false) : usage);
  };
  let silentMs = 0;
  let ranForMs = 0;
  return {
    cost: createModelCost(estimate, price && spendOf(price, estimate, service)),
    isUnbounded,
    why,
    output: output && new EstimatedCap(estimator, { input, estimate, price, service }, output),
    metering: price === undefined ? 'without-price' : 'complete',
    isPriceGuessed: price && isGuess(price, service.tier),
    reported: (usage, isCut) => {
      // Summed usage counts the prompt once per choice, which would skew the estimator.
      const ratio = usage.summedChoices ? undefined : estimator.learn(input, usage, isCut);
      if (ratio !== undefined) estimator.learnSpeed(input, usage.outputTokens, ranForMs);
      return {
        use: pricing.toMeteredUsage(usage),
        error: ratio === undefined ? undefined : toError(input.features, ratio, estimate, usage),
      };
    },
    progress: (outputBytes, ranMs, mostOutput, leastTokens) => {
      const most = obeyedCap(mostOutput, outputBytes);
      const seen = Math.min(seenOutputTokens(outputBytes), most);
      // Hidden thinking can only be estimated from the elapsed time.
      if (outputBytes === 0) silentMs = ranMs;
      const hiddenTokens = estimator.unseenOutput(input, silentMs);
      ranForMs = ranMs;
      return {
        used: leastTokens === undefined ? toLearnedUse(seen) : pricing.toMeteredUsage(withInput(leastTokens)),
        held: toLearnedUse(Math.min(estimator.outputToReserve(input, hiddenTokens + seen), most)),
      };
    },
    produced: showsOutput
      ? (outputTokens) => pricing.toMeteredUsage({ ...NO_TOKENS, outputTokens })
      : undefined,
    guessed: (outputBytes, cut, mostOutput, cutOff) => {
      const call = { estimator, input, estimate, price, service, showsOutput, silentMs };
      return pricing.toMeteredUsage(guessUsage(call, { outputBytes, cut, mostOutput, cutOff }));
    },
  };
}

const NO_PRICE: OutputPrice = { inputMicros: 0, outputMicrosPerMTok: 0 };

type CappedEstimate = Pick<CallPrice, 'price' | 'service'> & {
  readonly input: EstimateInput;
  readonly estimate: TokenEstimate;
};

/**
 * The output cap of a call. Its minimums and price are computed only if the cap must be lowered. This is a class
 * because every call creates one, and an object literal with getters takes microseconds to create.
 */
class EstimatedCap implements OutputCap {
  readonly tokens: number;
  readonly isKept: boolean;
  readonly #estimator: Estimator;
  readonly #call: CappedEstimate;
  readonly #field: OutputField;

  constructor(estimator: Estimator, call: CappedEstimate, field: OutputField) {
    const { input, estimate } = call;
    this.tokens = estimate.strict.output;
    this.isKept = input.maxOutputTokens !== undefined || input.modelMaxOutputTokens !== undefined;
    this.#estimator = estimator;
    this.#call = call;
    this.#field = field;
  }

  get least(): number {
    return this.#atLeast('alone');
  }

  get leastBeside(): number {
    return this.#atLeast('beside');
  }

  get price(): OutputPrice {
    const { price, estimate, service } = this.#call;
    return price === undefined ? NO_PRICE : strictPriceOf(price, estimate, service);
  }

  #atLeast(when: 'alone' | 'beside'): number {
    const { answers, least } = this.#field;
    const useful = this.#estimator.usefulOutput(this.#call.input, when);
    return Math.min(this.tokens, Math.max(useful, answers * least));
  }
}

function toError(
  features: InputFeatures | undefined,
  inputRatio: number,
  { typical }: TokenEstimate,
  { outputTokens }: Usage,
): EstimateError {
  return {
    text: features === undefined ? 'unseen' : dominantTextKind(features),
    input: Math.abs(inputRatio - 1),
    output: outputTokens === 0 ? undefined : Math.abs(typical.output - outputTokens) / outputTokens,
  };
}

function dominantTextKind({
  proseBytes,
  codeBytes,
  nonAsciiBytes,
  references,
}: InputFeatures): EstimateError['text'] {
  if (references !== undefined) return 'unseen';
  if (nonAsciiBytes > proseBytes && nonAsciiBytes > codeBytes) return 'non_ascii';
  return codeBytes > proseBytes ? 'code' : 'prose';
}

/**
 * Meters a call that is priced from its request. Every limit reserves the call's maximum cost, because such calls are
 * rare and expensive. A call that ends without a report is also charged that maximum, because the provider finishes an
 * image even if the client has disconnected.
 */
function openQuotedCall(quote: Quote, price: Price | undefined, pricing: CallPricing): MeteredModelCall {
  const purchase = purchaseOf(quote, price);
  const most =
    purchase === undefined ? { ...NO_USAGE, spendMicros: undefined } : pricing.toMeteredUsage(purchase.most);
  const toReported = (usage: Usage): MeteredUsage => {
    const sold = purchase?.most.sold && (usage.sold ?? purchase.most.sold);
    // The cost cannot be computed from a report that uses a unit other than the model's billing unit.
    const isInOtherUnits = sold === undefined && usage.sold !== undefined && totalInputTokens(usage) === 0;
    return isInOtherUnits ? most : pricing.toMeteredUsage({ ...usage, sold });
  };
  return {
    ...(purchase === undefined
      ? { cost: createRequestCost(), metering: 'unreadable', why: quote.why }
      : toTerms(purchase, pricing.toMeteredUsage(purchase.expected), most)),
    reported: (usage) => ({ use: toReported(usage), error: undefined }),
    progress: () => ({ used: NO_USAGE, held: most }),
    guessed: (_outputBytes, cut) => (cut === undefined || quote.hasSeveralReports ? most : toReported(cut)),
  };
}

function toTerms(
  { whyUnbounded, isWithoutTokens }: Purchase,
  expected: MeteredUsage,
  most: MeteredUsage,
): Terms {
  const isExact = isWithoutTokens && whyUnbounded === undefined;
  const known = isExact ? most : NO_USAGE;
  const spend =
    most.spendMicros === undefined
      ? undefined
      : {
          learned: most.spendMicros,
          strict: most.spendMicros,
          typical: expected.spendMicros ?? 0,
          knownLearned: known.spendMicros ?? 0,
          knownStrict: most.spendMicros,
        };
  const tokens = { learned: most.tokens, strict: most.tokens, typical: expected.tokens, known: known.tokens };
  return {
    cost: createModelCost({ ...tokens, outputBounded: true }, spend),
    metering: spend === undefined ? 'without-price' : 'complete',
    isPriceGuessed: most.isPriceGuessed,
    isExact,
    isWithoutTokens,
    isUnbounded: whyUnbounded !== undefined,
    why: whyUnbounded,
  };
}
