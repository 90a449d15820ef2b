// The list prices as of one date, searchable by model name. They combine the published data with the overlay.

import { GOVERNED_CATALOG } from '../../providers/names.ts';
import sources from '../data/sources.json' with { type: 'json' };
import { bedrockNames, bedrockProfile, CODEX_RESERVE, isFreeVariant, undated } from '../model-names.ts';
import { mediaWordsOf, nearestRelatives, type Relative, toRelative } from '../relatives.ts';
import { CATALOG_PRICES } from './catalog-data.ts';
import type { Listing, ModelFacts } from './listed-price.ts';
import { OVERLAYS } from './overlay-data.ts';
import {
  type PublishedModel,
  type PublishedPrices,
  type PublishedProvider,
  spelledNames,
  toMatcher,
} from './published.ts';
import { PUBLISHED } from './published-data.ts';

/** Published prices as they are stored and sent. */
export type PublishedData = {
  /** The date on which the prices were fetched (YYYY-MM-DD). */
  readonly date: string;
  /** The ids of all providers. */
  readonly ids: readonly string[];
  /** Returns a provider's prices. Each call may parse them again. */
  provider(id: string): PublishedProvider | undefined;
};

/** The published prices that this version ships. Reading the date does not load them. */
export const BUILT_IN: PublishedData = {
  date: sources.date,
  get ids() {
    return Object.keys(PUBLISHED);
  },
  provider: (id) => entryOf(PUBLISHED, id),
};

/** Additions and corrections to one published list. */
type Overlay = {
  /** Entries that take precedence over the published models. */
  readonly corrections: readonly PublishedModel[];
  /** Entries that are tried after the published models. */
  readonly additions: readonly PublishedModel[];
  /** Keyed by the id of a model, or by one of its names. */
  readonly facts: Readonly<Record<string, ModelFacts>>;
};

/** The prices of a provider in the catalog. They change only with a Flyball release. */
type CatalogPrices = {
  /**
   * The id of the provider's price list in genai-prices. That list is stored either in the published data or in that
   * provider's `published` field.
   */
  readonly sameAs?: string;
  readonly published?: readonly PublishedModel[];
  /** Prices from models.dev, by model. A token limit of 0 means that the limit is unknown. */
  readonly additions?: Readonly<
    Record<
      string,
      readonly [PublishedPrices, maxInputTokens: number, maxOutputTokens: number, tiers?: ModelFacts['tiers']]
    >
  >;
  /** For each model without a price at this provider, the offer that prices it, preferably its maker's. */
  readonly equivalents?: Readonly<Record<string, Offer>>;
};

/** A model at a seller. Without a seller, the name determines the price list. */
type Offer = readonly [seller: string | undefined, model: string];

/** What the catalog adds to the lists of a seller. */
type CatalogSeller = {
  readonly lists: readonly List[];
  readonly equivalents: ReadonlyMap<string, Offer>;
  /** Whether it has no prices of its own, so that its makers' prices are not a guess. */
  readonly usesMakers: boolean;
};

const NOT_IN_CATALOG: CatalogSeller = { lists: [], equivalents: new Map(), usesMakers: false };

/** List ids by seller, for sellers whose name differs from their list id. */
const SELLER_LISTS: ReadonlyMap<string, readonly string[]> = new Map([
  ['gemini', ['google']],
  ['vertex', ['vertex', 'google']],
  ['xai', ['x-ai']],
]);

/**
 * Patterns that infer a model's price list from its name. A tag or path in the name indicates an open model hosted by a
 * third party. Bedrock names are recognized by their format.
 */
const MAKERS: readonly (readonly [list: string, names: RegExp])[] = [
  ['anthropic', /^claude/],
  ['vertex', /^veo-.*-001$/],
  ['google', /^(?:gemini|genie|veo)/],
  ['x-ai', /^grok/],
  ['mistral', /^(?:mi|code|dev|magi|mini)stral[^:/]*$/],
  ['deepseek', /^deepseek-[^:/]*$/],
  ['moonshotai', /^(?:kimi|moonshot)-[^:/]*$/],
];

