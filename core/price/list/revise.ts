// Takes newly published prices over those in use, and distrusts them: one price that is too low lifts every budget.
//
// Invariant: every name that the prices in use spell out has a price afterwards, and none of its amounts is more than
// `MAX_FACTOR` away from the one in use, or from the built-in one.

import { nearestRelatives, type Relative, toRelative } from '../relatives.ts';
import { BUILT_IN, ModelGroup, type PublishedData } from './price-list.ts';
import {
  type ConditionalPrices,
  conditionalPrices,
  type PublishedModel,
  type PublishedProvider,
  spelledNames,
} from './published.ts';
import { type ReadProvider, readPublished } from './read-published.ts';

/** What became of one model, which is named `PROVIDER/ID`. */
export type PriceChange = {
  readonly model: string;
  /** `refused`: it keeps its old entry, or gets none. */
  readonly kind: 'added' | 'changed' | 'refused';
  /** The prices in words, or why they were refused. */
  readonly detail: string;
};

export type Revision =
  | {
      readonly kind: 'revised';
      readonly providers: readonly PublishedProvider[];
      readonly changes: readonly PriceChange[];
    }
  | { readonly kind: 'refused'; readonly problem: string };

const MAX_FACTOR = 10;
const VANISHED = 'it is no longer listed';

/** With so many models at fault, the fault is the file's. */
const MANY_MODELS = 10;

/** Without these keys a call would cost less than its bill. A lost discount only makes it cost more. */
const NEEDED_KEY = /^(?:input|output)_(?:(?:audio_|image_|video_)?mtok|mchars)$|^audio_hours$/;

/** Revises `current` by the parsed file `raw`. It yields between steps of a few milliseconds. */
export function* revisePrices(
  current: PublishedData,
  raw: unknown,
  wallMs: number,
): Generator<undefined, Revision> {
  const read = readPublished(raw, BUILT_IN.ids);
  if (read.kind === 'damaged') return { kind: 'refused', problem: read.problem };
  const providers: PublishedProvider[] = [];
  const tally: Tally = { changes: [], known: 0, implausible: 0, dated: 0, outdated: 0 };
  for (const id of BUILT_IN.ids) {
    const old = current.provider(id) ?? BUILT_IN.provider(id);
    const published = read.providers.find((each) => each.id === id);
    if (old === undefined) continue;
    if (published === undefined) tally.changes.push({ model: `${id}/*`, kind: 'refused', detail: VANISHED });
    providers.push(
      published === undefined ? old : yield* new ProviderRevision(old, tally, wallMs).by(published),
    );
  }
  const problem = faultOf(tally);
  return problem === undefined
    ? { kind: 'revised', providers, changes: tally.changes }
    : { kind: 'refused', problem };
}

/** Why the whole file is refused, if it is. */
function faultOf({ known, implausible, dated, outdated }: Tally): string | undefined {
  if (implausible > 0 && (implausible >= MANY_MODELS || implausible === known) && implausible * 5 > known)
    return `${implausible} of its prices are more than ${MAX_FACTOR} times too high or too low`;
  if (outdated >= MANY_MODELS && outdated * 5 > dated)
    return `it is older than the prices in use: it lacks the last change of ${outdated} models`;
  return undefined;
}

type Tally = {
  readonly changes: PriceChange[];
  /** The models in both the file and the prices in use, and those of them whose prices were refused. */
  known: number;
  implausible: number;
  /** Those of the known models that have a start date, and those of them whose last one the file lacks. */
  dated: number;
  outdated: number;
};

class ProviderRevision {
  readonly #old: PublishedProvider;
  readonly #oldById: ReadonlyMap<string, PublishedModel>;
  readonly #builtInById: ReadonlyMap<string, PublishedModel>;
  readonly #relatives: readonly Relative[];
  readonly #tally: Tally;
  readonly #wallMs: number;

  constructor(old: PublishedProvider, tally: Tally, wallMs: number) {
    this.#old = old;
    this.#oldById = byId(old);
    this.#builtInById = byId(BUILT_IN.provider(old.id));
    this.#relatives = [...this.#oldById.keys()].map(toRelative);
    this.#tally = tally;
    this.#wallMs = wallMs;
  }

