// Takes newly published prices over those in use, and distrusts them: one price that is too low lifts every budget.
//
// Entries are judged by what they do to names, because an entry can take a name from another one, also of another
// provider. Invariant: no model is lost, and each name that an entry spells out has a plausible price afterwards.

import { nearestRelatives } from '../relatives.ts';
import type { Listing } from './listed-price.ts';
import { doubtAfter, doubtBeside, MAX_FACTOR } from './plausible.ts';
import { BUILT_IN, PriceList, type PublishedData } from './price-list.ts';
import { conditionalPrices, type PublishedModel, type PublishedProvider, spelledNames } from './published.ts';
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

const VANISHED = 'it is no longer listed';
const OUTDATED = 'it lacks the last change of its price';

/** With so many models at fault, the fault is the file's. */
const MANY_MODELS = 10;

/** Each round of judging puts old entries back, which may hand their names to other new ones. */
const MAX_ROUNDS = 5;

/** Revises `current` by the parsed file `raw`. It yields between steps of a few milliseconds. */
export function* revisePrices(
  current: PublishedData,
  raw: unknown,
  wallMs: number,
): Generator<undefined, Revision> {
  const read = readPublished(raw, BUILT_IN.ids);
  if (read.kind === 'damaged') return { kind: 'refused', problem: read.problem };
  const drafts: Draft[] = [];
  for (const old of BUILT_IN.ids.flatMap((id) => current.provider(id) ?? [])) {
    drafts.push(
      new Draft(
        old,
        read.providers.find(({ id }) => id === old.id),
      ),
    );
    yield;
  }
  const count = (of: (draft: Draft) => number): number => drafts.reduce((sum, draft) => sum + of(draft), 0);
  const outdated = count((draft) => draft.outdated);
  if (outdated >= MANY_MODELS && outdated * 5 > count((draft) => draft.dated))
    return {
      kind: 'refused',
      problem: `it is older than the prices in use: it lacks the last change of ${outdated} models`,
    };
  const known = [new PriceList(current), ...(current === BUILT_IN ? [] : [new PriceList(BUILT_IN)])];
  let implausible = 0;
  for (let round = 1; round <= MAX_ROUNDS; round += 1) {
    const refused = yield* judge(drafts, known, wallMs);
    implausible += refused;
    if (implausible >= MANY_MODELS && implausible * 5 > count((draft) => draft.offered)) break;
    if (refused === 0) {
      const changes = drafts.flatMap((draft) => draft.changes(wallMs));
      return { kind: 'revised', providers: drafts.map((draft) => draft.provider), changes };
    }
  }
  return {
    kind: 'refused',
    problem: `${implausible} of its prices are more than ${MAX_FACTOR} times too high or too low`,
  };
}

/** Refuses each new entry that gives a name an implausible price. Returns their number. */
function* judge(
  drafts: readonly Draft[],
  known: readonly PriceList[],
  wallMs: number,
): Generator<undefined, number> {
  const providers = new Map(drafts.map(({ provider }) => [provider.id, provider]));
  const next = new PriceList({ ...BUILT_IN, provider: (id) => providers.get(id) });
  let refused = 0;
  for (const draft of drafts.filter(({ taken }) => taken.size > 0)) {
    const seller = draft.provider.id;
    for (const [place, name] of namesOf(draft, known).entries()) {
      if (place % 50 === 0) yield;
      const listing = next.find(name, seller);
      if (listing === undefined || !draft.taken.has(listing.model)) continue;
      const doubts = known.flatMap((list) => doubtOf(name, seller, { list, listing }, wallMs) ?? []);
      refused += draft.refuseFor(name, listing.model, doubts);
    }
  }
  return refused;
}

/** The names that the old and the new entries of a provider spell out, and those that it knows from other lists. */
function namesOf({ old, taken }: Draft, known: readonly PriceList[]): readonly string[] {
  const spelled = [...taken, ...old.models].flatMap(({ id, match }) => [id, ...spelledNames(match)]);
  return [
    ...new Set([...spelled, ...known.flatMap((list) => list.near('', old.id).map(({ name }) => name))]),
  ];
}

/** Judges the new `listing` of a name by the one in `list`, or else by its family there. */
function doubtOf(
  name: string,
  seller: string,
  { list, listing }: { readonly list: PriceList; readonly listing: Listing },
  wallMs: number,
): string | undefined {
  const old = list.find(name, seller);
  if (old !== undefined) return doubtAfter(old, listing, wallMs);
  // OpenRouter gives models away under this ending, and says what each call costs.
  if (seller === 'openrouter' && name.endsWith(':free')) return undefined;
  const family = nearestRelatives(name, list.near(name, seller), 'all').flatMap(
    (each) => list.find(each, seller) ?? [],
  );
  return doubtBeside(family, listing, wallMs);
}

