// Looks up the price of a call, by the requested model name and by the name that the provider reports.

import { UNREADABLE_MODEL } from '../../../core/call/call.ts';
import { asGuess, type DatedPrice, type PriceBook } from '../../../core/prices/list/price-book.ts';
import {
  bedrockNames,
  findRequested,
  isFreeVariant,
  isOpenWeight,
} from '../../../core/prices/model-names.ts';
import { ANY_VARIANT, FREE, lacksTier, type Price } from '../../../core/prices/price.ts';
import type { Versions } from '../../../core/prices/relatives.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { Seller } from '../protocol.ts';

/**
 * How to price an unlisted model, from least to most conservative. `newest`: like the newest model in its family.
 * `family`: like the most expensive one. `deny`: it has no price, and dollar limits deny it.
 */
export const UNPRICED_MODELS = ['newest', 'family', 'deny'] as const;
export type UnpricedModels = (typeof UNPRICED_MODELS)[number];

/** Which versions in a model family are used to guess a price. */
export function versionsFor(unpriced: UnpricedModels): Versions {
  return unpriced === 'newest' ? 'newest' : 'all';
}

export type PriceRules = { readonly book: PriceBook; readonly unpriced: UnpricedModels };

/** The pricing inputs of a call, other than the requested model. */
export type PricedCall = {
  /** The model reported in the response. */
  readonly served?: string | undefined;
  readonly seller?: Seller | undefined;
  /** Whether the server is an unknown one that may be self-hosted. The list price of an open model is then a guess. */
  readonly mayBeSelfHosted?: boolean | undefined;
  /** The service tier, used only to log a warning if it has no price. */
  readonly tier?: string | undefined;
  /** Set if no price may be guessed. */
  readonly unpriced?: 'deny' | undefined;
  /** The call's wall-clock start time. Defaults to now. */
  readonly wallMs?: number;
};

/** Maximum number of model names cached or logged. Callers choose the names, so this must be bounded. */
const MAX_REMEMBERED = 1_000;
const MAX_LOGGED = 100;

/** An unknown model is priced like this expensive one until a response reports its model or cost. */
const FOR_UNKNOWN = 'gpt-4';

/** Azure's name for text-embedding-ada-002. */
const ADA = 'ada';

const ANY_FREE = new Map([[ANY_VARIANT, 0]]);
const ON_OWN_MACHINES: Price = {
  ...FREE,
  unitMicros: { character: ANY_FREE, audioMs: ANY_FREE, image: ANY_FREE },
};

/** The price book entry for one model name at one seller. */
type Entry = {
  readonly own: DatedPrice | undefined;
  readonly listed: DatedPrice | undefined;
  /** `listed` at a server that may be self-hosted. */
  readonly listedIfHosted: DatedPrice | undefined;
  readonly isOnBedrock: boolean;
  /** The guessed price, computed lazily; null if there is none. */
  guess?: DatedPrice | null;
};

/** The subset of `Prices` that a meter needs. */
export type PriceSource = Pick<Prices, 'of' | 'wallMs'>;

export class Prices {
  #rules: PriceRules;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Keyed by seller name (or ''), then by model. */
  readonly #entries = new Map<string, Map<string, Entry>>();
  /** For each upstream, maps a deployment to the model that last served it. */
  readonly #deployments = new WeakMap<Seller, Map<string, string>>();
  readonly #logged = new Set<string>();
  #pricesOwnModels: boolean | undefined;

  constructor(rules: PriceRules, clock: Clock, log: Log) {
    this.#rules = rules;
    this.#clock = clock;
    this.#log = log;
  }

  /** Replaces the prices, including for open calls. */
  setRules(rules: PriceRules): void {
    this.#rules = rules;
    this.#entries.clear();
    this.#pricesOwnModels = undefined;
  }

  /**
   * Whether every call to this seller is free, whichever model it names. That is false if the server can forward calls to
   * a paid service, or if the user has priced a model that it may run.
   */
  billsNothing(seller: Seller | undefined): boolean {
    if (seller?.billing !== 'time' || seller.paidModels !== undefined) return false;
    this.#pricesOwnModels ??= this.#rules.book.pricesOwnModels(this.wallMs());
    return !this.#pricesOwnModels;
  }

  /** The wall-clock start time of a call that began `agoMs` ago. */
  wallMs(agoMs = 0): number {
    return this.#clock.wallMs() - agoMs;
  }

