// Reduces a provider's list of objects to those that a caller owns. An object without an owner may be a caller's whose
// record was lost, so no list reveals its id.
//
// SDKs stop at an empty page, so the gateway requests further pages itself until one has an object to show. A page is
// skipped only if this replica has read it before.

import { MAX_OBJECTS } from '../../../../../core/gateway/owner-bounds.ts';
import { Problem } from '../../../../../lib/runtime/problem.ts';
import type { JsonObject } from '../../../../protocol/json/json.ts';
import type { ObjectLife } from '../../../http/key-routes.ts';
import { createdMsOf, idOf, mayBeResult } from '../object-fields.ts';
import type { Owners } from '../owners.ts';
import type { ListSource } from './list-source.ts';
import {
  COMMON_PAGE_SIZE,
  type Cursor,
  continuesById,
  cursorOf,
  type Page,
  queryAt,
  toOwnPage,
  toPage,
  withSize,
} from './pages.ts';
import type { SeenList } from './seen-list.ts';

/** This covers all objects that a gateway has room for, and as many that it has not recorded. */
const MAX_PAGES = (2 * MAX_OBJECTS.gateway) / COMMON_PAGE_SIZE;
/** After this many failed shortcuts, the others have probably expired too. Reading the pages renews them. */
const MAX_MISSES = 3;

/** Stands for the owner of an object that will not get one, so that every user's list skips it. */
const NO_USER = '';

const TOO_LONG = `the next ${MAX_PAGES} pages of the list have only objects of other users; fetch your objects by id`;

export type OwnListParts = {
  readonly source: ListSource;
  readonly owners: Owners;
  readonly seen: SeenList | undefined;
  readonly user: string;
  /** The size of the further pages. */
  readonly largeSize: number;
  readonly life: ObjectLife | undefined;
  /** Records the result files of the caller's batches, before the caller learns their ids. */
  recordResults(batches: readonly JsonObject[]): Promise<void>;
};

/** `shown` are the caller's own objects. */
type ReadPage = {
  readonly page: Page;
  readonly query: URLSearchParams;
  readonly shown: readonly JsonObject[];
};

/** One request for a page. */
export class OwnList {
  readonly #parts: OwnListParts;
  #misses = 0;

  constructor(parts: OwnListParts) {
    this.#parts = parts;
  }

  /** Returns the body for the caller. Rejects as ListSource does, and with a Problem if the owners are unavailable. */
  async read(): Promise<JsonObject> {
    const { source, life, recordResults } = this.#parts;
    let read = await this.#select(await source.firstPage(), source.query);
    const size = Math.max(1, read.page.items.length);
    for (let pages = 0; read.shown.length === 0; pages++) {
      const cursor = cursorOf(read.page, read.query);
      if (cursor === undefined) break;
      if (pages === MAX_PAGES) throw new Problem('UNAVAILABLE', TOO_LONG);
      const last = read.page.items.at(-1);
      read = (await this.#skipAfter(last)) ?? (await this.#continueAfter(last, cursor));
    }
    const { page, query, shown } = await this.#shorten(read, size);
    const body = toOwnPage(page, shown, { query, size });
    if (life === 'job') await recordResults(toPage(body).items);
    return body;
  }

  async #skipAfter(last: JsonObject | undefined): Promise<ReadPage | undefined> {
    const { source, seen, user, largeSize } = this.#parts;
    for (; last !== undefined && this.#misses < MAX_MISSES; this.#misses++) {
      const shortcut = seen?.shortcutAfter(last, user);
      if (shortcut === undefined) break;
      const query = queryAt(shortcut.cursor, source.query, largeSize);
      const page = await source.tryPage(query);
      if (shortcut.verify(page)) return this.#select(page, query);
    }
    return undefined;
  }

  async #continueAfter(last: JsonObject | undefined, cursor: Cursor): Promise<ReadPage> {
    const { source, largeSize } = this.#parts;
    const query = queryAt(cursor, source.query, largeSize);
    return this.#select(await source.page(query), query, last);
  }

  /** A token points to the end of its page, so a page with too many objects is requested again, with a smaller size. */
  async #shorten(read: ReadPage, size: number): Promise<ReadPage> {
    const surplus = read.shown[size];
    if (surplus === undefined || continuesById(read.page)) return read;
    const query = withSize(read.query, read.page.items.indexOf(surplus));
    const shorter = await this.#select(await this.#parts.source.page(query), query);
    // The list may have changed in the meantime.
    return shorter.shown.length > 0 ? shorter : read;
  }

  /** `previous` is the object before the page, if it is known. */
  async #select(page: Page, query: URLSearchParams, previous?: JsonObject): Promise<ReadPage> {
    const { owners, seen, life, user } = this.#parts;
    const neighbors = [...(previous === undefined ? [] : [previous]), ...page.items];
    const isSaved = (item: JsonObject): boolean => !owners.isUnsaved(idOf(item) ?? '');
    const items = page.items.filter(isSaved);
    const found = await owners.find(neighbors.filter(isSaved).flatMap((item) => idOf(item) ?? []));
    const ownerOf = (item: JsonObject) => found.get(idOf(item) ?? '');
    seen?.add(neighbors, cursorOf(page, query), (item) => {
      const createdMs = createdMsOf(item);
      if (owners.isRecent(createdMs)) return undefined;
      // The list cannot end at such a job, because the records that 0.7 has stored for older ones have no end.
      const staysUnowned = life === 'job' ? owners.hasJobRecordEnded(createdMs) : !mayBeResult(item);
      return ownerOf(item) ?? (staysUnowned && isSaved(item) ? NO_USER : undefined);
    });
    return { page, query, shown: items.filter((item) => ownerOf(item) === user) };
  }
}
