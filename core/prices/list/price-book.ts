// Resolves a model's price from the user's table, then the price list, and finally by guessing.

import type { Price } from '../price.ts';
import { entryOf, type PriceTable, type TableEntry } from '../price-table.ts';
import { nearestRelatives, type Relative, toRelative, type Versions } from '../relatives.ts';
import { changesOf, type Listing, listedPrice } from './listed-price.ts';
import type { PriceList } from './price-list.ts';

/** The price of one model over time. */
export interface DatedPrice {
  /**
   * The price at this time, or undefined if Flyball cannot meter the model's billing units. Returns the same object
   * until the price changes.
   */
  at(wallMs: number): Price | undefined;
  /** The first moment after this one at which the price may change; Infinity if there is none. */
  nextChangeMs(wallMs: number): number;
}

/**
 * Looks up model prices. Each lookup scans a list, so cache the result. `seller` is the provider that bills the call,
 * if known.
 *
 * @example
 * const price = new PriceBook(list).find('gpt-4o', 'openai')?.at(wallMs);
 */
export class PriceBook {
  readonly #table: PriceTable | undefined;
  /** The price list, or undefined if the user's table replaces it. */
  readonly #list: PriceList | undefined;
  #ownRelatives: readonly Relative[] | undefined;
  /** The as-of dates of the table and the list (YYYY-MM-DD). Each is undefined if that source is not in use. */
  readonly dates: { readonly table: string | undefined; readonly list: string | undefined };

  constructor(list: PriceList, table?: PriceTable) {
    this.#table = table;
    this.#list = table?.extendsList === false ? undefined : list;
    this.dates = { table: table?.date, list: this.#list?.date };
  }

  /**
   * Looks up the price in the user's price table. In that table, the key `SELLER/MODEL` sets a model's price at one
   * seller.
   */
  own(model: string, seller?: string): DatedPrice | undefined {
    const table = this.#table;
    if (table === undefined) return undefined;
    if (seller === undefined) return this.#toDated(entryOf(table, model));
    const atSeller = `${seller}/${model}`;
    // The pattern `gemini*` matches models with that name, not every model sold by the seller `gemini`.
    const prefixes = table.prefixes.filter(([prefix]) => seller !== 'gemini' || prefix.includes('/'));
    return this.#toDated(
      table.models.get(atSeller) ?? entryOf(table, model) ?? entryOf({ ...table, prefixes }, atSeller),
    );
  }

  /**
   * Whether the user's table puts a price on any model that the list does not know, and that a self-hosted server may
   * therefore run.
   */
  pricesOwnModels(wallMs: number): boolean {
    const { models = [], prefixes = [] } = this.#table ?? {};
    const isPaid = (entry: TableEntry): boolean => {
      const price = this.#toDated(entry)?.at(wallMs);
      return price !== undefined && sumOfRates(price) > 0;
    };
    return (
      prefixes.some(([, entry]) => isPaid(entry)) ||
      [...models].some(([name, entry]) => isPaid(entry) && this.listed(name) === undefined)
    );
  }

  /** Looks up the price in the price list. */
  listed(model: string, seller?: string): DatedPrice | undefined {
    const listing = this.#list?.find(model, seller);
    return listing && new ListedPrice(listing);
  }

  /** The price in the user's table, or else in the list. */
  find(model: string, seller?: string): DatedPrice | undefined {
    return this.own(model, seller) ?? this.listed(model, seller);
  }

