// A cached price lookup by the model names that callers and providers use.

import { UNREADABLE_MODEL } from '../../core/call/call.ts';
import { bedrockNames } from '../../core/price/bedrock-names.ts';
import { type Price, type PriceTable, priceOf } from '../../core/price/price-table.ts';
import { createSimilarPrices } from '../../core/price/similar-price.ts';
import type { Log } from '../../runtime/log.ts';
import type { Seller } from '../protocol/protocol.ts';
import { SellerPrices } from './seller-prices.ts';

/**
 * The price of a call to `model`, or of the model that `served` it once that is known. Undefined if neither has a
 * price. A custom price for `model` wins over a built-in one for `served`, and any listed price wins over a guess.
 * With `deny`, no price is guessed.
 */
export type PriceLookup = (
  model: string,
  served?: string,
  seller?: Seller,
  unpriced?: 'deny',
) => Price | undefined;

/**
 * How a model that is not in the table is priced. `family`: as the most expensive of its family. `deny`: it has no
 * price, and limits in dollars deny it.
 */
export const UNPRICED_MODELS = ['family', 'deny'] as const;
export type UnpricedModels = (typeof UNPRICED_MODELS)[number];

/** The most model names whose price is cached. */
const MAX_REMEMBERED = 1_000;
/** The most unpriced names that are logged. It is bounded because callers choose the names. */
const MAX_LOGGED = 100;

/** `isOwn`: from the file of the user, not from the built-in table that it extends. */
type FoundPrice = { readonly price: Price; readonly isOwn: boolean; readonly isOnBedrock: boolean };

/** Looks prices up in this table. Logs one warning for each model that is charged at the price of another. */
export function createPriceLookup(prices: PriceTable, unpriced: UnpricedModels, log: Log): PriceLookup {
  const own = { ...prices, extended: undefined };
  const find = remembered((model): FoundPrice | undefined => {
    const isOnBedrock = bedrockNames(model).length > 0;
    const ownPrice = priceOf(own, model);
    if (ownPrice !== undefined) return { price: ownPrice, isOwn: true, isOnBedrock };
    const price = priceOf(prices, model);
    return price && { price, isOwn: false, isOnBedrock };
  });

  let findSimilar: ReturnType<typeof createSimilarPrices> | undefined;
  const logged = new Set<string>();
  const guess = remembered((model): Price | undefined => {
    // Only the response will show which model this is.
    if (model === UNREADABLE_MODEL) return dearestOf(prices);
    if (unpriced === 'deny') return undefined;
    findSimilar ??= createSimilarPrices(prices);
    const similar = findSimilar(model);
    if (similar === undefined) return undefined;
    if (!logged.has(model) && logged.size < MAX_LOGGED) {
      logged.add(model);
      log.warn(
        'a model has no price and counts as another one: give its own in a price file (docs/prices.md)',
        {
          name: model,
          value: similar.model,
        },
      );
    }
    return similar.price;
  });

  let sellers: SellerPrices | undefined;
  const lookUp: PriceLookup = (model, served = model, seller = undefined) => {
    if (seller !== undefined) {
      sellers ??= new SellerPrices(prices, {
        listed: (name) => find(name)?.price,
        guessed: guess,
        mayGuess: unpriced === 'family',
      });
      return sellers.priceOf(seller, model, served);
    }
    const asked = find(model);
    const answered = served === model ? asked : find(served);
    if (answered === undefined) return asked?.price ?? guess(served) ?? guess(model);
    return asked !== undefined && isNearer(asked, answered) ? asked.price : answered.price;
  };
  if (unpriced === 'deny') return lookUp;
  let listedOnly: PriceLookup | undefined;
  return (model, served, seller, rule) => {
    if (rule === undefined) return lookUp(model, served, seller);
    listedOnly ??= createPriceLookup(prices, rule, log);
    return listedOnly(model, served, seller);
  };
}

/** Whether the price of the model that was asked for wins. Bedrock's answers may name a model as its maker does. */
function isNearer(asked: FoundPrice, answered: FoundPrice): boolean {
  return (asked.isOwn && !answered.isOwn) || (asked.isOnBedrock && !answered.isOnBedrock);
}

/** Memoizes a lookup, with a bounded cache. */
function remembered<T>(ask: (model: string) => T): (model: string) => T {
  const answers = new Map<string, T>();
  return (model) => {
    const known = answers.get(model);
    if (known !== undefined || answers.has(model)) return known as T;
    const answer = ask(model);
    if (answers.size >= MAX_REMEMBERED) answers.clear();
    answers.set(model, answer);
    return answer;
  };
}

/** The price with the highest output rate. Undefined for an empty table. */
function dearestOf({ models, prefixes, extended }: PriceTable): Price | undefined {
  const prices = [...models.values(), ...prefixes.map(([, price]) => price)];
  const beyond = extended && dearestOf(extended);
  return [...prices, ...(beyond === undefined ? [] : [beyond])].toSorted(
    (a, b) => b.outputMicrosPerMTok - a.outputMicrosPerMTok,
  )[0];
}
