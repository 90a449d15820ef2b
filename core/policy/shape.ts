// Checks a document against the described shape. The schema library finds the mismatches, and this file words each one
// as a finding.

import type { core } from 'zod/mini';
import { readNumbers, spellDurations, toFix } from '../common/spelling.ts';
import { DESCRIPTIONS, type FilledPolicy, type PolicyKind } from './description.ts';
import { didYouMean } from './did-you-mean.ts';
import { explainUnknownField, fieldsAt, placeOf } from './fields.ts';
import { type Finding, invalid, type Path, valueAt } from './finding.ts';
import { MAX_PROBLEMS } from './problem.ts';
import { DURATION_FORM, DURATION_PATTERN } from './value/duration.ts';

/** `filled` has every fixed default filled in; it is undefined if there are findings. */
export type Shape = { readonly findings: readonly Finding[]; readonly filled: FilledPolicy | undefined };

/** Compares plain data with the description of `kind`: at most one finding for each place. */
export function checkShape(kind: PolicyKind, data: unknown): Shape {
  const result = DESCRIPTIONS[kind].safeParse(data);
  if (result.success) return { findings: [], filled: result.data };
  return { findings: explainAll(kind, data, result.error.issues), filled: undefined };
}

function explainAll(kind: PolicyKind, data: unknown, issues: readonly core.$ZodIssue[]): Finding[] {
  return issues.flatMap((issue) => {
    // Symbols cannot be keys of plain data.
    const path = issue.path.filter((key) => typeof key !== 'symbol');
    if (issue.code === 'unrecognized_keys') return explainUnknownFields(kind, path, issue.keys);
    return [invalid(path, explainIssue(kind, issue, path, valueAt(data, path)))];
  });
}

function explainUnknownFields(kind: PolicyKind, path: Path, names: readonly string[]): Finding[] {
  const place = placeOf(path);
  // Later fields of the map are never among the listed problems, so they need no suggestion.
  const explain = (name: string, position: number) =>
    position < MAX_PROBLEMS ? explainUnknownField(kind, place, name) : { message: 'is not a field here' };
  return names.map((name, position) => ({ path: [...path, name], ...explain(name, position) }));
}

function explainIssue(kind: PolicyKind, issue: core.$ZodIssue, path: Path, value: unknown): string {
  const form = formOf(kind, issue, path);
  if (value === undefined) return `is required: write ${form}`;
  if (value === null) return `must be ${form}, not empty: give a value or remove the field`;
  if (issue.code === 'invalid_key') return `has a bad key: write ${form}`;
  return `must be ${form}${issue.code === 'invalid_value' ? hintFor(issue.values, value) : toFix(spell(form, value))}`;
}

/** What to write for a duration or a whole number that is written otherwise. */
function spell(form: string, value: unknown): string[] {
  if (form === DURATION_FORM) return spellDurations(value).filter((text) => DURATION_PATTERN.test(text));
  const [, min, max] = /^a whole number from (\d+) to (\d+)$/.exec(form) ?? [];
  return readNumbers(value)
    .filter((number) => Number.isInteger(number) && number >= Number(min) && number <= Number(max))
    .map(String);
}

/** A noun phrase for the value that is expected at the path of an issue. */
function formOf(kind: PolicyKind, issue: core.$ZodIssue, path: Path): string {
  if (issue.code === 'invalid_value') return oneOf(issue.values);
  if (issue.code === 'invalid_key') return issue.issues[0]?.message ?? issue.message;
  if (issue.code !== 'invalid_type') return issue.message;
  if (issue.expected === 'record') return 'a map of strings';
  if (issue.expected === 'object') return `a map with the fields ${fieldsAt(kind, placeOf(path)).join(', ')}`;
  return issue.message;
}

/** `A`, `A or B`, `one of A, B, C`. */
export function oneOf(values: readonly unknown[]): string {
  return values.length <= 2 ? values.join(' or ') : `one of ${values.join(', ')}`;
}

/** A guess at which of `values` was meant; '' if none is near, or if there is only one value. */
export function hintFor(values: readonly unknown[], value: unknown): string {
  const names = values.map(String);
  if (typeof value !== 'string' || values.length < 2) return '';
  const near = didYouMean(value, names);
  return near === undefined ? '' : `: did you mean ${near}?`;
}