/**
 * The makers that sell their models as providers of the catalog. Many others host these models, so the name alone gives
 * no price.
 */
const CATALOG_MAKERS: readonly (readonly [seller: string, names: RegExp])[] = [
  ['alibaba', /^(?:qwen|qwq|qvq)/],
  ['cohere', /^command-/],
  ['meta', /^muse-/],
  ['minimax', /^minimax-/],
  ['reflection', /^beam\b/],
  ['stepfun-ai', /^step-/],
  ['volcengine', /^doubao-/],
  ['xiaomi', /^mimo-/],
  ['zai', /^glm-/],
];

const FREE_MODEL: PublishedModel = {
  id: 'free',
  match: { equals: 'free' },
  prices: { input_mtok: 0, output_mtok: 0 },
};

/** Maximum model name length; no listed name is longer. It bounds the run time of the published regular expressions. */
const MAX_NAME_LENGTH = 256;

/**
 * Searches list prices by model name. Each search is a linear scan, so cache the result. A list is parsed on its first
 * search.
 */
export class PriceList {
  readonly #data: PublishedData;
  readonly #lists = new Map<string, List>();
  readonly #fromCatalog = new Map<string, CatalogSeller>();

  constructor(data: PublishedData) {
    this.#data = data;
  }

  get date(): string {
    return this.#data.date;
  }

