// A stream tells of an item several times: when it begins, when it is done, and in the whole response at the end. Some servers give it
// other ids each time.

import type { Json } from '../../../json/json.ts';
import { argumentsOf } from './call-items.ts';

/** By what an item is known where its ids stay. */
export function keyOf(item: Json): unknown {
  return item.call_id ?? item.id ?? item.name;
}

/** For each item of `output` the one of `streamed` that it repeats, if any: by its key, else as the first other that asks for the same. */
export function repeatedItems(output: readonly Json[], streamed: readonly Json[]): (Json | undefined)[] {
  const byKey = new Map(streamed.map((item) => [keyOf(item), item]));
  const keys = new Set(output.map(keyOf));
  const others = new Map<string, Json[]>();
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

/** All that a decision depends on. */
function contentOf(item: Json): string {
  return JSON.stringify([item.type, item.namespace, item.name, argumentsOf(item)]);
}