  *by(published: ReadProvider): Generator<undefined, PublishedProvider> {
    const models: PublishedModel[] = [];
    for (const [place, model] of published.models.entries()) {
      const taken = this.#take(model);
      if (taken !== undefined) models.push(taken);
      if (place % 20 === 0) yield;
    }
    const listed = new Set(published.models.map(({ id }) => id));
    for (const id of new Set([...this.#oldById.keys(), ...published.unusable.keys()])) {
      if (listed.has(id)) continue;
      this.#note(id, 'refused', published.unusable.get(id) ?? VANISHED);
      models.push(...[this.#oldById.get(id) ?? []].flat());
    }
    // Models are never lost, so neither are the providers that a seller falls back on.
    const fallbacks = new Set([...published.fallback_model_providers, ...this.#old.fallback_model_providers]);
    const pinned = yield* this.#pinned(new ModelGroup(models));
    return { id: published.id, fallback_model_providers: [...fallbacks], models: [...pinned, ...models] };
  }

  /** The entry that stands in the place of this one; undefined for none. */
  #take(model: PublishedModel): PublishedModel | undefined {
    const old = this.#oldById.get(model.id);
    if (old === undefined) return this.#add(model);
    const tally = this.#tally;
    const lastDate = startDates(old).at(-1);
    tally.known += 1;
    if (lastDate !== undefined) tally.dated += 1;
    if (lastDate !== undefined && (startDates(model).at(-1) ?? '') < lastDate) tally.outdated += 1;
    const doubt = this.#doubt(old, model);
    if (doubt !== undefined) {
      tally.implausible += 1;
      this.#note(model.id, 'refused', doubt);
      return old;
    }
    if (this.#terms(old) !== this.#terms(model)) {
      const [before, after] = [this.#describe(old), this.#describe(model)];
      this.#note(
        model.id,
        'changed',
        before === after ? `${after}; other prices changed` : `${before} -> ${after}`,
      );
    }
    return model;
  }

  #add(model: PublishedModel): PublishedModel | undefined {
    const relatives = nearestRelatives(model.id, this.#relatives, 'predecessor');
    const leastInput = (of: PublishedModel | undefined): number =>
      (of && rangesOf(this.#standard(of)).get('input_mtok')?.least) ?? 0;
    const floors = relatives.map((id) => leastInput(this.#oldById.get(id)) / MAX_FACTOR);
    if (floors.length > 0 && leastInput(model) < Math.min(...floors)) {
      this.#note(model.id, 'refused', `it costs less than a tenth of ${relatives[0]}`);
      return undefined;
    }
    this.#note(model.id, 'added', this.#describe(model));
    return model;
  }

  /** Entries for the known names that the new rules lead to no model, or to one with implausible prices. */
  *#pinned(revised: ModelGroup): Generator<undefined, readonly PublishedModel[]> {
    const before = new ModelGroup(this.#old.models);
    const names = this.#old.models.flatMap(({ match }) =>
      spelledNames(match).map((name) => name.toLowerCase()),
    );
    const pinned: PublishedModel[] = [];
    for (const [place, name] of [...new Set(names)].entries()) {
      if (place % 50 === 0) yield;
      const [old, model] = [before.find(name), revised.find(name)];
      if (old === undefined || model?.id === old.id) continue;
      const doubt = model === undefined ? VANISHED : this.#doubt(old, model);
      if (doubt === undefined) continue;
      this.#note(name, 'refused', doubt);
      pinned.push({ ...old, match: { equals: name } });
    }
    return pinned;
  }

  /** Why `model` cannot be what `old` costs now. */
  #doubt(old: PublishedModel, model: PublishedModel): string | undefined {
    const all = (of: PublishedModel) => [...this.#standard(of), ...(of.price_variants ?? [])];
    for (const known of [old, this.#builtInById.get(old.id) ?? old]) {
      const standard = this.#standard(model);
      const keys = [...rangesOf(this.#standard(known)).keys()].filter((key) => NEEDED_KEY.test(key));
      const lost = keys.find((key) => isAlwaysIn(this.#standard(known), key) && !isAlwaysIn(standard, key));
      if (lost !== undefined) return `its price ${lost} is missing`;
      const key = farKey(this.#standard(known), standard) ?? farKey(all(known), all(model));
      if (key !== undefined) return `its price ${key} is more than ${MAX_FACTOR} times higher or lower`;
    }
    return undefined;
  }

  /** The standard prices that apply now or later. */
  #standard(model: PublishedModel): readonly ConditionalPrices[] {
    const periods = conditionalPrices(model);
    const hasBegun = ({ constraint }: ConditionalPrices): boolean =>
      constraint !== undefined &&
      'start_date' in constraint &&
      Date.parse(constraint.start_date) <= this.#wallMs;
    return periods.slice(Math.max(periods.findLastIndex(hasBegun), 0));
  }

  /** Equal for two entries that give the same bills from now on. */
  #terms(model: PublishedModel): string {
    const sorted = (_key: string, value: unknown): unknown =>
      typeof value === 'object' && value !== null && !Array.isArray(value)
        ? Object.entries(value).sort()
        : value;
    return JSON.stringify([this.#standard(model), model.price_variants ?? []], sorted);
  }

  /** `$0.75 / $3.75, from 2027-01-01 $1.5 / $7.5`: a million tokens of input and of output. */
  #describe(model: PublishedModel): string {
    const periods = this.#standard(model).map(({ constraint, prices }, place) => {
      const amounts = [prices.input_mtok ?? 0, prices.output_mtok ?? 0];
      const text = amounts
        .map((amount) => `$${typeof amount === 'number' ? amount : amount.base}`)
        .join(' / ');
      if (constraint === undefined || place === 0) return text;
      return `from ${'start_date' in constraint ? constraint.start_date : constraint.start_time} ${text}`;
    });
    return periods.join(', ');
  }

  #note(name: string, kind: PriceChange['kind'], detail: string): void {
    this.#tally.changes.push({ model: `${this.#old.id}/${name}`, kind, detail });
  }
}

/** The last entry of an id is its own: the earlier ones are pinned names. */
function byId(provider: PublishedProvider | undefined): ReadonlyMap<string, PublishedModel> {
  return new Map(provider?.models.map((model) => [model.id, model]));
}

function isAlwaysIn(periods: readonly ConditionalPrices[], key: string): boolean {
  return periods.every(({ prices }) => prices[key] !== undefined);
}

/** In ascending order. */
function startDates(model: PublishedModel): readonly string[] {
  return [...conditionalPrices(model), ...(model.price_variants ?? [])]
    .flatMap(({ constraint }) =>
      constraint !== undefined && 'start_date' in constraint ? [constraint.start_date] : [],
    )
    .sort();
}

/** By key, the lowest and the highest amount in these prices and their steps. */
function rangesOf(
  periods: readonly ConditionalPrices[],
): ReadonlyMap<string, { least: number; most: number }> {
  const ranges = new Map<string, { least: number; most: number }>();
  for (const [key, amount] of periods.flatMap(({ prices }) => Object.entries(prices))) {
    const amounts =
      typeof amount === 'number' ? [amount] : [amount.base, ...amount.tiers.map(({ price }) => price)];
    const { least = Number.POSITIVE_INFINITY, most = 0 } = ranges.get(key) ?? {};
    ranges.set(key, { least: Math.min(least, ...amounts), most: Math.max(most, ...amounts) });
  }
  return ranges;
}

/** A key whose amount is more than `MAX_FACTOR` away from the known ones. What was free may get any price. */
function farKey(
  known: readonly ConditionalPrices[],
  periods: readonly ConditionalPrices[],
): string | undefined {
  const before = rangesOf(known);
  return [...rangesOf(periods)].find(([key, { least, most }]) => {
    const range = before.get(key);
    return (
      range !== undefined &&
      range.most > 0 &&
      (least * MAX_FACTOR < range.least || most > range.most * MAX_FACTOR)
    );
  })?.[0];
}