  /**
   * Guesses a price and sets `guessedFrom`. It first tries the same model at its maker. If that has no price, it uses
   * the most expensive of the model's `nearestRelatives` at the seller, or else at the maker, ignoring free models.
   */
  guess(
    model: string,
    seller: string | undefined,
    wallMs: number,
    versions: Versions,
  ): DatedPrice | undefined {
    const name = model.slice(model.lastIndexOf('/') + 1);
    const [maker, atMaker = name] = (seller && this.#list?.equivalentOf(model, seller)) || [];
    const own = this.own(name);
    const same = own ?? this.find(atMaker, maker);
    if (same?.at(wallMs) !== undefined) return asGuess(same, own ? name : atMaker);
    for (const each of new Set([seller, maker, undefined])) {
      const relative = this.#nearest(name, each, wallMs, versions);
      if (relative !== undefined) return relative;
    }
    return undefined;
  }

  #nearest(
    name: string,
    seller: string | undefined,
    wallMs: number,
    versions: Versions,
  ): DatedPrice | undefined {
    this.#ownRelatives ??= this.#ownNames().map(toRelative);
    let left = [...this.#ownRelatives, ...(this.#list?.near(name, seller) ?? [])];
    for (;;) {
      const nearest = nearestRelatives(name, left, versions);
      if (nearest.length === 0) return undefined;
      const mostExpensive = this.#mostExpensive(nearest, seller, wallMs, sumOfRates);
      if (mostExpensive !== undefined) return mostExpensive;
      left = left.filter((each) => !nearest.includes(each.name));
    }
  }

  /**
   * Returns the price with the most expensive output, marked as a guess. This is slow, because it parses most price
   * lists.
   */
  mostExpensive(wallMs: number): DatedPrice | undefined {
    return this.#mostExpensive(this.names(), undefined, wallMs, (price) => price.outputMicrosPerMTok);
  }

  /**
   * The model names that have a price without specifying a seller. This is slow, because it parses most price lists.
   */
  names(): readonly string[] {
    return [...new Set([...this.#ownNames(), ...(this.#list?.names() ?? [])])];
  }

  #ownNames(): readonly string[] {
    const { models = new Map(), prefixes = [] } = this.#table ?? {};
    return [...models.keys(), ...prefixes.map(([prefix]) => `${prefix}*`)];
  }

  #mostExpensive(
    names: readonly string[],
    seller: string | undefined,
    wallMs: number,
    costOf: (price: Price) => number,
  ): DatedPrice | undefined {
    let [most, mostExpensive]: [number, DatedPrice | undefined] = [0, undefined];
    for (const name of names) {
      const dated = this.find(name, seller);
      const price = dated?.at(wallMs);
      if (dated && price && costOf(price) > most)
        [most, mostExpensive] = [costOf(price), asGuess(dated, name)];
    }
    return mostExpensive;
  }

  #toDated(entry: TableEntry | undefined): DatedPrice | undefined {
    return typeof entry === 'string' ? this.listed(entry) : entry && toConstantPrice(entry);
  }
}

function toConstantPrice(price: Price): DatedPrice {
  return { at: () => price, nextChangeMs: () => Number.POSITIVE_INFINITY };
}

/** The price of the model `name`, marked as a guess. */
export function asGuess(dated: DatedPrice, name: string): DatedPrice {
  let source: Price | undefined;
  let guess: Price | undefined;
  return {
    at: (wallMs) => {
      const price = dated.at(wallMs);
      if (price !== source) [source, guess] = [price, price && { ...price, guessedFrom: name }];
      return guess;
    },
    nextChangeMs: (wallMs) => dated.nextChangeMs(wallMs),
  };
}

function sumOfRates(price: Price): number {
  const outputs = Object.values(price.media ?? {}).map((medium) => medium.outputMicrosPerMTok);
  const units = Object.values(price.unitMicros ?? {}).flatMap((variants) => [...variants.values()]);
  return (
    price.inputMicrosPerMTok +
    Math.max(price.outputMicrosPerMTok, price.reasoningMicrosPerMTok ?? 0, ...outputs, ...units)
  );
}

/** Caches the most recently requested price, which is valid in [`#fromMs`, `#untilMs`). */
class ListedPrice implements DatedPrice {
  readonly #listing: Listing;
  #price: Price | undefined;
  #fromMs = 0;
  #untilMs = 0;

  constructor(listing: Listing) {
    this.#listing = listing;
  }

  at(wallMs: number): Price | undefined {
    if (wallMs < this.#fromMs || wallMs >= this.#untilMs) {
      this.#price = listedPrice(this.#listing, wallMs);
      this.#fromMs = Math.max(...changesOf(this.#listing, wallMs).filter((ms) => ms <= wallMs));
      this.#untilMs = this.nextChangeMs(wallMs);
    }
    return this.#price;
  }

  nextChangeMs(wallMs: number): number {
    return Math.min(...changesOf(this.#listing, wallMs).filter((ms) => ms > wallMs));
  }
}