  /**
   * Returns the price of the model that served a call, or else of the requested model; undefined if neither has one. A
   * user-defined price for either takes precedence over a list price, and a list price over a guess. Each guess is
   * logged once.
   */
  of(model: string, call: PricedCall = {}): Price | undefined {
    const { seller, tier, wallMs = this.wallMs() } = call;
    const served = this.#servedModel(model, call);
    const requestedEntry = this.#entryOf(model, seller);
    const servedEntry = served === model ? requestedEntry : this.#entryOf(served, seller);
    // Bedrock responses may use the vendor's own model name.
    const [first, second] =
      requestedEntry.isOnBedrock && !servedEntry.isOnBedrock
        ? [requestedEntry, servedEntry]
        : [servedEntry, requestedEntry];
    const isFree = seller?.billing === 'time' && seller.paidModels?.test(model) !== true;
    const listed = call.mayBeSelfHosted ? 'listedIfHosted' : 'listed';
    const price =
      (first.own ?? second.own)?.at(wallMs) ??
      (isFree ? ON_OWN_MACHINES : (first[listed]?.at(wallMs) ?? second[listed]?.at(wallMs))) ??
      this.#guess(served, call, wallMs) ??
      this.#guess(model, call, wallMs) ??
      this.#untilNotified(call, wallMs);
    if (price !== undefined && seller?.billing !== 'reported' && lacksTier(price, tier))
      this.#logOnce('a service tier has no price and is charged as the standard tier', served, tier ?? '');
    return price;
  }

  /**
   * Records which model serves a deployment, if the response names it. Returns the last known model of the deployment.
   */
  #servedModel(model: string, { served = model, seller }: PricedCall): string {
    // A response may name a free variant without its suffix.
    if (isFreeVariant(model, seller?.name)) return findRequested(served, [model]) ?? served;
    if (seller?.billing !== 'deployment') return served;
    const known = this.#deployments.getOrInsertComputed(seller, () => new Map<string, string>());
    if (served !== model && served !== '')
      remember(known, model, served === ADA ? 'text-embedding-ada-002' : served);
    return known.get(model) ?? model;
  }

  #entryOf(model: string, seller: Seller | undefined): Entry {
    const name = seller?.name;
    const entries =
      this.#entries.get(name ?? '') ?? remember(this.#entries, name ?? '', new Map<string, Entry>());
    const known = entries.get(model);
    if (known !== undefined) return known;
    const { book } = this.#rules;
    const list = seller?.isGateway ? undefined : name;
    const isOnBedrock = bedrockNames(model).length > 0;
    const listed = book.listed(model, list);
    return remember(entries, model, {
      own: book.own(model, list),
      listed,
      listedIfHosted: listed && isOpenWeight(model) ? asGuess(listed, model) : listed,
      isOnBedrock,
    });
  }

  #guess(model: string, { seller, unpriced }: PricedCall, wallMs: number): Price | undefined {
    // The model is unknown until the response reports it.
    const isUnread = model === UNREADABLE_MODEL;
    if ((unpriced ?? this.#rules.unpriced) === 'deny' && !isUnread) return undefined;
    const { book } = this.#rules;
    const entry = this.#entryOf(model, seller);
    if (entry.guess === undefined)
      entry.guess =
        (isUnread
          ? book.mostExpensive(wallMs)
          : book.guess(model, seller?.name, wallMs, versionsFor(this.#rules.unpriced))) ?? null;
    const price = entry.guess?.at(wallMs);
    if (price?.guessedFrom !== undefined && !isUnread)
      this.#logOnce(
        'a model has no price and is charged at the price of another model',
        model,
        price.guessedFrom,
      );
    return price;
  }

  #untilNotified({ seller, unpriced }: PricedCall, wallMs: number): Price | undefined {
    const isNotifiedLater = seller?.billing === 'reported' || seller?.billing === 'deployment';
    if (!isNotifiedLater || (unpriced ?? this.#rules.unpriced) === 'deny') return undefined;
    const { own, listed } = this.#entryOf(FOR_UNKNOWN, undefined);
    const dated = own ?? listed;
    return dated && asGuess(dated, FOR_UNKNOWN).at(wallMs);
  }

  #logOnce(what: string, name: string, value: string): void {
    const key = `${name} ${value}`;
    if (this.#logged.has(key) || this.#logged.size === MAX_LOGGED) return;
    this.#logged.add(key);
    this.#log.warn(
      `${what}: run flyball prices update, or add its price to a price file (docs/reference/files.md#price-table)`,
      {
        name,
        value,
      },
    );
  }
}

function remember<Value>(known: Map<string, Value>, name: string, value: Value): Value {
  if (known.size >= MAX_REMEMBERED && !known.has(name)) known.clear();
  known.set(name, value);
  return value;
}
