// Code shared by the history parsers of the four APIs.

import type { Fields } from '../fields.ts';
import type { Output } from '../output.ts';
import type { Conversation } from './script.ts';

/** A parsed request. If there are any problems, the provider responds with 400. */
export type History = Omit<Conversation, 'api'> & { readonly problems: readonly string[] };

/** A block that the model has generated, within its response. */
export type Origin = {
  readonly output: Output;
  readonly answer: readonly Output[];
  /** The digest from `prefixOf`, or undefined if prefixes are not checked. */
  readonly prefix?: string | undefined;
};

/** Every generated block, by its signature. */
export type Origins = ReadonlyMap<unknown, Origin>;

export type Turn = { readonly role: unknown; readonly parts: readonly Fields[] };

/** Merges consecutive turns of the same role, as Anthropic and Google do. */
export function mergeTurns(turns: readonly Turn[]): readonly Turn[] {
  const merged: { role: unknown; parts: Fields[] }[] = [];
  for (const { role, parts } of turns) {
    const last = merged.at(-1);
    if (last !== undefined && last.role === role) last.parts.push(...parts);
    else merged.push({ role, parts: [...parts] });
  }
  return merged;
}

/** The values that occur more than once. */
export function repeated<T>(values: readonly T[]): readonly T[] {
  return values.filter((value, at) => values.indexOf(value) < at);
}

/** The values that `others` lacks. */
export function missing<T>(values: readonly T[], others: readonly T[]): readonly T[] {
  return values.filter((value) => !others.includes(value));
}
