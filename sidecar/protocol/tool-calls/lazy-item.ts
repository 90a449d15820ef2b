// Defers parsing a message or tool that appeared in an earlier request. For most of them, rules need only the type.

import { isMap, type JsonObject } from '../json/json.ts';
import type { Item } from '../json/json-scan.ts';

/** An object's keys, with values only for its identifying fields. All other values are undefined. */
type Head = JsonObject;

const LABELS = new Set(['role', 'type', 'name', 'id']);
const MAX_FIELDS = 8;
const MAX_LABEL_LENGTH = 64;
const MAX_KEY_LENGTH = 24;
/** The minimum item size for lazy parsing. Shorter items are as cheap to parse as to defer. */
const MIN_LAZY_BYTES = 256;

const heads = new WeakMap<Item, Head>();

/** Returns the result of `parse`, or a read-only stand-in that calls `parse` only when needed. */
export function parseLazily(item: Item | undefined, parse: () => unknown): unknown {
  if (item === undefined || item.bytes < MIN_LAZY_BYTES) return parse();
  const head = heads.get(item);
  if (head !== undefined) return standIn(head, parse);
  const value = parse();
  const fields = isMap(value) ? Object.entries(value) : [];
  if (
    fields.length > 0 &&
    fields.length <= MAX_FIELDS &&
    fields.every(([key]) => key.length <= MAX_KEY_LENGTH)
  )
    heads.set(item, Object.fromEntries(fields.map(([key, field]) => [key, labelOf(key, field)])));
  return value;
}

function labelOf(key: string, field: unknown): string | undefined {
  return LABELS.has(key) && typeof field === 'string' && field.length <= MAX_LABEL_LENGTH ? field : undefined;
}

function standIn(head: Head, parse: () => unknown): JsonObject {
  let parsed: unknown;
  return new Proxy(head, {
    get(_, key) {
      const known: unknown = Reflect.get(head, key);
      if (known !== undefined || !Object.hasOwn(head, key)) return known;
      parsed ??= parse();
      return Reflect.get(Object(parsed), key);
    },
  });
}
