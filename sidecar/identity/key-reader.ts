// Finds the values of custom key parts for a call: in labels, in the claims of its user token, and in its tags.

import { type CustomPart, type CustomValues, UNKNOWN } from '../../core/call/call.ts';
import type { Selectable } from '../../core/policy/plan.ts';
import { cleanId } from './identity.ts';

/** The header `flyball-tag-NAME` has the value of `tag:NAME`. */
export const TAG_HEADER = 'flyball-tag-';

export type TextsByName = Readonly<Record<string, string>>;

/** What a caller brings along. */
export type KeySources = {
  /** Those of a verified token. */
  readonly claims?: TextsByName | undefined;
  /** By lower-case name. */
  readonly headers?: { get(name: string): string | undefined };
  /** By their names alone, for an API without headers. */
  readonly tags?: TextsByName;
};

/** Gives every part a value, UNKNOWN if there is none. Consecutive calls with equal values share one object. */
export type KeyReader = (sources: KeySources) => CustomValues;

/** Undefined without parts. */
export function createKeyReader(
  parts: readonly CustomPart[],
  labels: Selectable | undefined,
): KeyReader | undefined {
  if (parts.length === 0) return undefined;
  const readers = [...new Set(parts)].sort().map((part) => ({ part, read: readerOf(part, labels) }));
  let last: CustomValues = {};
  return (sources) => {
    for (const { part, read } of readers) {
      const value = read(sources);
      if (value !== last[part]) last = { ...last, [part]: value };
    }
    return last;
  };
}

function readerOf(part: CustomPart, labels: Selectable | undefined): (sources: KeySources) => string {
  const name = part.slice(part.indexOf(':') + 1);
  if (part.startsWith('claim:')) return ({ claims }) => textIn(claims, name) ?? UNKNOWN;
  const header = TAG_HEADER + name;
  if (part.startsWith('tag:'))
    return ({ headers, tags }) => cleanId(headers?.get(header) ?? textIn(tags, name));
  // An empty label of the namespace wins too: its pods must not choose.
  const label = cleanId(textIn(labels?.namespaceLabels, name) ?? textIn(labels?.labels, name));
  return () => label;
}

function textIn(texts: TextsByName | undefined, name: string): string | undefined {
  return texts !== undefined && Object.hasOwn(texts, name) ? texts[name] : undefined;
}