  /** Finds the model in this seller's list, falling back to its vendor's. */
  find(model: string, seller?: string): Listing | undefined {
    if (model.length > MAX_NAME_LENGTH) return undefined;
    const name = model.toLowerCase();
    if (name === CODEX_RESERVE.name) return this.find(CODEX_RESERVE.servedBy, seller);
    // Skip Azure's entries for OpenAI's reasoning models, because they lack tier and search prices.
    if (seller === undefined || (seller === 'azure' && /^o\d/.test(name)))
      return findIn([this.#list(makerOf(name))], name);
    const lists = this.#listsOf(seller);
    if (isFreeVariant(name, seller)) return { model: FREE_MODEL, facts: findIn(lists, name)?.facts ?? {} };
    // Strip OpenRouter's variant suffix, as in `anthropic/claude-opus-4.5:nitro`. The cost reported in its response
    // corrects for the variant's price. Ollama's suffix sends the call to the same model at ollama.com.
    const plain = seller === 'ollama' ? name.replace(/[:-]cloud$/, '') : name.replace(/(\/[^:]*):.*/, '$1');
    return (
      findIn(lists, name) ??
      findIn(lists, plain) ??
      this.#findAtMaker(plain, seller) ??
      this.find(plain.replace(/^(?:openai|google|anthropic)\//, ''))
    );
  }

  /** Where to look for the list price of a model that has no price at `seller`. */
  equivalentOf(model: string, seller: string): Offer {
    const name = model.toLowerCase();
    const { equivalents } = this.#inCatalog(seller);
    const bare = name.slice(name.lastIndexOf('/') + 1);
    return (
      equivalents.get(name) ??
      equivalents.get(undated(name)) ?? [CATALOG_MAKERS.find(([, names]) => names.test(bare))?.[0], bare]
    );
  }

  #findAtMaker(name: string, seller: string): Listing | undefined {
    if (!this.#inCatalog(seller).usesMakers) return undefined;
    const [maker, model] = this.equivalentOf(name, seller);
    return findIn(maker === undefined ? [] : this.#listsOf(maker), model) ?? this.find(model);
  }

  /** Returns the seller's models. If no seller is given, returns the models from the same vendor as `model`. */
  near(model: string, seller?: string): readonly Relative[] {
    if (seller === undefined) return this.#list(makerOf(model.toLowerCase())).relatives;
    const equivalents = [...this.#inCatalog(seller).equivalents.keys()].map(toRelative);
    return [...this.#listsOf(seller).flatMap((list) => list.relatives), ...equivalents];
  }

  /** Returns the model names that have a price without specifying a seller. This parses most price lists. */
  names(): readonly string[] {
    return ['openai', 'aws', ...MAKERS.map(([id]) => id)].flatMap((id) =>
      this.#list(id).names.filter((name) => makerOf(name) === id),
    );
  }

  /**
   * Returns the model names of all built-in sellers, starting with the result of `names`. This parses every price list.
   */
  allNames(): readonly string[] {
    const ids = [...this.#data.ids, ...Object.keys(OVERLAYS)];
    return [...new Set([...this.names(), ...ids.flatMap((id) => this.#list(id).names)])];
  }

  #listsOf(seller: string): readonly List[] {
    const own = (SELLER_LISTS.get(seller) ?? [seller]).map((id) => this.#list(id));
    const fromCatalog = this.#inCatalog(seller).lists;
    return [...own, ...fromCatalog, ...own.flatMap(({ fallbacks }) => fallbacks.map((id) => this.#list(id)))];
  }

  /** genai-prices takes precedence over models.dev. */
  #inCatalog(seller: string): CatalogSeller {
    const known = this.#fromCatalog.get(seller);
    if (known !== undefined) return known;
    const provider = GOVERNED_CATALOG.find(({ name }) => name === seller);
    if (provider === undefined) return NOT_IN_CATALOG;
    const {
      sameAs = seller,
      published = [],
      additions = {},
      equivalents = {},
    } = entryOf<CatalogPrices>(CATALOG_PRICES, seller) ?? {};
    const models =
      sameAs === seller ? published : (entryOf<CatalogPrices>(CATALOG_PRICES, sameAs)?.published ?? []);
    const own = new List({ id: seller, fallback_model_providers: [], models }, toOverlay(additions));
    const found = {
      lists: sameAs === seller ? [own] : [this.#list(sameAs), own],
      equivalents: new Map(Object.entries(equivalents)),
      usesMakers: provider.isSubscription ?? provider.lacksPrices ?? false,
    };
    this.#fromCatalog.set(seller, found);
    return found;
  }

  #list(id: string): List {
    const list = this.#lists.get(id) ?? new List(this.#data.provider(id), entryOf(OVERLAYS, id));
    this.#lists.set(id, list);
    return list;
  }
}

/** The names of the models that the catalog's providers sell. This parses all their prices. */
export function catalogModelNames(): readonly string[] {
  const names = GOVERNED_CATALOG.flatMap(({ name }) => {
    const { published = [], additions, equivalents } = entryOf<CatalogPrices>(CATALOG_PRICES, name) ?? {};
    return [
      ...published.flatMap(({ match }) => spelledNames(match)),
      ...Object.keys({ ...additions, ...equivalents }),
    ];
  });
  return [...new Set(names.map((name) => name.toLowerCase()))];
}

/** The cast is safe for the built-in data, because `make prices` generates that data and tests every model in it. */
function entryOf<Value>(data: Readonly<Record<string, unknown>>, id: string): Value | undefined {
  return Object.hasOwn(data, id) ? (data[id] as Value) : undefined;
}

function toOverlay(additions: NonNullable<CatalogPrices['additions']>): Overlay {
  const entries = Object.entries(additions);
  return {
    corrections: [],
    additions: entries.map(([id, [prices]]) => ({ id, match: { equals: id }, prices })),
    facts: Object.fromEntries(
      entries.map(([id, [, maxInputTokens, maxOutputTokens, tiers]]) => [
        id,
        {
          ...(maxInputTokens > 0 && { maxInputTokens }),
          ...(maxOutputTokens > 0 && { maxOutputTokens }),
          ...(tiers && { tiers }),
        },
      ]),
    ),
  };
}

function makerOf(name: string): string {
  if (bedrockNames(name).length > 0) return 'aws';
  return MAKERS.find(([, names]) => names.test(name))?.[0] ?? 'openai';
}

/** Earlier lists take precedence, both for the model and for each supplementary fact. */
function findIn(lists: readonly List[], name: string): Listing | undefined {
  for (const form of new Set([name, undated(name), ...bedrockNames(name)])) {
    for (const list of lists) {
      const model = list.find(form);
      if (model === undefined) continue;
      const known = lists.flatMap((each) => each.factsOf(model, form) ?? []);
      const facts = known.length > 0 ? known : lists.flatMap((each) => each.factsOfRelative(model) ?? []);
      return { model, facts: Object.assign({}, ...facts.reverse()), geography: bedrockProfile(name) };
    }
  }
  return undefined;
}

/** The models of one provider. */
class List {
  readonly fallbacks: readonly string[];
  readonly #groups: readonly ModelGroup[];
  readonly #facts: ReadonlyMap<string, ModelFacts>;
  #relatives: readonly Relative[] | undefined;
  #withFacts: readonly Relative[] | undefined;

  constructor(provider: PublishedProvider | undefined, overlay: Overlay | undefined) {
    this.fallbacks = provider?.fallback_model_providers ?? [];
    const groups = [overlay?.corrections, provider?.models, overlay?.additions];
    this.#groups = groups.map((models = []) => new ModelGroup(models));
    this.#facts = new Map(Object.entries(overlay?.facts ?? {}));
  }

  get names(): readonly string[] {
    return [...new Set(this.#groups.flatMap((group) => group.names))];
  }

  get relatives(): readonly Relative[] {
    this.#relatives ??= this.names.map(toRelative);
    return this.#relatives;
  }

  find(name: string): PublishedModel | undefined {
    const [corrections, published, additions] = this.#groups;
    return corrections?.find(name) ?? published?.find(name) ?? additions?.find(name);
  }

  factsOf({ id }: PublishedModel, name: string): ModelFacts | undefined {
    return this.#facts.get(name) ?? this.#facts.get(id);
  }

  /** A model added by a price update inherits the tiers, surcharges and off-peak days of its predecessor. */
  factsOfRelative({ id }: PublishedModel): ModelFacts | undefined {
    this.#withFacts ??= [...this.#facts.keys()].map(toRelative);
    const [predecessor] = nearestRelatives(id, this.#withFacts, 'predecessor');
    const {
      tiers = {},
      regionalSurchargePercent = 0,
      hourCacheWriteFactor = 1,
      offPeakDays = [],
    } = this.#facts.get(predecessor ?? '') ?? {};
    return predecessor === undefined
      ? undefined
      : { tiers, regionalSurchargePercent, hourCacheWriteFactor, offPeakDays };
  }
}

/** A group of models, in the order in which their match rules are tried. */
class ModelGroup {
  readonly #models: readonly PublishedModel[];
  readonly #matchers: readonly ((name: string) => boolean)[];
  /** Indexes models by short name, because some match rules require a date or revision that users often omit. */
  readonly #byShortName = new Map<string, PublishedModel>();

  constructor(models: readonly PublishedModel[]) {
    this.#models = models;
    this.#matchers = models.map(({ match }) => toMatcher(match));
    for (const model of models) {
      const id = model.id.toLowerCase().replace(/^regional\./, '');
      const short = bedrockNames(id)[0] ?? undated(id);
      this.#byShortName.set(this.#byShortName.has(short) ? id : short, model);
    }
  }

  /** The lowercase names in this group. For Bedrock, only the short forms are included. */
  get names(): readonly string[] {
    const spelled = this.#models
      .filter(({ id }) => bedrockNames(id.replace(/^regional\./, '')).length === 0)
      .flatMap(({ match }) => spelledNames(match).map((name) => name.toLowerCase()));
    return [...this.#byShortName.keys(), ...spelled];
  }

  /** Finds a model by its lowercase name. */
  find(name: string): PublishedModel | undefined {
    const media = mediaWordsOf(name);
    // A rule for `gemini-3.8-flash` matches every name with that prefix, including a later image model.
    const isFor = (model: PublishedModel): boolean =>
      media.every((word) => [model.id, ...spelledNames(model.match)].some((own) => own.includes(word)));
    return (
      this.#models.find((model, place) => this.#matchers[place]?.(name) && isFor(model)) ??
      this.#byShortName.get(name)
    );
  }
}
