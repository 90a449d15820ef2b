// Prices a model call's usage at the prices in effect when it started.

import { countedTokens } from '../../../core/call/counted-tokens.ts';
import type { ModelUsage } from '../../../core/call/other-models.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { billMicros } from '../../../core/prices/bill.ts';
import { findRequested } from '../../../core/prices/model-names.ts';
import { isGuess, type Price } from '../../../core/prices/price.ts';
import type { CallFacts, Seller } from '../protocol.ts';
import { modelsBeside, TOOL_IMAGE_MODEL } from '../read-request/other-models.ts';
import type { MeteredUsage, MeterRequestFacts } from './meter.ts';
import type { PriceSource } from './prices.ts';

/**
 * Prices one call. It retains only names from the request, because a background call is priced long after its exchange
 * has ended.
 */
export class CallPricing {
  readonly #prices: PriceSource;
  readonly #model: string;
  /** All models of the request; undefined if it has only one. */
  readonly #models: readonly string[] | undefined;
  readonly #imageModel: string;
  readonly #seller: Seller | undefined;
  readonly #mayBeSelfHosted: boolean | undefined;
  readonly #isRegional: boolean;
  readonly #unpriced: 'deny' | undefined;
  readonly #wallMs: number;

  constructor(
    prices: PriceSource,
    call: CallFacts,
    { seller, isRegional, mayBeSelfHosted }: MeterRequestFacts,
  ) {
    this.#prices = prices;
    this.#model = call.model;
    const others = modelsBeside(call);
    this.#models = others && [call.model, ...others.map(({ model }) => model)];
    this.#imageModel = call.imageModel ?? TOOL_IMAGE_MODEL;
    this.#seller = seller;
    this.#mayBeSelfHosted = mayBeSelfHosted;
    this.#isRegional = isRegional;
    // Never guess a per-image or per-second price. The prices of related models are a poor guide, and the response will
    // not correct the guess.
    this.#unpriced = call.quote && 'deny';
    this.#wallMs = prices.wallMs();
  }

  /** Returns the price of the call for the given serving model and tier. */
  priceOf(served: string | undefined, tier: string | undefined): Price | undefined {
    const call = {
      served,
      tier,
      seller: this.#seller,
      mayBeSelfHosted: this.#mayBeSelfHosted,
      unpriced: this.#unpriced,
      wallMs: this.#wallMs,
    };
    return this.#prices.of(this.#requestedAs(served) ?? this.#model, call);
  }

  #requestedAs(served: string | undefined): string | undefined {
    return served === undefined || this.#models === undefined
      ? undefined
      : findRequested(served, this.#models);
  }

  toMeteredUsage(usage: Usage): MeteredUsage {
    const whole = this.#priced(usage);
    return this.#models === undefined ? whole : { ...whole, byModel: this.#byModel(whole) };
  }

  /**
   * Splits usage by model. Anything unattributed, such as search fees, goes to the model that generated the response.
   */
  #byModel({ usage, spendMicros }: MeteredUsage): ModelUsage[] {
    const { model: served, parts = [], imageTool, tier, isRegional } = usage;
    const beside = parts
      .filter(({ model = served }) => model !== served)
      .map((part) => this.#toPart(part, this.#priced({ ...part, tier, isRegional }).spendMicros, true));
    const rest = (name: 'inputTokens' | 'cacheReadTokens' | 'cacheWriteTokens' | 'outputTokens'): number =>
      Math.max(
        0,
        beside.reduce((tokens, part) => tokens - part.usage[name], usage[name]),
      );
    const own = {
      model: served,
      inputTokens: rest('inputTokens'),
      cacheReadTokens: rest('cacheReadTokens'),
      cacheWriteTokens: rest('cacheWriteTokens'),
      outputTokens: rest('outputTokens'),
    };
    if (imageTool !== undefined) {
      const micros = billMicros(imageTool, () => this.#imagePrice());
      beside.push(this.#toPart({ ...imageTool, model: this.#imageModel }, micros, true));
    }
    const besideMicros = beside.reduce((sum, part) => sum + (part.spendMicros ?? 0), 0);
    return [this.#toPart(own, spendMicros && Math.max(0, spendMicros - besideMicros), false), ...beside];
  }

  #toPart(usage: Usage, spendMicros: number | undefined, isBeside: boolean): ModelUsage {
    const served = usage.model;
    const requested = this.#requestedAs(served);
    return { requested, served, isBeside, usage, tokens: countedTokens(usage), spendMicros };
  }

  #imagePrice(): Price | undefined {
    return this.#prices.of(this.#imageModel, { wallMs: this.#wallMs });
  }

  /** Uses the cost reported in the response only if the provider bills that amount. */
  #priced(usage: Usage): MeteredUsage {
    let isPriceGuessed = false;
    const noted = (price: Price | undefined, tier?: string): Price | undefined => {
      isPriceGuessed ||= price !== undefined && isGuess(price, tier);
      return price;
    };
    let spendMicros =
      (this.#seller?.billing === 'reported' ? usage.reportedMicros : undefined) ??
      billMicros(this.#isRegional ? { ...usage, isRegional: true } : usage, (served) =>
        noted(this.priceOf(served, usage.tier), usage.tier),
      );
    if (spendMicros !== undefined && usage.imageTool !== undefined)
      spendMicros += billMicros(usage.imageTool, () => noted(this.#imagePrice())) ?? 0;
    return { usage, tokens: countedTokens(usage), spendMicros, isPriceGuessed };
  }
}
