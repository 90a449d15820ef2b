// The arguments of a call as a server may read them. Where servers differ, a rule must not see only the harmless reading.

import type { Call } from './call.ts';

type Arguments = NonNullable<Call['args']>;

/** The body from which `withParameters` built each of its results. */
const bodies = new WeakMap<Arguments, Arguments>();

/**
 * Adds query parameters to the arguments of a body. A name that has several different values, in the query or in both
 * places, gets the list of them, because a server may use the first, the last or all.
 */
export function withParameters(body: Arguments, parameters: Iterable<readonly [string, string]>): Arguments {
  const merged = new Map(Object.entries(body));
  for (const [name, pairs] of Map.groupBy(parameters, ([each]) => each)) {
    const texts = new Set(pairs.map(([, text]) => text));
    const inBody = merged.has(name) ? [merged.get(name)] : [];
    for (const value of inBody) if (typeof value !== 'object') texts.delete(String(value));
    const values = [...inBody, ...texts];
    merged.set(name, values.length === 1 ? values[0] : values);
  }
  const args = Object.fromEntries(merged);
  bodies.set(args, body);
  return args;
}

/**
 * Returns the arguments as a server that ignores the query reads them. Returns undefined if they have no query, or
 * nothing else.
 */
export function withoutParameters(args: Call['args']): Arguments | undefined {
  const body = args && bodies.get(args);
  return body !== undefined && Object.keys(body).length > 0 ? body : undefined;
}

/** The arguments in which an absent name is unknown, and not missing. */
const incomplete = new WeakSet<object>();

/** Marks a copy of arguments that come from a query alone as incomplete, because further ones may be in the path. */
export function markIfOnlyParameters(args: Arguments): Arguments {
  if (!bodies.has(args) || withoutParameters(args) !== undefined) return args;
  const copy = { ...args };
  incomplete.add(copy);
  return copy;
}

/** Whether the call may have further arguments that Flyball does not see. See `markIfOnlyParameters`. */
export function isIncomplete(args: object): boolean {
  return incomplete.has(args);
}

/** Whether a server may read another value for the field `name` than the map has. */
export function isUncertain(map: object, name: string): boolean {
  return hasOtherSpelling(map, name) || (isIncomplete(map) && !Object.hasOwn(map, name));
}

/** For each map, how many of its keys a server may read as each folded name. */
const spellings = new WeakMap<object, ReadonlyMap<string, number>>();

/**
 * Whether another key of the map may set the field `name` at a lenient server, as `Amount`, `amount[]` and `amount.0`
 * may set `amount`. Takes time in proportion to the number of keys, once per map.
 */
function hasOtherSpelling(map: object, name: string): boolean {
  const count = spellings.getOrInsertComputed(map, countSpellings).get(foldKey(name)) ?? 0;
  return count > Number(Object.hasOwn(map, name));
}

function countSpellings(map: object): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const count = (name: string): unknown => counts.set(name, (counts.get(name) ?? 0) + 1);
  for (const key of Object.keys(map)) {
    const folded = foldKey(key);
    count(folded);
    const nestedAt = folded.search(/[[.]/);
    if (nestedAt > 0) count(folded.slice(0, nestedAt));
  }
  return counts;
}

/**
 * Folds a key the way that case-insensitive parsers such as Go's do. Those parsers also treat a long s (U+017F) as an
 * s.
 */
export function foldKey(key: string): string {
  return key.toUpperCase().toLowerCase();
}
