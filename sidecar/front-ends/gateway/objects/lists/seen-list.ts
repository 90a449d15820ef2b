// Remembers in which order a provider has listed the objects of a gateway's users, so that a later request can skip the
// pages that have only other users' objects.
//
// Invariant: two objects are linked only if they were neighbors in a list that is ordered by creation time, and neither
// was new. No object can appear between those later, so skipping them hides nothing.

import { hash } from 'node:crypto';
import type { BoundedMap } from '../../../../../core/common/bounded-map.ts';
import type { JsonObject } from '../../../../protocol/json/json.ts';
import { createdMsOf, idOf } from '../object-fields.ts';
import type { Cursor, Page } from './pages.ts';

const PAGING_PARAMETER = /^(?:after(?:_id)?|limit|page(?:Size|Token|_size|_token)?)$/;
/** With any other parameter, a list goes backward, or has a filter that an old object may begin to match. */
const STABLE_PARAMETER = /^(?:api-version|beta|key|order|purpose)$/;
const NAME_LENGTH = 16;

/** `next` is the key of the following object. `cursor` requests the page that begins with it. */
export type SeenObject = {
  readonly owner: string;
  readonly next: string | undefined;
  cursor: Cursor | undefined;
};

/** A page further on in the list. */
export type Shortcut = {
  readonly cursor: Cursor;
  /** Returns whether the cursor has led to the expected page. If not, it is forgotten. */
  verify(page: Page | undefined): page is Page;
};

export class SeenList {
  readonly #objects: BoundedMap<SeenObject>;
  readonly #name: string;

  /**
   * Returns undefined if no page of the list may be skipped. `objects` is shared by all lists. `address` names the
   * upstream and the path.
   */
  static of(objects: BoundedMap<SeenObject>, address: string, query: URLSearchParams): SeenList | undefined {
    const selection = [...query].filter(([name]) => !PAGING_PARAMETER.test(name));
    if (!selection.every(([name]) => STABLE_PARAMETER.test(name))) return undefined;
    return new SeenList(objects, hash('sha256', JSON.stringify([address, selection]), 'base64'));
  }

  private constructor(objects: BoundedMap<SeenObject>, digest: string) {
    this.#objects = objects;
    this.#name = digest.slice(0, NAME_LENGTH);
  }

  /** Remembers consecutive objects, after which `cursor` continues. An object for which `ownerOf` has no user is never skipped. */
  add(
    items: readonly JsonObject[],
    cursor: Cursor | undefined,
    ownerOf: (item: JsonObject) => string | undefined,
  ): void {
    const isOrdered = isOrderedByTime(items);
    const keys = items.map((item) => this.#keyOf(item));
    for (const [at, item] of items.entries()) {
      const [key, owner] = [keys[at] ?? '', ownerOf(item)];
      const known = this.#objects.get(key);
      if (owner === undefined || !isOrdered) this.#objects.delete(key);
      else if (at === items.length - 1) this.#objects.setNewest(key, { owner, next: known?.next, cursor });
      else this.#objects.setNewest(key, { owner, next: keys[at + 1], cursor: known?.cursor });
    }
  }

  /** Returns the furthest page that only other users' objects separate from `last`; undefined if none would be skipped. */
  shortcutAfter(last: JsonObject, user: string): Shortcut | undefined {
    let furthest: SeenObject | undefined;
    let object = this.#after(this.#objects.get(this.#keyOf(last)));
    // Objects of the same second may be listed in any order, so the links could form a cycle.
    for (let left = this.#objects.size; left > 0 && object !== undefined && object.owner !== user; left--) {
      if (object.cursor !== undefined && object.next !== undefined) furthest = object;
      object = this.#after(object);
    }
    return furthest && this.#toShortcut(furthest);
  }

  #toShortcut(object: SeenObject): Shortcut | undefined {
    const { cursor, next } = object;
    const verify = (page: Page | undefined): page is Page => {
      // A token may expire, or be an offset, which moves when objects are created or deleted.
      const isExpected = this.#keyOf(page?.items[0] ?? {}) === next;
      if (!isExpected) object.cursor = undefined;
      return isExpected;
    };
    return cursor && { cursor, verify };
  }

  /** The time is part of the key, because Gemini lets a new file have the name of a deleted one. */
  #keyOf(item: JsonObject): string {
    return [this.#name, createdMsOf(item), idOf(item)].join(' ');
  }

  #after(object: SeenObject | undefined): SeenObject | undefined {
    return object?.next === undefined ? undefined : this.#objects.get(object.next);
  }
}

function isOrderedByTime(items: readonly JsonObject[]): boolean {
  const times = items.map(createdMsOf);
  return [1, -1].some((direction) => times.every((ms, at) => (ms - (times[at - 1] ?? ms)) * direction >= 0));
}
