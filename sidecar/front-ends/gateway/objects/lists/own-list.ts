// Reduces a provider's list of objects to those that a caller may see.
//
// SDKs stop at an empty page, so the gateway requests further pages itself until one has an object to show. If other
// users have many objects, that would take up to 1,000 requests. The gateway then fetches the caller's remaining objects by
// their ids instead, as soon as that takes no more requests than it has already spent. Shared objects have no records, so
// the rest of such a list lacks them.

import { MAX_OBJECTS } from '../../../../../core/gateway/owner-bounds.ts';
import { Problem } from '../../../../../lib/runtime/problem.ts';
import type { JsonObject } from '../../../../protocol/json/json.ts';
import { createdMsOf, idOf, mayBeUnrecorded, resultFilesOf } from '../object-fields.ts';
import type { Owners } from '../owners.ts';
import { isUnfiltered, type ListPosition, positionAfter, takePosition, toToken } from './list-position.ts';
import type { ListSource } from './list-source.ts';
import {
  COMMON_PAGE_SIZE,
  continuesById,
  nextQueryOf,
  type Page,
  toComposedPage,
  toOwnPage,
  withSize,
} from './pages.ts';
import { type CreationTimes, RecordedList } from './recorded-list.ts';

/** This many further pages are read in any case, so that shared objects are found in all but the largest accounts. */
const MIN_PAGES = 10;
/** This covers all objects that a gateway has room for, and as many that it has not recorded. */
const MAX_PAGES = (2 * MAX_OBJECTS.gateway) / COMMON_PAGE_SIZE;

const TOO_LONG = `the next ${MAX_PAGES} pages of the list have only objects of other users; fetch your objects by id`;
const NO_RECORDS =
  'the records of your objects are unavailable; try again, or start the list from its first page';

export type OwnListParts = {
  readonly source: ListSource;
  readonly owners: Owners;
  readonly times: CreationTimes;
  readonly user: string;
  /** The size of the further pages. */
  readonly largeSize: number;
};

/** One request for a page. */
export class OwnList {
  readonly #parts: OwnListParts;

  constructor(parts: OwnListParts) {
    this.#parts = parts;
  }

  /** Returns the body for the caller. Rejects as ListSource does, and with a Problem if the owners are unavailable. */
  async read(): Promise<JsonObject> {
    const { source } = this.#parts;
    const { query } = source;
    const position = takePosition(query);
    // Even after a token of the gateway, this page shows the form of the list, and the size that the caller gets.
    const first = await source.firstPage(position && query);
    if (position !== undefined) {
      const recorded = await this.#toRecorded(first);
      if (recorded === undefined) throw new Problem('UNAVAILABLE', NO_RECORDS);
      return this.#readRecorded(recorded, position, first);
    }
    const shown = await this.#shownOf(first.items);
    return shown.length > 0
      ? toOwnPage(first, shown, { query, size: shown.length })
      : this.#search(first, query);
  }

  async #search(first: Page, asked: URLSearchParams): Promise<JsonObject> {
    const { source, largeSize } = this.#parts;
    const size = Math.max(1, first.items.length);
    const ends: JsonObject[] = [];
    let recorded: RecordedList | undefined;
    for (let page = first; ends.length <= MAX_PAGES;) {
      const query = nextQueryOf(page, asked, largeSize);
      if (query === undefined) return toOwnPage(page, [], { query: asked, size });
      if (ends.length === MIN_PAGES && isUnfiltered(asked)) recorded = await this.#toRecorded(page);
      ends.push(page.items.at(-1) ?? {});
      const rest = await this.#readRestIfCheaper(recorded, ends, { ...page, items: first.items });
      if (rest !== undefined) return rest;
      page = await source.page(query);
      const shown = await this.#shownOf(page.items);
      if (shown.length > 0) return this.#toSize(page, shown, query, size);
    }
    throw new Problem('UNAVAILABLE', TOO_LONG);
  }

  /** `ends` has the last object of each page that has been read. */
  async #readRestIfCheaper(
    recorded: RecordedList | undefined,
    ends: readonly JsonObject[],
    model: Page,
  ): Promise<JsonObject | undefined> {
    if (recorded === undefined || recorded.cost >= ends.length) return undefined;
    const position = positionAfter(ends);
    return position && this.#readRecorded(recorded, position, model);
  }

  /** A token points to the end of its page, so a page with too many objects is requested again, with a smaller size. */
  async #toSize(
    page: Page,
    shown: readonly JsonObject[],
    query: URLSearchParams,
    size: number,
  ): Promise<JsonObject> {
    const surplus = shown[size];
    if (surplus === undefined || continuesById(page)) return toOwnPage(page, shown, { query, size });
    const shorter = await this.#parts.source.page(withSize(query, page.items.indexOf(surplus)));
    const kept = await this.#shownOf(shorter.items);
    // The list may have changed in the meantime.
    return kept.length > 0
      ? toOwnPage(shorter, kept, { query, size })
      : toOwnPage(page, shown, { query, size });
  }

  async #toRecorded({ items }: Page): Promise<RecordedList | undefined> {
    const { source, owners, times, user } = this.#parts;
    const ids = await owners.idsOf(user);
    return ids && new RecordedList(source, times, ids, items);
  }

  /** Returns a page with the form and the size of `model`. */
  async #readRecorded(recorded: RecordedList, position: ListPosition, model: Page): Promise<JsonObject> {
    const { items, next } = await recorded.pageAt(position, model.items.length, (objects) =>
      this.#shownOf(objects),
    );
    return toComposedPage(model, items, next && toToken(next));
  }

  /** The caller's own objects, and those that all callers share. */
  async #shownOf(listed: readonly JsonObject[]): Promise<JsonObject[]> {
    const { owners, times, user } = this.#parts;
    const items = listed.filter((item) => !owners.isUnsaved(idOf(item) ?? ''));
    const found = await owners.find(items.flatMap((item) => idOf(item) ?? []));
    const ownerOf = (item: JsonObject) => found.get(idOf(item) ?? '');
    const own = items.filter((item) => ownerOf(item) === user);
    // Google lets a caller omit the time from a list.
    for (const item of own.filter((each) => createdMsOf(each) > 0))
      times.set(idOf(item) ?? '', createdMsOf(item));
    await owners.claimUnowned(own.flatMap(resultFilesOf), user);
    return items.filter((item) => this.#isVisible(item, ownerOf(item)));
  }

  #isVisible(item: JsonObject, owner: string | undefined): boolean {
    if (owner !== undefined) return owner === this.#parts.user;
    // An object without an owner is shared, unless the provider may have created it for someone, or its owner may not be
    // stored yet.
    return !mayBeUnrecorded(item) && !this.#parts.owners.isRecent(createdMsOf(item));
  }
}
