// Prices what one model call used, at the prices of the moment at which it began.

import { countedTokens } from '../../../core/call/counted-tokens.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { billMicros } from '../../../core/prices/bill.ts';
import { isGuess, type Price } from '../../../core/prices/price.ts';
import type { CallFacts, Seller } from '../protocol.ts';
import type { MeteredUse, MeterRequestFacts } from './meter.ts';
import type { PriceSource } from './prices.ts';

/** The model whose price the images of a tool have, if the request names none. */
const TOOL_IMAGE_MODEL = 'chatgpt-image-latest';

/** A background call is priced long after its exchange has ended, so this keeps nothing of the request but names. */
export class CallPricing {
  readonly #prices: PriceSource;
  readonly #model: string;
  readonly #imageModel: string;
  readonly #seller: Seller | undefined;
  readonly #isRegional: boolean;
  readonly #unpriced: 'deny' | undefined;
  readonly #wallMs: number;

  constructor(prices: PriceSource, call: CallFacts, { seller, isRegional }: MeterRequestFacts) {
    this.#prices = prices;
    this.#model = call.model;
    this.#imageModel = call.imageModel ?? TOOL_IMAGE_MODEL;
    this.#seller = seller;
    this.#isRegional = isRegional;
    // A family's price says little about an image or a second, and no answer will correct it.
    this.#unpriced = call.quote && 'deny';
    this.#wallMs = prices.wallMs();
  }

  /** The price of the call, if this model served it in this tier. */
  priceOf(served: string | undefined, tier: string | undefined): Price | undefined {
    const call = { served, tier, seller: this.#seller, unpriced: this.#unpriced, wallMs: this.#wallMs };
    return this.#prices.of(this.#model, call);
  }

  /** A cost that the answer reports counts only at a seller that bills by it. */
  toUse(usage: Usage): MeteredUse {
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
      spendMicros +=
        billMicros(usage.imageTool, () =>
          noted(this.#prices.of(this.#imageModel, { wallMs: this.#wallMs })),
        ) ?? 0;
    return { usage, tokens: countedTokens(usage), spendMicros, isPriceGuessed };
  }
}
