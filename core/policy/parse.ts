// Parses a policy document into a valid policy, or reports all its problems at once. No other code sees the raw form.

import { isMap, mapOf } from '../common/plain-value.ts';
import { buildPolicy } from './build.ts';
import type { FilledPolicy } from './description.ts';
import { type Finding, invalid, type Path, valueAt } from './finding.ts';
import type { ParsedPolicy } from './policy.ts';
import { describeOutdated, describeProblem, MAX_PROBLEMS, toProblem, toProblems } from './problem.ts';
import { checkRules, kindOf } from './rules/rules.ts';
import { checkShape } from './shape.ts';
import { findWarnings } from './warnings/warnings.ts';

/**
 * Whether a policy is being written, or is already in use. A value that only earlier versions accepted is an error in a
 * new policy, and a warning in a stored one.
 */
export type PolicyAge = 'new' | 'stored';

type Examined = Findings & { readonly data: unknown };

/** `filled` is present when the document matches the schema. */
type Findings = { readonly findings: readonly Finding[]; readonly filled: FilledPolicy | undefined };

type Fields = Readonly<Record<string, unknown>>;

/** Maximum number of values in a document. It exceeds the largest policy, including server-written metadata. */
export const MAX_VALUES = 20_000;
/** Maximum nesting depth. It exceeds that of any policy, including server-written metadata. */
export const MAX_DEPTH = 32;
/** Maximum key length. It exceeds that of any label or annotation key. */
const MAX_KEY_LENGTH = 512;

/**
 * The result of copying a document as plain data.
 * - copied: `data` contains only maps, lists and scalars, at most MAX_VALUES of them. `findings` lists the parts that
 *   were omitted because they are nested too deeply or have unusable field names.
 * - rejected: the document cannot be read at all.
 */
export type PlainCopy =
  | { readonly kind: 'copied'; readonly data: unknown; readonly findings: readonly Finding[] }
  | { readonly kind: 'rejected'; readonly finding: Finding };

type Progress = { valuesLeft: number; readonly findings: Finding[] };

/**
 * Parses one document as a YAML or JSON reader returns it. Reports all problems of shape and of cross-field rules in
 * document order, and lists at most MAX_PROBLEMS of them. Unknown fields are problems. Never throws. MAX_VALUES bounds
 * the work for any document.
 */
export function parsePolicy(document: unknown, age: PolicyAge = 'new'): ParsedPolicy {
  return conclude(examine(document), age);
}

/**
 * Parses documents that are active together, like `parsePolicy`, with one result per document in the same order. A
 * policy is invalid if an earlier document has the same kind, namespace and name.
 */
export function parsePolicies(documents: readonly unknown[], age: PolicyAge = 'new'): ParsedPolicy[] {
  const firstByIdentity = new Map<string, number>();
  return documents.map((document, position) => {
    const examined = examine(document);
    const identity = identityOf(examined.data);
    if (identity === undefined) return conclude(examined, age);
    const first = firstByIdentity.get(identity);
    if (first !== undefined) return conclude(withFinding(examined, repeated(first)), age);
    firstByIdentity.set(identity, position);
    return conclude(examined, age);
  });
}

function examine(document: unknown): Examined {
  const copy = copyPlainData(document);
  if (copy.kind === 'rejected') return { data: undefined, findings: [copy.finding], filled: undefined };
  const { data } = copy;
  if (!isMap(data)) {
    const finding = invalid([], 'must be a map with the fields apiVersion, kind, metadata and spec');
    return { data, findings: [finding], filled: undefined };
  }
  return { data, ...collectFindings(data, copy.findings) };
}

function conclude({ data, findings, filled }: Examined, age: PolicyAge): ParsedPolicy {
  const errors = findings.filter(({ isDoubt }) => !isDoubt);
  const outdated = errors.flatMap(({ meanwhile, ...finding }) =>
    age === 'stored' && meanwhile !== undefined ? [{ ...toProblem(finding, data), meanwhile }] : [],
  );
  if (outdated.length < errors.length) return { kind: 'invalid', problems: toProblems(errors, data) };
  if (filled === undefined) throw new Error('a policy failed schema validation but produced no findings');
  const policy = buildPolicy(filled);
  const doubts = findings.filter(({ isDoubt }) => isDoubt).map((doubt) => toProblem(doubt, data));
  const warnings = [
    ...outdated.map(describeOutdated),
    ...doubts.map(describeProblem),
    ...findWarnings(policy),
  ];
  return { kind: 'valid', policy, warnings, ...(outdated.length > 0 && { outdated }) };
}

function withFinding(examined: Examined, finding: Finding): Examined {
  return { ...examined, findings: [...examined.findings, finding] };
}

function repeated(first: number): Finding {
  const message = `duplicates the name of document ${first + 1} of this set: policy names must be unique`;
  return invalid(['metadata', 'name'], message);
}

/**
 * Returns a document's identity as KIND/NAMESPACE/NAME or KIND/NAME, even if the document is invalid. Returns undefined
 * if it has no name.
 */
