// Matches repeats of an item. A stream sends each item several times: when it starts, when it is done, and in the final
// response. Some servers give it a different id each time.

import type { JsonObject } from '../../../json/json.ts';
import { argumentsOf } from './call-items.ts';

/** The key of an item, for servers whose ids are stable. */
function keyOf(item: JsonObject): unknown {
  return item.call_id ?? item.id ?? item.name;
}

/**
 * Matches each item of `output` to the item of `streamed` that it repeats, if any. It picks the first unmatched item
 * that has the same key and content. Failing that, it matches by content alone, and then by key alone.
 */
export function repeatedItems(
  output: readonly JsonObject[],
  streamed: readonly JsonObject[],
): (JsonObject | undefined)[] {
  const found: (JsonObject | undefined)[] = [];
  for (const labelOf of [
    (item: JsonObject) => JSON.stringify(keyOf(item)) + contentOf(item),
    contentOf,
    keyOf,
  ]) {
    const taken = new Set(found);
    const left = Map.groupBy(streamed.filter((item) => !taken.has(item)).reverse(), labelOf);
    for (const [at, item] of output.entries()) found[at] ??= left.get(labelOf(item))?.pop();
  }
  return found;
}

/** Serializes the fields of an item that can affect a decision. */
function contentOf(item: JsonObject): string {
  return JSON.stringify([item.type, item.namespace, item.name, argumentsOf(item)]);
}
