// The list prices of one day: the published data and the overlay, searched by model name.

import { GOVERNED_CATALOG } from '../../providers/names.ts';
import sources from '../data/sources.json' with { type: 'json' };
import { bedrockNames, bedrockProfile, undated } from '../model-names.ts';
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
  /** The day on which they were taken, YYYY-MM-DD. */
  readonly date: string;
  /** The ids of all providers. */
  readonly ids: readonly string[];
  /** Each call may parse the provider again. */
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

/** What the published data of one list lacks or has wrong. */
type Overlay = {
  /** These come before the published models. */
  readonly corrections: readonly PublishedModel[];
  /** These come after them. */
  readonly additions: readonly PublishedModel[];
  /** By the id of a model, or by one of its names. */
  readonly facts: Readonly<Record<string, ModelFacts>>;
};

/** The prices of a provider of the catalog. They change only with a release. */
type CatalogPrices = {
  /** The id of its list in genai-prices, which is in the published data or in `published` of that provider. */
  readonly sameAs?: string;
  readonly published?: readonly PublishedModel[];
  /** The prices of models.dev, by model. A limit is 0 if it is not known. */
  readonly additions?: Readonly<
    Record<string, readonly [PublishedPrices, maxInputTokens: number, maxOutputTokens: number]>
  >;
};

/** The lists of the sellers whose name is not the id of their list. */
const SELLER_LISTS: ReadonlyMap<string, readonly string[]> = new Map([
  ['gemini', ['google']],
  ['vertex', ['vertex', 'google']],
  ['xai', ['x-ai']],
]);

/**
 * Whose list has a model, by its name alone. A tag or a folder marks a copy of an open model on someone else's server.
 * The names of Bedrock are known by their form.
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

/** Longer names are in no list. The bound keeps the time of the published regular expressions short. */
const MAX_NAME_LENGTH = 256;

/** Each search scans a list, so cache its result. A list is parsed when it is first searched. */
export class PriceList {
  readonly #data: PublishedData;
  readonly #lists = new Map<string, List>();
  readonly #fromCatalog = new Map<string, readonly List[]>();

  constructor(data: PublishedData) {
    this.#data = data;
  }

  get date(): string {
    return this.#data.date;
  }

