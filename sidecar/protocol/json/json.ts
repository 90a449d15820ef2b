// Helpers that read untrusted JSON of any shape.

import { attempt } from '../../../core/common/attempt.ts';
import { isMap, listOf } from '../../../core/common/plain-value.ts';

export { isMap, listOf, mapOf, textOf } from '../../../core/common/plain-value.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

/**
 * Matches a number that may not fit in a double, such as a message id. Repeating `\d` lets the regex engine skip ahead.
 */
const LONG_NUMBER = /\d\d\d\d\d\d\d\d\d{8}(?<=[:,[]\s*-?\d{16})/;

/** A number that `JSON.stringify` serializes verbatim as `rawJSON`. */
export type RawNumber = { readonly rawJSON: string };

// Available since Node 21.
export const { rawJSON } = JSON as unknown as { rawJSON(source: string): RawNumber };

/** Parses JSON, or returns undefined. Large integers stay opaque, so `JSON.stringify` writes them back unchanged. */
export function parseExactly(text: string): unknown {
  try {
    return JSON.parse(text, LONG_NUMBER.test(text) ? keepLongNumber : undefined);
  } catch {
    return undefined;
  }
}

function keepLongNumber(_key: string, value: unknown, context?: { source?: string }): unknown {
  const isLong = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isLong && context?.source !== undefined ? rawJSON(context.source) : value;
}

/**
 * Converts tool arguments to plain data. They may be given as JSON text or as a parsed value. Missing arguments become
 * `{}`. Returns undefined if the arguments are not an object.
 */
export function toArguments(given: unknown): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(
      typeof given === 'string' ? given || '{}' : JSON.stringify(given ?? {}),
    );
    return isMap(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the value if it is a number, and 0 otherwise. */
export function numberOf(value: unknown): number {
  return typeof value === 'number' ? value : 0;
}

/** Returns the objects in an array, or an empty array for any other value. */
export function mapsOf(value: unknown): JsonObject[] {
  return listOf(value).filter(isMap);
}

const DECODER = new TextDecoder();

/** Parses JSON without checks or bounds, or returns undefined. No decision may depend on the result. */
export function parseJson(bytes: Buffer): unknown {
  return attempt(() => JSON.parse(DECODER.decode(bytes)));
}
