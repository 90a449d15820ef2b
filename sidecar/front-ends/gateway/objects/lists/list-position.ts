// A position in a list that is ordered by creation time. From there, a caller's objects can be fetched by their ids.

import type { JsonObject } from '../../../../protocol/json/json.ts';
import { createdMsOf } from '../object-fields.ts';

const TOKEN = /^flyball-(older|newer)-(\d{1,15})$/;
const TOKEN_PARAMETERS = ['page', 'pageToken', 'page_token'];

/** With any other parameter, the list is filtered or goes backward, which only the provider can do. */
const PLAIN_PARAMETER =
  /^(?:after(?:_id)?|api-version|beta|key|limit|order|page(?:Size|Token|_size|_token)?)$/;

/** The list continues with the objects that were created at `fromMs`, and then with older or with newer ones. */
export type ListPosition = { readonly toward: 'older' | 'newer'; readonly fromMs: number };

/** An object and its creation time, which is NaN if the list does not have it. */
export type Dated = readonly [id: string, createdMs: number];

/** Whether the query asks for all objects of a list, from some point on. */
export function isUnfiltered(query: URLSearchParams): boolean {
  return [...query.keys()].every((name) => PLAIN_PARAMETER.test(name));
}

/** Returns the position after some consecutive pages, given the last object of each; undefined unless they are ordered by time. */
export function positionAfter(ends: readonly JsonObject[]): ListPosition | undefined {
  const times = ends.map(createdMsOf);
  const [firstMs = Number.NaN] = times;
  const fromMs = times.at(-1) ?? Number.NaN;
  // If no time has passed, the objects at `fromMs` might include some that the caller has already seen.
  const direction = Math.sign(fromMs - firstMs);
  const isOrdered = times.every((ms, at) => (ms - (times[at - 1] ?? ms)) * direction >= 0);
  return direction !== 0 && isOrdered ? { toward: direction < 0 ? 'older' : 'newer', fromMs } : undefined;
}

/** The page token that stands for a position. */
export function toToken({ toward, fromMs }: ListPosition): string {
  return `flyball-${toward}-${fromMs}`;
}

/** Removes a token of `toToken` from the query, and returns its position; undefined if the query has none. */
export function takePosition(query: URLSearchParams): ListPosition | undefined {
  for (const name of TOKEN_PARAMETERS) {
    const [, toward, ms] = TOKEN.exec(query.get(name) ?? '') ?? [];
    if (toward !== 'older' && toward !== 'newer') continue;
    query.delete(name);
    return { toward, fromMs: Number(ms) };
  }
  return undefined;
}

/**
 * Returns the next `size` objects from a position, and the position after them if more follow. Only the provider knows
 * the order of objects with the same time, so a page never ends with one of those, even if that makes it longer.
 */
export function pageFrom(
  { toward, fromMs }: ListPosition,
  objects: Iterable<Dated>,
  size: number,
): { readonly ids: string[]; readonly next: ListPosition | undefined } {
  const direction = toward === 'older' ? -1 : 1;
  const ahead = [...objects]
    .filter(([, ms]) => (ms - fromMs) * direction >= 0)
    .sort(([, a], [, b]) => (a - b) * direction);
  const lengths = ahead.flatMap(([, ms], at) => {
    const isAlone = ms !== ahead[at - 1]?.[1] && ms !== ahead[at + 1]?.[1];
    return isAlone || at === ahead.length - 1 ? [at + 1] : [];
  });
  const length = lengths.findLast((each) => each <= size) ?? lengths[0] ?? 0;
  const following = ahead[length];
  return {
    ids: ahead.slice(0, length).map(([id]) => id),
    next: following && { toward, fromMs: following[1] },
  };
}
