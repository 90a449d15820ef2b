// Tracks one provider's models during a price update: which published entries are accepted, and the resulting changes.

import { conditionalPrices, type PublishedModel, type PublishedProvider } from './published.ts';
import type { ReadProvider } from './read-published.ts';

/** The outcome for one model, identified as `PROVIDER/ID`. */
export type PriceChange = {
  readonly model: string;
  /** The kind of change. With `refused`, the model keeps its old entry, if it has one. */
  readonly kind: 'added' | 'changed' | 'refused';
  /** The formatted prices, or the reason for rejecting them. */
  readonly detail: string;
};

const VANISHED = 'it is no longer listed';
const OUTDATED = 'it is missing the latest price change';

/** A pending update. All usable entries are initially accepted. */
export class Draft {
  readonly old: PublishedProvider;
  /** The new or changed published entries that have not been rejected so far. */
  readonly taken = new Set<PublishedModel>();
  /**
   * Model counts for the summary. `offered`: published. `added`: new. `dated`: previously had a start date. `outdated`:
   * missing their latest start date. `vanished`: no longer published.
   */
  readonly counts = { offered: 0, added: 0, dated: 0, outdated: 0, vanished: 0 };
  readonly #oldById: ReadonlyMap<string, PublishedModel>;
  readonly #published: ReadProvider | undefined;
  /** Rejection reasons by model id. */
  readonly #rejected = new Map<string, string>();

  constructor(old: PublishedProvider, published: ReadProvider | undefined) {
    this.old = old;
    this.#oldById = new Map(old.models.map((model) => [model.id, model]));
    this.#published = published;
    if (published === undefined) {
      this.#rejected.set('*', VANISHED);
      return;
    }
    const listed = new Set(published.models.map(({ id }) => id));
    for (const id of [...this.#oldById.keys(), ...published.unusable.keys()])
      if (!listed.has(id)) this.#rejected.set(id, published.unusable.get(id) ?? VANISHED);
    this.counts.vanished = [...this.#rejected.values()].filter((why) => why === VANISHED).length;
    for (const model of published.models) this.#offer(model);
  }

  /**
   * The provider after the update. A rejected entry is replaced in place by the old entry. Old entries that are no
   * longer published are appended.
   */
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

  /** Whether the provider had an entry of this id. */
  had(id: string): boolean {
    return this.#oldById.has(id);
  }

  /** Rejects the entry if its price for this name is implausible. Returns 1 if it was rejected, otherwise 0. */
  rejectIfImplausible(name: string, model: PublishedModel, [doubt]: readonly string[]): number {
    if (doubt === undefined) return 0;
    this.taken.delete(model);
    this.#rejected.set(model.id, name === model.id ? doubt : `under the name ${name}, ${doubt}`);
    return 1;
  }

  /** Rejects entries that are missing the latest change to their standard price. */
  rejectOutdated(): void {
    for (const [model, old] of this.#replacements())
      if (lastStartDate(model, 'standard') < lastStartDate(old, 'standard'))
        this.rejectIfImplausible(model.id, model, [OUTDATED]);
  }

  /** The entries whose input or output price would drop by more than half from now on. */
  halved(wallMs: number): readonly PublishedModel[] {
    return this.#replacements().flatMap(([model, old]) => {
      const [[before], [after]] = [periodsOf(old, wallMs), periodsOf(model, wallMs)];
      return after?.dollars.some((usd, place) => usd * 2 < (before?.dollars[place] ?? 0)) ? model : [];
    });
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
    const refused = [...this.#rejected].map(([id, why]) => {
      const model = this.#published?.models.find((each) => each.id === id);
      return change(id, 'refused', model ? `${why} (published: ${describe(model, wallMs)})` : why);
    });
    return [...taken, ...refused];
  }

  #replacements(): readonly (readonly [model: PublishedModel, old: PublishedModel])[] {
    return [...this.taken].flatMap((model) => {
      const old = this.#oldById.get(model.id);
      return old === undefined ? [] : [[model, old] as const];
    });
  }

  #offer(model: PublishedModel): void {
    const old = this.#oldById.get(model.id);
    const last = old === undefined ? '' : lastStartDate(old, 'any');
    if (old === undefined || !isEqual(old, model)) this.taken.add(model);
    this.counts.offered += 1;
    if (old === undefined) this.counts.added += 1;
    if (last !== '') this.counts.dated += 1;
    if (lastStartDate(model, 'any') < last) this.counts.outdated += 1;
  }
}

/** The latest start date among the model's prices, or '' if there is none. */
function lastStartDate(model: PublishedModel, tiers: 'standard' | 'any'): string {
  const dates = [...conditionalPrices(model), ...((tiers === 'any' && model.price_variants) || [])].map(
    ({ constraint }) => (constraint !== undefined && 'start_date' in constraint ? constraint.start_date : ''),
  );
  return dates.sort().at(-1) ?? '';
}

/** Deep equality of JSON values, ignoring key order. */
function isEqual(one: unknown, other: unknown): boolean {
  const sorted = (_key: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.entries(value).sort()
      : value;
  return JSON.stringify(one, sorted) === JSON.stringify(other, sorted);
}

/** The input and output prices in USD per million tokens, now and after each scheduled change. */
function periodsOf(
  model: PublishedModel,
  wallMs: number,
): readonly { readonly from: string | undefined; readonly dollars: readonly number[] }[] {
  const periods = conditionalPrices(model).map(({ constraint, prices }) => ({
    from: constraint && ('start_date' in constraint ? constraint.start_date : constraint.start_time),
    dollars: [prices.input_mtok ?? 0, prices.output_mtok ?? 0].map((usd) =>
      typeof usd === 'number' ? usd : usd.base,
    ),
  }));
  const now = periods.findLastIndex(({ from = '' }) => Date.parse(from) <= wallMs);
  return periods.slice(Math.max(now, 0));
}

/** Formats a model's prices, such as `$0.75 / $3.75, from 2027-01-01 $1.5 / $7.5`. */
function describe(model: PublishedModel, wallMs: number): string {
  return periodsOf(model, wallMs)
    .map(({ from, dollars }, place) => `${place === 0 ? '' : `from ${from} `}$${dollars.join(' / $')}`)
    .join(', ');
}
