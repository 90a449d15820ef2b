// Validates the actions in lists of tools. An entry such as `action:Psuh` is a valid glob, but would match nothing.

import { listOf } from '../../common/plain-value.ts';
import { type Finding, outdated, type Path, valueAt } from '../finding.ts';
import { findUnknownAction, isActionEntry } from '../tool-list.ts';

type Spec = Readonly<Record<string, unknown>>;

/** The fields that take no action, each with the reason. */
const ONLY_NAMES: Readonly<Record<string, string>> = {
  allowedTools: 'a command that performs an action can also do anything else',
  longRunning: "a task is started according to the tool's name",
};

/** Returns each entry of a raw `spec` that is written as an action, with its path below `spec`. */
export function findActionEntries(spec: Spec): { readonly entry: string; readonly path: Path }[] {
  const itemsOf = (path: Path): Path[] => listOf(valueAt(spec, path)).map((_, at) => [...path, at]);
  const inEach = (field: string, ...inner: Path): Path[] =>
    itemsOf([field]).map((path) => [...path, ...inner]);
  const lists = [
    ['restrictedTools'],
    ['allowedTools'],
    ...['restrictedCalls', 'requireApproval', 'longRunning'].flatMap((field) => inEach(field, 'tools')),
    ...inEach('limits', 'match', 'tools'),
  ];
  return [...lists.flatMap(itemsOf), ...inEach('stops', 'tool')].flatMap((path) => {
    const entry = valueAt(spec, path);
    return typeof entry === 'string' && isActionEntry(entry) ? [{ entry, path }] : [];
  });
}

/** Finds unknown actions in a raw `spec`, and actions in fields that take only names. */
export function checkActions(spec: Spec): Finding[] {
  return findActionEntries(spec).flatMap(({ entry, path }) => {
    const reason = ONLY_NAMES[String(path[0])];
    const unknown = findUnknownAction(entry);
    if (reason === undefined && unknown === undefined) return [];
    const message = reason
      ? `may not be an action, because ${reason}: list tools by name`
      : `names an ${unknown}`;
    return [outdated(['spec', ...path], message, 'until then it matches only a tool of that name')];
  });
}