  /** The model at this seller, or else at its maker. */
  find(model: string, seller?: string): Listing | undefined {
    if (model.length > MAX_NAME_LENGTH) return undefined;
    const name = model.toLowerCase();
    // Azure's own entries for OpenAI's reasoning models lack their tiers and searches.
    if (seller === undefined || (seller === 'azure' && /^o\d/.test(name)))
      return findIn([this.#list(makerOf(name))], name);
    // OpenRouter writes `anthropic/claude-opus-4.5:nitro`. Its answer corrects the price of the variant.
    const plain = name.replace(/(\/[^:]*):.*/, '$1');
    const lists = this.#listsOf(seller);
    return (
      findIn(lists, name) ??
      findIn(lists, plain) ??
      this.find(plain.replace(/^(?:openai|google|anthropic)\//, ''))
    );
  }

  /** The models of a seller; without one, those of the maker of `model`. */
  near(model: string, seller?: string): readonly Relative[] {
    const lists = seller === undefined ? [this.#list(makerOf(model.toLowerCase()))] : this.#listsOf(seller);
    return lists.flatMap((list) => list.relatives);
  }

  /** The names of the models that have a price without a seller. This parses most lists. */
  names(): readonly string[] {
    return ['openai', 'aws', ...MAKERS.map(([id]) => id)].flatMap((id) =>
      this.#list(id).names.filter((name) => makerOf(name) === id),
    );
  }

  /** The names of the built-in sellers' models, those of `names` first. This parses every list. */
  allNames(): readonly string[] {
    const ids = [...this.#data.ids, ...Object.keys(OVERLAYS)];
    return [...new Set([...this.names(), ...ids.flatMap((id) => this.#list(id).names)])];
  }

  #listsOf(seller: string): readonly List[] {
    const own = (SELLER_LISTS.get(seller) ?? [seller]).map((id) => this.#list(id));
    const fromCatalog = GOVERNED_CATALOG.some(({ name }) => name === seller)
      ? this.#catalogLists(seller)
      : [];
    return [...own, ...fromCatalog, ...own.flatMap(({ fallbacks }) => fallbacks.map((id) => this.#list(id)))];
  }

  /** The prices of genai-prices come before those of models.dev. */
  #catalogLists(seller: string): readonly List[] {
    const known = this.#fromCatalog.get(seller);
    if (known !== undefined) return known;
    const {
      sameAs = seller,
      published = [],
      additions = {},
    } = entryOf<CatalogPrices>(CATALOG_PRICES, seller) ?? {};
    const models =
      sameAs === seller ? published : (entryOf<CatalogPrices>(CATALOG_PRICES, sameAs)?.published ?? []);
    const own = new List({ id: seller, fallback_model_providers: [], models }, toOverlay(additions));
    const lists = sameAs === seller ? [own] : [this.#list(sameAs), own];
    this.#fromCatalog.set(seller, lists);
    return lists;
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
    const { published = [], additions = {} } = entryOf<CatalogPrices>(CATALOG_PRICES, name) ?? {};
    return [...published.flatMap(({ match }) => spelledNames(match)), ...Object.keys(additions)];
  });
  return [...new Set(names.map((name) => name.toLowerCase()))];
}

/** The cast is safe for the built-in data, which `make prices` writes and tests model by model. */
function entryOf<Value>(data: Readonly<Record<string, unknown>>, id: string): Value | undefined {
  return Object.hasOwn(data, id) ? (data[id] as Value) : undefined;
}

function toOverlay(additions: NonNullable<CatalogPrices['additions']>): Overlay {
  const entries = Object.entries(additions);
  return {
    corrections: [],
    additions: entries.map(([id, [prices]]) => ({ id, match: { equals: id }, prices })),
    facts: Object.fromEntries(
      entries.map(([id, [, maxInputTokens, maxOutputTokens]]) => [
        id,
        { ...(maxInputTokens > 0 && { maxInputTokens }), ...(maxOutputTokens > 0 && { maxOutputTokens }) },
      ]),
    ),
  };
}

function makerOf(name: string): string {
  if (bedrockNames(name).length > 0) return 'aws';
  return MAKERS.find(([, names]) => names.test(name))?.[0] ?? 'openai';
}

/** The earlier list wins, also with each fact. */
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

  /** A model that came with an update has the tiers and surcharges of its predecessor. */
  factsOfRelative({ id }: PublishedModel): ModelFacts | undefined {
    this.#withFacts ??= [...this.#facts.keys()].map(toRelative);
    const [predecessor] = nearestRelatives(id, this.#withFacts, 'predecessor');
    const {
      tiers = {},
      regionalSurchargePercent = 0,
      hourCacheWriteFactor = 1,
    } = this.#facts.get(predecessor ?? '') ?? {};
    return predecessor === undefined ? undefined : { tiers, regionalSurchargePercent, hourCacheWriteFactor };
  }
}

/** Models in the order in which their rules apply. */
class ModelGroup {
  readonly #models: readonly PublishedModel[];
  readonly #matchers: readonly ((name: string) => boolean)[];
  /** Some rules want a date or a revision, which users leave out. */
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

  /** The names that have a model here, in lower case. Of Bedrock's many forms, only the short ones. */
  get names(): readonly string[] {
    const spelled = this.#models
      .filter(({ id }) => bedrockNames(id.replace(/^regional\./, '')).length === 0)
      .flatMap(({ match }) => spelledNames(match).map((name) => name.toLowerCase()));
    return [...this.#byShortName.keys(), ...spelled];
  }

  /** `name` is in lower case. */
  find(name: string): PublishedModel | undefined {
    const media = mediaWordsOf(name);
    // A rule for `gemini-3.8-flash` takes every name that begins so, also that of a later model for images.
    const isFor = (model: PublishedModel): boolean =>
      media.every((word) => [model.id, ...spelledNames(model.match)].some((own) => own.includes(word)));
    return (
      this.#models.find((model, place) => this.#matchers[place]?.(name) && isFor(model)) ??
      this.#byShortName.get(name)
    );
  }
}
