// Validates newly published prices and merges them into the current ones. They are untrusted, because one price that is
// too low defeats every budget.
//
// Entries are checked by the price that each name resolves to, because an entry can capture a name from another entry,
// even another provider's. Invariant: no model is lost, and every literal name in an entry still has a plausible price.

import { nearestRelatives } from '../relatives.ts';
import { Draft, type PriceChange } from './draft.ts';
import type { Listing } from './listed-price.ts';
import { checkAgainstPrevious, checkAgainstRelatives, MAX_FACTOR } from './plausible.ts';
import { BUILT_IN, PriceList, type PublishedData } from './price-list.ts';
import { type PublishedProvider, spelledNames } from './published.ts';
import { readPublished } from './read-published.ts';

export type Revision =
  | {
      readonly kind: 'revised';
      readonly providers: readonly PublishedProvider[];
      readonly changes: readonly PriceChange[];
    }
  | { readonly kind: 'refused'; readonly problem: string };

/**
 * Validation runs in rounds. Each round restores some old entries, which can make names resolve to other new entries
 * that must then be checked.
 */
const MAX_ROUNDS = 5;

/** Updates the `current` prices from the parsed file `raw`. It yields between steps of a few milliseconds. */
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
  const tooOld = rejectOutdated(drafts);
  if (tooOld !== undefined) return toRejection(tooOld);
  const known = [new PriceList(current), ...(current === BUILT_IN ? [] : [new PriceList(BUILT_IN)])];
  let implausible = 0;
  for (let round = 1; round <= MAX_ROUNDS; round += 1) {
    const refused = yield* judge(drafts, known, wallMs);
    implausible += refused;
    if (isMany(implausible, total(drafts, 'offered'))) break;
    if (refused === 0) return conclude(drafts, wallMs);
  }
  return toRejection(`${implausible} of its prices are more than ${MAX_FACTOR} times too high or too low`);
}

/**
 * Rejects entries that are missing their latest price change. If there are many, returns a reason to reject the entire
 * file.
 */
function rejectOutdated(drafts: readonly Draft[]): string | undefined {
  // Models are added often and rarely removed, so a net gain indicates a newer file. Only a newer file may cancel an
  // announced price change.
  if (total(drafts, 'added') > total(drafts, 'vanished')) return undefined;
  for (const draft of drafts) draft.rejectOutdated();
  const outdated = total(drafts, 'outdated');
  return isMany(outdated, total(drafts, 'dated'))
    ? `it is older than the active prices: it is missing the latest price change for ${outdated} models`
    : undefined;
}

function conclude(drafts: readonly Draft[], wallMs: number): Revision {
  const halved = drafts.flatMap((draft) => draft.halved(wallMs)).length;
  if (isMany(halved, total(drafts, 'offered')))
    return toRejection(`${halved} of its models would cost less than half their current price`);
  const changes = drafts.flatMap((draft) => draft.changes(wallMs));
  return { kind: 'revised', providers: drafts.map((draft) => draft.provider), changes };
}

function total(drafts: readonly Draft[], name: keyof Draft['counts']): number {
  return drafts.reduce((sum, { counts }) => sum + counts[name], 0);
}

/**
 * Whether so many models are affected that the file itself must be faulty: at least ten, and more than a fifth of the
 * total `of`. The whole file is then rejected.
 */
function isMany(models: number, of: number): boolean {
  return models >= 10 && models * 5 > of;
}

function toRejection(problem: string): Revision {
  return { kind: 'refused', problem };
}

/** Rejects each new entry that gives a name an implausible price. Returns their number. */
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
      const doubts = known.flatMap((list) => checkPlausibility(name, draft, { list, listing }, wallMs) ?? []);
      refused += draft.rejectIfImplausible(name, listing.model, doubts);
    }
  }
  return refused;
}

/**
 * Returns the literal names in a provider's old and new entries, plus the names that the provider resolves through
 * other price lists.
 */
function namesOf({ old, taken }: Draft, known: readonly PriceList[]): readonly string[] {
  const spelled = [...taken, ...old.models].flatMap(({ id, match }) => [id, ...spelledNames(match)]);
  return [
    ...new Set([...spelled, ...known.flatMap((list) => list.near('', old.id).map(({ name }) => name))]),
  ];
}

/**
 * Checks the new `listing` for a name against the name's entry in `list`. If there is no such entry, it is checked
 * against the model family.
 */
function checkPlausibility(
  name: string,
  draft: Draft,
  { list, listing }: { readonly list: PriceList; readonly listing: Listing },
  wallMs: number,
): string | undefined {
  const seller = draft.old.id;
  const old = list.find(name, seller);
  if (old !== undefined) return checkAgainstPrevious(old, listing, wallMs, draft.had(old.model.id));
  // OpenRouter uses this suffix for free models, and reports the cost of each call.
  if (seller === 'openrouter' && name.endsWith(':free')) return undefined;
  const family = nearestRelatives(name, list.near(name, seller), 'all').flatMap(
    (each) => list.find(each, seller) ?? [],
  );
  return checkAgainstRelatives(family, listing, wallMs);
}
