// Edits JSON without rounding its numbers, because ids and amounts may have more digits than a double.

import { isMap } from '../../core/common/plain-value.ts';
import { readJson } from '../protocol/http/json-body.ts';

export type JsonMap = Record<string, unknown>;

/** Node has these; the types of ES2023 do not. */
const ExactJson = JSON as unknown as {
  parse(text: string, revive: (key: string, value: unknown, context: { source: string }) => unknown): unknown;
  rawJSON(text: string): unknown;
  isRawJSON(value: unknown): boolean;
};

/** Undefined unless the bytes are a JSON object within the bounds of `readJson`. */
export function parseExact(bytes: Buffer): JsonMap | undefined {
  // A reviver overflows the stack on deeply nested lists.
  if (readJson(bytes) === undefined) return undefined;
  return mapAt(
    ExactJson.parse(new TextDecoder().decode(bytes), (_, value, { source }) =>
      typeof value === 'number' && String(value) !== source ? ExactJson.rawJSON(source) : value,
    ),
  );
}

/** The object at this path of keys; undefined if there is none. */
export function mapAt(value: unknown, ...[key, ...rest]: readonly string[]): JsonMap | undefined {
  if (!isMap(value) || ExactJson.isRawJSON(value)) return undefined;
  return key === undefined ? value : mapAt(value[key], ...rest);
}

/**
 * Applies `edit` to a JSON object. Returns the same bytes if they are not an object or nothing changed. Never throws.
 */
export function editJson(bytes: Buffer, edit: (json: JsonMap) => void): Buffer {
  const json = parseExact(bytes);
  if (json === undefined) return bytes;
  const before = JSON.stringify(json);
  edit(json);
  const after = JSON.stringify(json);
  return after === before ? bytes : Buffer.from(after);
}
