// Reassembles the fragments of a call that Vertex AI streams. Its arguments come as values at JSON paths (RFC 9535).

import { isMap, type JsonObject, mapOf, mapsOf, parseExactly, textOf } from '../../../json/json.ts';

const STEP = /\.([^.[]+)|\[(\d+)\]|\['([^'\\]*)'\]|\["([^"\\]*)"\]/gy;

/**
 * Reassembles fragments into the part that a non-streaming response would contain. The result is marked as ambiguous if
 * a path is invalid or assigned twice. Clients may disagree in those cases, because @google/genai leaves reassembly to
 * the agent.
 */
export function joinPieces(pieces: readonly JsonObject[]): { part: JsonObject; isAmbiguous: boolean } {
  const calls = pieces.map(({ functionCall }) => mapOf(functionCall));
  const { partialArgs, willContinue, ...first } = calls[0] ?? {};
  if (!willContinue && !partialArgs) return { part: pieces[0] ?? {}, isAmbiguous: false };
  const whole = calls.map(({ args }) => mapOf(args)).filter((args) => Object.keys(args).length > 0);
  // Copy the arguments, because the fragments may still be forwarded to the agent.
  const args = parseExactly(JSON.stringify(whole.at(-1) ?? {}));
  const unfinished = new Set<unknown>();
  let isAmbiguous = whole.length > 1;
  for (const arg of calls.flatMap((call) => mapsOf(call.partialArgs))) {
    if (!addValue(args, arg, unfinished.delete(arg.jsonPath))) isAmbiguous = true;
    if (arg.willContinue) unfinished.add(arg.jsonPath);
  }
  const fields = Object.fromEntries(pieces.flatMap((piece) => Object.entries(piece)));
  return { part: { ...fields, functionCall: { ...first, args } }, isAmbiguous };
}

/** `continues` is true if an earlier fragment marked the string at this path as incomplete. */
function addValue(args: unknown, arg: JsonObject, continues: boolean): boolean {
  const value =
    arg.stringValue ?? arg.numberValue ?? arg.boolValue ?? ('nullValue' in arg ? null : undefined);
  if (value === undefined) return true;
  const keys = keysOf(textOf(arg.jsonPath));
  const parent = keys.slice(0, -1).reduce((outer, key, at) => enter(outer, key, keys[at + 1]), args);
  const key = keys.at(-1);
  if (key === undefined || !fits(parent, key)) return false;
  const isNew = !Object.hasOwn(parent, key);
  parent[key] = typeof value === 'string' ? textOf(parent[key]) + value : value;
  return isNew || continues || value === '';
}

/** The list or map at this key, which is created if it is missing. */
function enter(parent: unknown, key: string | number, nextKey: unknown): unknown {
  if (!fits(parent, key)) return undefined;
  if (!Object.hasOwn(parent, key)) parent[key] = typeof nextKey === 'number' ? [] : {};
  return parent[key];
}

/** Splits a JSON path into keys. Returns an empty list unless the path selects a single value. */
function keysOf(path: string): (string | number)[] {
  const steps = [...path.slice(1).matchAll(STEP)];
  if (path !== `$${steps.map(([step]) => step).join('')}`) return [];
  return steps.map(([, name, index, single, double]) => name ?? single ?? double ?? Number(index));
}

/** An array may grow by only one item at a time, so that a huge index cannot exhaust memory. */
function fits(parent: unknown, key: string | number): parent is Record<string | number, unknown> {
  if (typeof key === 'number') return Array.isArray(parent) && key <= parent.length;
  return isMap(parent) && Object.isExtensible(parent) && key !== '__proto__';
}
