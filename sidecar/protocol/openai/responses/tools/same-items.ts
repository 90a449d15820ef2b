// Matches repeats of an item. A stream sends each item several times: when it starts, when it is done, and in the final
// response. Some servers give it a different id each time.

import type { JsonObject } from '../../../json/json.ts';
import { argumentsOf } from './call-items.ts';

/** The key of an item, for servers whose ids are stable. */
export function keyOf(item: JsonObject): unknown {
  return item.call_id ?? item.id ?? item.name;
}

/**
 * For each item of `output`, finds the item of `streamed` that it repeats, if any: by key, or else the first unmatched
 * one with the same content.
 */
export function repeatedItems(
  output: readonly JsonObject[],
  streamed: readonly JsonObject[],
): (JsonObject | undefined)[] {
  const byKey = new Map(streamed.map((item) => [keyOf(item), item]));
  const keys = new Set(output.map(keyOf));
  const others = new Map<string, JsonObject[]>();
  for (const item of streamed.toReversed()) {
    if (keys.has(keyOf(item))) continue;
    const content = contentOf(item);
    const alike = others.get(content) ?? [];
    alike.push(item);
    others.set(content, alike);
  }
  return output.map(
    (item) => byKey.get(keyOf(item)) ?? (others.size > 0 ? others.get(contentOf(item))?.pop() : undefined),
  );
}

/** Everything in an item that a decision depends on. */
function contentOf(item: JsonObject): string {
  return JSON.stringify([item.type, item.namespace, item.name, argumentsOf(item)]);
}
