// Finds the list price behind a name in LiteLLM's `model_list`. In front of LiteLLM, Flyball sees only that alias.

import { PriceBook } from '../../core/prices/list/price-book.ts';
import { BUILT_IN, PriceList } from '../../core/prices/list/price-list.ts';
import { FREE, type Price, type Rates } from '../../core/prices/price.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { modelOf, upstreamsOf } from './litellm-models.ts';
import type { SourceValue } from './source-value.ts';
import { type DraftPrice, toWritten } from './translation.ts';

/** Stands for the address of a provider that has no default one. It is never contacted. */
const OWN_SERVER = 'http://localhost';

type ListPrice = { readonly price: Price; readonly entry: DraftPrice };

export class AliasPrices {
  readonly #book = new PriceBook(new PriceList(BUILT_IN));
  readonly #wallMs = Date.now();

  /**
   * Returns the entry of a price table for an alias, or why it gets none. LiteLLM may choose any of its deployments, so
   * the most expensive one counts. The entry is the alias itself if the built-in price applies.
   */
  find(
    alias: string,
    deployments: readonly SourceValue[],
  ): { readonly entry: DraftPrice } | { readonly problem: string } {
    const prices = deployments.flatMap((deployment) => this.#priceOf(deployment) ?? []);
    const [highest] = prices.sort((a, b) => costOf(b.price) - costOf(a.price));
    const listed = this.#book.listed(alias)?.at(this.#wallMs);
    if (highest === undefined || prices.length < deployments.length)
      return listed
        ? { entry: alias }
        : {
            problem: `no price is known for the model behind "${alias}", so a dollar limit denies its calls or guesses their cost: set its model_info.base_model`,
          };
    // An entry applies at every upstream, so it would also lower the price of the real model with this name.
    if (listed !== undefined && costOf(highest.price) < costOf(listed))
      return {
        problem: `"${alias}" keeps its list price, which is higher than that of its deployments: set their prices, or model_info.base_model`,
      };
    return highest;
  }

  #priceOf(deployment: SourceValue): ListPrice | undefined {
    const { provider, model } = modelOf(deployment);
    const [upstream] = upstreamsOf(provider) ?? [];
    const service = PROVIDERS.find(({ name }) => name === upstream);
    const seller = service?.sellerAt?.(service.url ?? new URL(OWN_SERVER));
    if (seller?.billing === 'time' && !seller.paidModels?.test(model))
      return { price: FREE, entry: toEntry(FREE) };
    const price = this.#book.listed(model, seller?.name)?.at(this.#wallMs);
    if (price === undefined) return undefined;
    // A name follows price updates and keeps tiers and media prices, but cannot refer to a seller's own price.
    const atMaker = this.#book.listed(model)?.at(this.#wallMs);
    if (atMaker !== undefined && costOf(atMaker) === costOf(price)) return { price, entry: model };
    return price.isWithoutTokens ? undefined : { price, entry: toEntry(price) };
  }
}

function costOf({ inputMicrosPerMTok, outputMicrosPerMTok }: Rates): number {
  return inputMicrosPerMTok + outputMicrosPerMTok;
}

function toEntry(price: Price): DraftPrice {
  const [long] = price.longContext;
  return {
    ...toTokenPrices(price),
    cachedInputPerMTok: toWritten('USD', price.cachedInputMicrosPerMTok),
    cacheWritePerMTok: toWritten('USD', price.cacheWriteMicrosPerMTok),
    hourCacheWritePerMTok: toWritten('USD', price.hourCacheWriteMicrosPerMTok),
    ...(long && { longContext: { aboveInputTokens: long.aboveInputTokens, ...toTokenPrices(long) } }),
  };
}

function toTokenPrices(rates: Rates): Record<string, number | string> {
  return {
    inputPerMTok: toWritten('USD', rates.inputMicrosPerMTok),
    outputPerMTok: toWritten('USD', rates.outputMicrosPerMTok),
  };
}
