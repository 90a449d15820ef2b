// The pages of a list, in the three ways in which providers continue one: after an id, with Anthropic's `page`, and
// with Google's `pageToken`.

import { type JsonObject, mapsOf, textOf } from '../../../../protocol/json/json.ts';
import { idOf } from '../object-fields.ts';

/** Every provider allows pages of this size. */
export const COMMON_PAGE_SIZE = 100;

/** Larger pages, by the service and the end of the path. OpenAI allows 10,000 files, which might exceed 8 MiB. */
const LARGE_PAGES: readonly (readonly [RegExp, number])[] = [
  [/^openai .*\/files$/, 5_000],
  [/^anthropic /, 1_000],
];

/** One page of a list. `field` names its array of objects. */
export type Page = {
  readonly body: JsonObject;
  readonly field: string;
  readonly items: readonly JsonObject[];
};

/** The query parameter and the value that request a page. */
export type Cursor = readonly [name: string, value: string];

/** Google omits the array of an empty list. */
export function toPage(body: JsonObject): Page {
  const field = Array.isArray(body.data)
    ? 'data'
    : Object.keys(body).find((name) => Array.isArray(body[name]));
  return { body, field: field ?? 'data', items: mapsOf(body[field ?? 'data']) };
}

/** The size of the pages that the gateway requests while it looks for a caller's objects. */
export function largePageSizeOf(service: string, path: string): number {
  return LARGE_PAGES.find(([list]) => list.test(`${service} ${path}`))?.[1] ?? COMMON_PAGE_SIZE;
}

/** Returns the cursor of the page that follows, or undefined if this is the last page. */
export function cursorOf(page: Page, query: URLSearchParams): Cursor | undefined {
  return tokenOf(page.body) ?? idCursorOf(page, query);
}

/** Returns the query for the page at this cursor, with this size. */
export function queryAt(cursor: Cursor, query: URLSearchParams, size: number): URLSearchParams {
  const next = new URLSearchParams(query);
  next.delete('page_token');
  next.set(...cursor);
  return withSize(next, size);
}

/** Returns a query from `queryAt` with another page size. */
export function withSize(query: URLSearchParams, size: number): URLSearchParams {
  const sized = new URLSearchParams(query);
  sized.delete('page_size');
  sized.set(query.has('pageToken') ? 'pageSize' : 'limit', String(size));
  return sized;
}

/** Whether the list continues with the id of its last object, and never with a token. */
export function continuesById({ body }: Page): boolean {
  return 'has_more' in body && !('next_page' in body);
}

/** Returns the body of a page with only the `shown` objects. `size` is the number that the caller has asked for. */
export function toOwnPage(
  page: Page,
  shown: readonly JsonObject[],
  { query, size }: { readonly query: URLSearchParams; readonly size: number },
): JsonObject {
  if (shown.length <= size || !continuesById(page)) return withItems(page, shown);
  return {
    ...withItems(page, goesBackward(query) ? shown.slice(-size) : shown.slice(0, size)),
    has_more: true,
  };
}

function withItems({ body, field }: Page, items: readonly JsonObject[]): JsonObject {
  return {
    ...body,
    ...(field in body && { [field]: items }),
    ...('first_id' in body && { first_id: items[0]?.id ?? null }),
    ...('last_id' in body && { last_id: items.at(-1)?.id ?? null }),
  };
}

/** Anthropic's and Google's lists continue with a token. */
function tokenOf({ next_page: page, nextPageToken: token }: JsonObject): Cursor | undefined {
  if (textOf(page) !== '') return ['page', textOf(page)];
  return textOf(token) === '' ? undefined : ['pageToken', textOf(token)];
}

function idCursorOf({ body, items }: Page, query: URLSearchParams): Cursor | undefined {
  const isBackward = goesBackward(query);
  const id = idOf(items.at(isBackward ? 0 : -1) ?? {});
  if (body.has_more !== true || id === undefined) return undefined;
  // Anthropic's objects have a `type`, and OpenAI's an `object`.
  return [(isBackward ? 'before' : 'after') + (items[0]?.object === undefined ? '_id' : ''), id];
}

function goesBackward(query: URLSearchParams): boolean {
  return query.has('before') || query.has('before_id');
}
