// Formats findings as problems for display: path and value as text, in document order, and limited in number.

import { isMap } from '../common/plain-value.ts';
import { type Finding, type Path, valueAt } from './finding.ts';
import type { OutdatedProblem, PolicyProblem } from './policy.ts';

/** Maximum number of problems that are listed. One last problem counts the rest. */
export const MAX_PROBLEMS = 100;
const MAX_VALUE_LENGTH = 80;
const MAX_PLAIN_KEY_LENGTH = 64;
const PLAIN_KEY = /^[A-Za-z_][A-Za-z0-9_-]*$/;

/**
 * Converts `findings` to problems, in document order. `data` is the plain-data copy of the document. Missing fields
 * come before present ones. If there are more than MAX_PROBLEMS, the list ends with "and N more problems".
 */
export function toProblems(findings: readonly Finding[], data: unknown): PolicyProblem[] {
  const placeOf = createPlaces(data);
  const sorted = findings
    .map((finding) => ({ finding, place: placeOf(finding.path) }))
    .sort((a, b) => comparePlaces(a.place, b.place))
    .map(({ finding }) => finding);
  const problems = sorted.slice(0, MAX_PROBLEMS).map((finding) => toProblem(finding, data));
  const omitted = sorted.slice(MAX_PROBLEMS);
  if (omitted.length > 0) problems.push(andMore(omitted));
  return problems;
}

/** Formats one finding about `data`. */
export function toProblem(finding: Finding, data: unknown): PolicyProblem {
  const value = valueAt(data, finding.path);
  return {
    path: formatPath(finding.path),
    value: value === undefined ? '' : shortJson(value),
    message: finding.message,
  };
}

function andMore(omitted: readonly Finding[]): PolicyProblem {
  const message = `and ${omitted.length} more problems: fix the first ${MAX_PROBLEMS} and check again`;
  return { path: '', value: '', message };
}

/** A problem on one line: `spec.limits[0].unit = "Token": must be one of ...`. */
export function describeProblem({ path, value, message }: PolicyProblem): string {
  const subject = [path, value === '' ? '' : `= ${value}`].filter((part) => part !== '').join(' ');
  return subject === '' ? message : `${subject}: ${message}`;
}

/** The warning about a value that only earlier versions accepted. */
export function describeOutdated(problem: OutdatedProblem): string {
  return `${describeProblem(problem)}; ${problem.meanwhile}`;
}

/** Maps a path to the position of each of its keys in the document; -1 for a missing key. Indexes each map once. */
function createPlaces(data: unknown): (path: Path) => number[] {
  const positionsOf = new Map<object, Map<string, number>>();
  const positionIn = (parent: unknown, key: string | number): number => {
    if (typeof key === 'number') return key;
    if (!isMap(parent)) return -1;
    const positions = positionsOf.getOrInsertComputed(
      parent,
      () => new Map(Object.keys(parent).map((name, position) => [name, position])),
    );
    return positions.get(key) ?? -1;
  };
  return (path) => path.map((key, depth) => positionIn(valueAt(data, path.slice(0, depth)), key));
}

function comparePlaces(a: readonly number[], b: readonly number[]): number {
  const depth = a.findIndex((position, index) => position !== b[index]);
  if (depth === -1) return a.length - b.length;
  return (a[depth] ?? 0) - (b[depth] ?? Number.NEGATIVE_INFINITY);
}

/** Formats a path, such as `spec.limits[0].rates[1].window` or `metadata.labels["example.com/team"]`. */
export function formatPath(path: Path): string {
  let text = '';
  for (const key of path) {
    if (typeof key === 'number') text += `[${key}]`;
    else if (key.length > MAX_PLAIN_KEY_LENGTH || !PLAIN_KEY.test(key)) text += `[${shortJson(key)}]`;
    else text += text === '' ? key : `.${key}`;
  }
  return text;
}

/**
 * Formats plain data as JSON, truncated with an ellipsis to 80 characters. The work is bounded regardless of the
 * value's size or depth.
 */
export function shortJson(value: unknown): string {
  const json = renderJson(value, MAX_VALUE_LENGTH);
  if (json.length <= MAX_VALUE_LENGTH) return json;
  // Half of a surrogate pair would make the text ill-formed.
  return `${json.slice(0, MAX_VALUE_LENGTH - 1).replace(/[\uD800-\uDBFF]$/, '')}…`;
}

/** JSON of `value`, cut off somewhere after `room` characters. */
function renderJson(value: unknown, room: number): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, room + 1));
  if (Array.isArray(value)) return `[${renderAll(value, renderJson, room - 1)}]`;
  if (isMap(value)) return `{${renderAll(Object.entries(value), renderField, room - 1)}}`;
  if (typeof value === 'function' || typeof value === 'symbol') return typeof value;
  return String(value);
}

function renderField([key, value]: readonly [string, unknown], room: number): string {
  return `${JSON.stringify(key)}:${renderJson(value, room)}`;
}

function renderAll<T>(items: readonly T[], render: (item: T, room: number) => string, room: number): string {
  let json = '';
  for (const item of items) {
    if (json.length > room) break;
    json += `${json === '' ? '' : ','}${render(item, room - json.length)}`;
  }
  return json;
}