export function identityOf(data: unknown): string | undefined {
  const document = mapOf(data);
  const { name, namespace } = mapOf(document.metadata);
  if (typeof name !== 'string') return undefined;
  const kind = kindOf(document);
  if (kind !== 'RateLimitPolicy') return `${kind}/${name}`;
  const place = namespace ?? 'default';
  return `${kind}/${typeof place === 'string' ? place : ''}/${name}`;
}

/**
 * Collects all findings for a plain-data document, with paths as the user wrote them. A misspelled field is also
 * validated as if it were spelled correctly. The `known` findings take precedence over other findings at the same path.
 */
function collectFindings(data: Fields, known: readonly Finding[]): Findings {
  const shape = checkShape(kindOf(data), data);
  const slips: Finding[] = [];
  let corrected: unknown = data;
  for (const finding of shape.findings) {
    const { path, meant } = finding;
    if (meant === undefined || slips.length === MAX_PROBLEMS) continue;
    if (valueAt(corrected, [...path.slice(0, -1), meant]) !== undefined) continue;
    corrected = rename(corrected, path, meant);
    slips.push(finding);
  }
  if (slips.length === 0)
    return {
      findings: onePerPlace([...known, ...checkRules(data), ...shape.findings]),
      filled: shape.filled,
    };
  const below = collectFindings(mapOf(corrected), known).findings;
  const asWritten = below.map((finding) => ({ ...finding, path: slips.reduce(toWritten, finding.path) }));
  return { findings: [...slips, ...asWritten], filled: undefined };
}

/** Returns a copy with the field at `path` renamed. */
function rename(data: unknown, [key, ...rest]: Path, name: string): unknown {
  if (Array.isArray(data)) return data.map((item, at) => (at === key ? rename(item, rest, name) : item));
  const entries = Object.entries(mapOf(data)).map(([each, value]) => {
    if (each !== key) return [each, value];
    return rest.length === 0 ? [name, value] : [each, rename(value, rest, name)];
  });
  return Object.fromEntries(entries);
}

function toWritten(path: Path, slip: Finding): Path {
  const isBelow = slip.path.with(-1, slip.meant ?? '').every((key, depth) => key === path[depth]);
  return isBelow ? [...slip.path, ...path.slice(slip.path.length)] : path;
}

/**
 * Keeps only the first finding per path, because rule findings come first and are more specific than schema findings.
 * The kept finding gets the highest severity of all findings at that path.
 */
function onePerPlace(findings: readonly Finding[]): Finding[] {
  const byPlace = new Map<string, Finding>();
  for (const finding of findings) {
    const place = JSON.stringify(finding.path);
    const first = byPlace.get(place);
    if (first === undefined || first.isDoubt) byPlace.set(place, finding);
    else if (finding.meanwhile === undefined && !finding.isDoubt)
      byPlace.set(place, invalid(first.path, first.message));
  }
  return [...byPlace.values()];
}

// The first step in parsing an untrusted document: a bounded copy as plain data. Later steps can then assume no cycles,
// getters or foreign prototypes, and a bounded number of values.

/**
 * Copies own enumerable string-keyed properties; undefined fields are dropped, as in JSON. Never throws, for any input.
 * Time is linear in MAX_VALUES and in the number of keys of the maps that it visits.
 */
export function copyPlainData(document: unknown): PlainCopy {
  const progress: Progress = { valuesLeft: MAX_VALUES, findings: [] };
  try {
    const data = copyValue(document, [], progress);
    if (progress.valuesLeft >= 0) return { kind: 'copied', data, findings: progress.findings };
    return rejected(`is too large for a policy: it has more than ${MAX_VALUES} values`);
  } catch {
    // A getter or proxy in the caller's data threw. Its message is not reported.
    return rejected('cannot be read: must be plain data, as returned by a YAML or JSON parser');
  }
}

function rejected(message: string): PlainCopy {
  return { kind: 'rejected', finding: invalid([], message) };
}

function copyValue(value: unknown, path: Path, progress: Progress): unknown {
  if (--progress.valuesLeft < 0) return null;
  if (value === 0) return 0; // Normalizes -0, because amounts are unsigned.
  if (typeof value !== 'object' || value === null) return value;
  if (path.length >= MAX_DEPTH) {
    progress.findings.push(invalid(path, `exceeds the maximum nesting depth of ${MAX_DEPTH} levels`));
    return null;
  }
  return Array.isArray(value) ? copyList(value, path, progress) : copyMap(value, path, progress);
}

function copyList(list: readonly unknown[], path: Path, progress: Progress): unknown[] {
  const copy: unknown[] = [];
  for (let position = 0; position < list.length && progress.valuesLeft >= 0; position++) {
    copy.push(copyValue(list[position] ?? null, [...path, position], progress));
  }
  return copy;
}

function copyMap(map: object, path: Path, progress: Progress): Record<string, unknown> {
  const copy: Record<string, unknown> = {};
  const keys = Object.keys(map);
  if (keys.length > progress.valuesLeft) {
    progress.valuesLeft = -1;
    return copy;
  }
  for (const key of keys) {
    if (key === '__proto__' || key.length > MAX_KEY_LENGTH) {
      progress.findings.push(invalid([...path, key], 'is not a valid policy field: remove it'));
      continue;
    }
    const value: unknown = Reflect.get(map, key);
    if (value !== undefined) copy[key] = copyValue(value, [...path, key], progress);
  }
  return copy;
}
