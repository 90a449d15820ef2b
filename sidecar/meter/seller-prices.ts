// The prices of models at a `Seller`. The same model has another price at each of them.

import { UNREADABLE_MODEL } from '../../core/call/call.ts';
import { parsePriceTable } from '../../core/price/parse-price-table.ts';
import { type Price, type PriceTable, priceOf } from '../../core/price/price-table.ts';
import { createSimilarPrices } from '../../core/price/similar-price.ts';
import type { Seller } from '../protocol/protocol.ts';
import { builtInPrices, sellerPrices } from './price-file.ts';

/** The prices that apply at any upstream. */
export type GeneralPrices = {
  listed(model: string): Price | undefined;
  guessed(model: string): Price | undefined;
  /** False if a model without its own price has none. */
  readonly mayGuess: boolean;
};

/** The most names for which something is remembered. It is bounded because callers choose the names. */
const MAX_REMEMBERED = 1_000;

/** Until an answer has named its model or its cost, an unknown model costs as much as this expensive one. */
const FOR_UNKNOWN = 'gpt-4';

/** Azure's name for text-embedding-ada-002. */
const ADA = 'ada';

type List = { readonly table: PriceTable; readonly similar: ReturnType<typeof createSimilarPrices> };

export class SellerPrices {
  /** The user's price file alone; undefined if there is none. */
  readonly #own: PriceTable | undefined;
  readonly #hasLists: boolean;
  readonly #general: GeneralPrices;
  readonly #lists = new Map<string, List | undefined>();
  readonly #guesses = new Map<string, Price | undefined>();
  /** By upstream, the model that last served each deployment. */
  readonly #deployments = new WeakMap<Seller, Map<string, string>>();
  #free: Price | undefined;

  constructor(prices: PriceTable, general: GeneralPrices) {
    const isBuiltIn = prices === builtInPrices();
    this.#own = isBuiltIn ? undefined : { ...prices, extended: undefined };
    this.#hasLists = isBuiltIn || prices.extended !== undefined;
    this.#general = general;
  }

  /** The user's price wins, then the seller's list, then the price of that model elsewhere, then a guess. */
  priceOf(seller: Seller, model: string, served: string): Price | undefined {
    const actual = seller.billing === 'deployment' ? this.#modelOf(seller, model, served) : served;
    const own = this.#ownPrice(seller, actual) ?? this.#ownPrice(seller, model);
    if (own !== undefined) return own;
    if (seller.billing === 'time') return this.#freePrice;
    const listed = this.#listed(seller, actual) ?? this.#listed(seller, model);
    if (listed !== undefined) return listed;
    const guessed = this.#guessed(seller, actual) ?? this.#guessed(seller, model);
    const isToldLater = seller.billing !== 'list' && this.#general.mayGuess;
    return guessed ?? (isToldLater ? this.#general.listed(FOR_UNKNOWN) : undefined);
  }

  #ownPrice({ name }: Seller, model: string): Price | undefined {
    const own = this.#own;
    return (
      own && (own.models.get(`${name}/${model}`) ?? priceOf(own, model) ?? priceOf(own, `${name}/${model}`))
    );
  }

  #listed(seller: Seller, model: string): Price | undefined {
    const list = this.#listOf(seller);
    // OpenRouter writes `anthropic/claude-opus-4.5:nitro`. Its answer corrects the price of the variant.
    const name = seller.billing === 'reported' ? model.replace(/:.*/, '') : model;
    const atMaker = name
      .replace(/^(?:openai|google)\//, '')
      .replace(/^anthropic\/(.*?)(?:\.(\d+))?$/, toClaude);
    return (list && priceOf(list.table, name)) ?? this.#general.listed(atMaker);
  }

  #guessed(seller: Seller, model: string): Price | undefined {
    if (!this.#general.mayGuess || model === UNREADABLE_MODEL) return this.#general.guessed(model);
    const key = `${seller.name}/${model}`;
    if (!this.#guesses.has(key)) remember(this.#guesses, key, this.#listOf(seller)?.similar(model)?.price);
    return this.#guesses.get(key) ?? this.#general.guessed(model);
  }

  #listOf({ name }: Seller): List | undefined {
    if (!this.#lists.has(name)) {
      const table = this.#hasLists ? sellerPrices(name) : undefined;
      this.#lists.set(name, table && { table, similar: createSimilarPrices(table) });
    }
    return this.#lists.get(name);
  }

  /** Learns the model of a deployment from an answer, and returns the last one that is known. */
  #modelOf(seller: Seller, deployment: string, served: string): string {
    const known = this.#deployments.get(seller) ?? new Map<string, string>();
    this.#deployments.set(seller, known);
    if (served !== deployment && served !== '')
      remember(known, deployment, served === ADA ? 'text-embedding-ada' : served);
    return known.get(deployment) ?? deployment;
  }

  get #freePrice(): Price | undefined {
    if (this.#free !== undefined) return this.#free;
    const parsed = parsePriceTable({
      date: '2026-01-01',
      models: {
        free: {
          inputPerMTok: '0',
          outputPerMTok: '0',
          perMCharacters: '0',
          perAudioHour: '0',
          perImage: '0',
        },
      },
    });
    this.#free = parsed.kind === 'valid' ? parsed.table.models.get('free') : undefined;
    return this.#free;
  }
}

function toClaude(_whole: string, name: string, minor: string | undefined): string {
  return minor === undefined ? name : `${name}-${minor}`;
}

function remember<Value>(known: Map<string, Value>, name: string, value: Value): void {
  if (known.size >= MAX_REMEMBERED && !known.has(name)) known.clear();
  known.set(name, value);
}
