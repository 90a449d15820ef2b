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

/** Returns the query of the page that follows, with this size, or undefined if this is the last page. */
export function nextQueryOf(page: Page, query: URLSearchParams, size: number): URLSearchParams | undefined {
  const cursor = tokenOf(page.body) ?? idCursorOf(page, query);
  if (cursor === undefined) return undefined;
  const next = new URLSearchParams(query);
  next.delete('page_token');
  next.set(...cursor);
  return withSize(next, size);
}

/** Returns a query from `nextQueryOf` with another page size. */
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

/** Returns a body in the form of `page`, with other objects. It is the last page unless there is a `token`. */
export function toComposedPage(
  page: Page,
  items: readonly JsonObject[],
  token: string | undefined,
): JsonObject {
  const body = {
    ...withItems(page, items),
    ...('has_more' in page.body && { has_more: token !== undefined }),
  };
  if (continuesById(page)) return body;
  return 'next_page' in body ? { ...body, next_page: token ?? null } : { ...body, nextPageToken: token };
}

function withItems({ body, field }: Page, items: readonly JsonObject[]): JsonObject {
  return {
    ...body,
    ...(field in body && { [field]: items }),
    ...('first_id' in body && { first_id: items[0]?.id ?? null }),
    ...('last_id' in body && { last_id: items.at(-1)?.id ?? null }),
  };
}

/** The query parameter and the value with which Anthropic's and Google's lists continue. */
function tokenOf({ next_page: page, nextPageToken: token }: JsonObject): [string, string] | undefined {
  if (textOf(page) !== '') return ['page', textOf(page)];
  return textOf(token) === '' ? undefined : ['pageToken', textOf(token)];
}

function idCursorOf({ body, items }: Page, query: URLSearchParams): [string, string] | undefined {
  const isBackward = goesBackward(query);
  const id = idOf(items.at(isBackward ? 0 : -1) ?? {});
  if (body.has_more !== true || id === undefined) return undefined;
  // Anthropic's objects have a `type`, and OpenAI's an `object`.
  return [(isBackward ? 'before' : 'after') + (items[0]?.object === undefined ? '_id' : ''), id];
}

function goesBackward(query: URLSearchParams): boolean {
  return query.has('before') || query.has('before_id');
}