/** The models of one provider while they are revised. */
class Draft {
  readonly old: PublishedProvider;
  /** The published entries that are new or differ from the old ones, and are not refused so far. */
  readonly taken = new Set<PublishedModel>();
  /** The published models, those of them that had a start date, and those that lack their last one. */
  readonly offered: number;
  dated = 0;
  outdated = 0;
  readonly #oldById: ReadonlyMap<string, PublishedModel>;
  readonly #published: ReadProvider | undefined;
  /** Why, by id. */
  readonly #refused = new Map<string, string>();

  constructor(old: PublishedProvider, published: ReadProvider | undefined) {
    this.old = old;
    this.#oldById = new Map(old.models.map((model) => [model.id, model]));
    this.#published = published;
    this.offered = published?.models.length ?? 0;
    const listed = new Set(published?.models.map(({ id }) => id));
    for (const id of published === undefined
      ? ['*']
      : [...this.#oldById.keys(), ...published.unusable.keys()])
      if (!listed.has(id)) this.#refused.set(id, published?.unusable.get(id) ?? VANISHED);
    for (const model of published?.models ?? []) this.#offer(model);
  }

  /** An old entry stands in the place of a refused one, and after all others if there is none. */
  get provider(): PublishedProvider {
    const { models: published = [], fallback_model_providers: fallbacks = [] } = this.#published ?? {};
    const models = published.flatMap((model) =>
      this.taken.has(model) ? model : (this.#oldById.get(model.id) ?? []),
    );
    return {
      id: this.old.id,
      fallback_model_providers: [...new Set([...this.old.fallback_model_providers, ...fallbacks])],
      models: [
        ...new Set([
          ...models,
          ...this.old.models.filter(({ id }) => !models.some((model) => model.id === id)),
        ]),
      ],
    };
  }

  /** Refuses the entry if there is a doubt about the price that it gives this name. Returns 1 if so, and else 0. */
  refuseFor(name: string, model: PublishedModel, [doubt]: readonly string[]): number {
    if (doubt === undefined) return 0;
    this.taken.delete(model);
    this.#refused.set(model.id, name === model.id ? doubt : `as ${name}, ${doubt}`);
    return 1;
  }

  changes(wallMs: number): readonly PriceChange[] {
    const change = (id: string, kind: PriceChange['kind'], detail: string): PriceChange => ({
      model: `${this.old.id}/${id}`,
      kind,
      detail,
    });
    const taken = [...this.taken].flatMap((model) => {
      const old = this.#oldById.get(model.id);
      const after = describe(model, wallMs);
      if (old === undefined) return change(model.id, 'added', after);
      if (isEqual([old.prices, old.price_variants], [model.prices, model.price_variants])) return [];
      const before = describe(old, wallMs);
      return change(
        model.id,
        'changed',
        before === after ? `${after}; other prices changed` : `${before} -> ${after}`,
      );
    });
    return [...taken, ...[...this.#refused].map(([id, why]) => change(id, 'refused', why))];
  }

  #offer(model: PublishedModel): void {
    const old = this.#oldById.get(model.id);
    if (old === undefined || !isEqual(old, model)) this.taken.add(model);
    if (old === undefined) return;
    const last = lastStartDate(old, 'any');
    if (last !== '') this.dated += 1;
    if (lastStartDate(model, 'any') < last) this.outdated += 1;
    if (lastStartDate(model, 'standard') < lastStartDate(old, 'standard'))
      this.refuseFor(model.id, model, [OUTDATED]);
  }
}

/** '' if there is none. */
function lastStartDate(model: PublishedModel, tiers: 'standard' | 'any'): string {
  const dates = [...conditionalPrices(model), ...((tiers === 'any' && model.price_variants) || [])].map(
    ({ constraint }) => (constraint !== undefined && 'start_date' in constraint ? constraint.start_date : ''),
  );
  return dates.sort().at(-1) ?? '';
}

/** For JSON values, whatever the order of their keys. */
function isEqual(one: unknown, other: unknown): boolean {
  const sorted = (_key: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.entries(value).sort()
      : value;
  return JSON.stringify(one, sorted) === JSON.stringify(other, sorted);
}

/** `$0.75 / $3.75, from 2027-01-01 $1.5 / $7.5`: a million tokens of input and of output, now and later. */
function describe(model: PublishedModel, wallMs: number): string {
  const periods = conditionalPrices(model).map(({ constraint, prices }) => ({
    from: constraint && ('start_date' in constraint ? constraint.start_date : constraint.start_time),
    amounts: [prices.input_mtok ?? 0, prices.output_mtok ?? 0].map(
      (usd) => `$${typeof usd === 'number' ? usd : usd.base}`,
    ),
  }));
  const now = periods.findLastIndex(({ from = '' }) => Date.parse(from) <= wallMs);
  return periods
    .slice(Math.max(now, 0))
    .map(({ from, amounts }, place) => (place === 0 ? '' : `from ${from} `) + amounts.join(' / '))
    .join(', ');
}
