// Checks a document against the schema. The schema library finds the mismatches, and this file formats each one as a
// finding.

import type { core } from 'zod/mini';
import { mapOf } from '../common/plain-value.ts';
import { readNumbers, spellDurations, toFix } from '../common/spelling.ts';
import { DESCRIPTIONS, type FilledPolicy, POLICY_KINDS, type PolicyKind } from './description.ts';
import { DOMAIN_FORM, GLOB_FORM } from './description-parts.ts';
import { didYouMean } from './did-you-mean.ts';
import { type Finding, invalid, type Path, valueAt } from './finding.ts';
import { type SchemaNode, schemaOf } from './json-schema.ts';
import { MAX_PROBLEMS } from './problem.ts';
import { actionsIn, toActionEntry } from './tool-list.ts';
import { DURATION_FORM, DURATION_PATTERN } from './value/duration.ts';

/**
 * The result of schema validation. `filled` is the document with its fixed defaults applied, or undefined if there are
 * findings.
 */
export type Shape = { readonly findings: readonly Finding[]; readonly filled: FilledPolicy | undefined };

/** Field names by place. A place is a path with `[]` for every list index: `spec.limits[].rates[]`. */
type FieldIndex = ReadonlyMap<string, readonly string[]>;

/** The fields that accept tool names and actions. */
const TOOL_FIELD = /^(?:tools?|restrictedTools)$/;

/** Built lazily on the first invalid document, and cached because indexing the description takes milliseconds. */
const indexes = new Map<PolicyKind, FieldIndex>();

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
    if (issue.code === 'unrecognized_keys')
      return explainUnknownFields(kind, path, issue.keys, mapOf(valueAt(data, path)));
    return [invalid(path, explainIssue(kind, issue, path, valueAt(data, path)))];
  });
}

function explainUnknownFields(
  kind: PolicyKind,
  path: Path,
  names: readonly string[],
  values: Readonly<Record<string, unknown>>,
): Finding[] {
  const place = placeOf(path);
  // Fields beyond MAX_PROBLEMS are never shown, so skip computing suggestions for them.
  const explain = (name: string, position: number) =>
    position < MAX_PROBLEMS
      ? explainUnknownField(kind, place, name, values[name])
      : { message: 'is an unknown field' };
  return names.map((name, position) => ({ path: [...path, name], ...explain(name, position) }));
}

function explainIssue(kind: PolicyKind, issue: core.$ZodIssue, path: Path, value: unknown): string {
  const form = formOf(kind, issue, path);
  if (value === undefined) return `is required: specify ${form}`;
  if (value === null) return `must be ${form}, not empty: specify a value or remove the field`;
  const [key, name] = (form === GLOB_FORM && Object.entries(mapOf(value))[0]) || [];
  if (typeof name === 'string') return explainMap(`${key}:${name}`);
  if (form === GLOB_FORM && typeof value === 'string' && /\s/.test(value)) return explainSpace(path);
  if (issue.code === 'invalid_key') return `has an invalid key: must be ${form}`;
  return `must be ${form}${issue.code === 'invalid_value' ? hintFor(issue.values, value) : toFix(spell(form, value))}`;
}

/** YAML parses an unquoted `action: Push` as a map. */
function explainMap(entry: string): string {
  const [action] = actionsIn([entry.replace(/^actions:/i, 'action:')]);
  const fix = action === undefined ? 'remove the space' : `write ${toActionEntry(action)}`;
  return `must be a string, but a space after a colon makes it a map: ${fix}`;
}

/** A tool name with a space is usually a shell command, such as `git push`. */
function explainSpace(path: Path): string {
  return path.some((key) => TOOL_FIELD.test(String(key)))
    ? 'may not contain spaces: name a tool such as Bash, or an action such as action:Push, not a command'
    : 'may not contain spaces: use ? to match a space';
}

/** Suggests the correct syntax for a duration, domain or integer in an unsupported notation. */
function spell(form: string, value: unknown): string[] {
  if (form === DURATION_FORM) return spellDurations(value).filter((text) => DURATION_PATTERN.test(text));
  if (form === DOMAIN_FORM && typeof value === 'string')
    return (
      /^(?:https?:\/\/|\*?[@.])?([a-z\d]+(?:[.-][a-z\d]+){1,16})\/?$/
        .exec(value.toLowerCase())
        ?.slice(1)
        .filter((domain) => domain !== value) ?? []
    );
  const [, min, max] = /^an integer from (\d+) to (\d+)$/.exec(form) ?? [];
  return readNumbers(value)
    .filter((number) => Number.isInteger(number) && number >= Number(min) && number <= Number(max))
    .map(String);
}

/** A noun phrase for the value that is expected at the path of an issue. */
function formOf(kind: PolicyKind, issue: core.$ZodIssue, path: Path): string {
  if (issue.code === 'invalid_value') return oneOf(issue.values);
  if (issue.code === 'invalid_key') return issue.issues[0]?.message ?? issue.message;
  if (issue.code !== 'invalid_type') return issue.message;
  if (issue.expected === 'object') return `a map with the fields ${fieldsAt(kind, placeOf(path)).join(', ')}`;
  return issue.message;
}

/** Formats alternatives as `A`, `A or B` or `one of A, B, C`. */
export function oneOf(values: readonly unknown[]): string {
  return values.length <= 2 ? values.join(' or ') : `one of ${values.join(', ')}`;
}

/** Suggests which of `values` the user meant. Returns '' if none is similar, or if there is only one value. */
export function hintFor(values: readonly unknown[], value: unknown): string {
  const names = values.map(String);
  if (typeof value !== 'string' || values.length < 2) return '';
  const near = didYouMean(value, names);
  return near === undefined ? '' : `: did you mean ${near}?`;
}

function indexOf(kind: PolicyKind): FieldIndex {
  const known = indexes.get(kind);
  if (known !== undefined) return known;
  const index = new Map<string, readonly string[]>();
  addFields('', schemaOf(kind), index);
  indexes.set(kind, index);
  return index;
}

function addFields(place: string, node: SchemaNode, index: Map<string, readonly string[]>): void {
  if (node.items !== undefined) addFields(`${place}[]`, node.items, index);
  if (node.properties === undefined) return;
  const fields = Object.entries(node.properties).filter(([, field]) => field.readOnly !== true);
  index.set(
    place,
    fields.map(([name]) => name),
  );
  for (const [name, field] of fields) addFields(join(place, name), field, index);
}

function join(place: string, name: string): string {
  return place === '' ? name : `${place}.${name}`;
}

/** The place of a path: the path with `[]` for each list index. */
function placeOf(path: Path): string {
  let place = '';
  for (const key of path) place = typeof key === 'number' ? `${place}[]` : join(place, key);
  return place;
}

/** The fields that users may write in the map at `place`; empty if the description has no map there. */
function fieldsAt(kind: PolicyKind, place: string): readonly string[] {
  return indexOf(kind).get(place) ?? [];
}

/**
 * Builds the message for the unknown field `name` in the map at `place`. It makes the first suggestion that applies:
 * 1. A field of this map that is one edit away.
 * 2. For actions, the field of this map that lists them.
 * 3. For users and sessions in `match`, the condition that matches them.
 * 4. Another location where such a field belongs.
 * 5. A similar field of this map.
 * 6. All fields of this map.
 */
function explainUnknownField(
  kind: PolicyKind,
  place: string,
  name: string,
  value: unknown,
): Omit<Finding, 'path'> {
  const here = fieldsAt(kind, place);
  const suggest = (meant: string) => ({ message: `is an unknown field: did you mean ${meant}?`, meant });
  const slip = didYouMean(name, here, 1);
  if (slip !== undefined) return suggest(slip);
  const fix = explainActions(here, name, value) ?? explainCallers(place, name);
  if (fix !== undefined) return { message: `is an unknown field: ${fix}` };
  const elsewhere = explainElsewhere(indexOf(kind), name);
  if (elsewhere !== undefined) return { message: elsewhere };
  const otherKind = POLICY_KINDS.find((other) => fieldsAt(other, place).includes(name));
  if (otherKind !== undefined) return { message: `is only valid in a ${otherKind}: remove it` };
  const near = didYouMean(name, here);
  return near === undefined
    ? { message: `is an unknown field: valid fields are ${here.join(', ')}` }
    : suggest(near);
}

function explainActions(fields: readonly string[], name: string, value: unknown): string | undefined {
  const tools = fields.includes('match') ? 'match.tools' : fields.find((field) => TOOL_FIELD.test(field));
  const [action] = actionsIn(
    [value]
      .flat()
      .filter((each) => typeof each === 'string')
      .map(toActionEntry),
  );
  // `onLimit` and `anomaly` have a field named `action` too, so its value or its place must show what was meant.
  const isMeant = name === 'actions' || (name === 'action' && (action !== undefined || tools === 'tools'));
  return tools !== undefined && isMeant
    ? `list actions in ${tools}, such as ${toActionEntry(action ?? 'Push')}`
    : undefined;
}

function explainCallers(place: string, name: string): string | undefined {
  const [, caller] = /^(user|session)s?$/.exec(name) ?? [];
  return caller !== undefined && place.endsWith('.match')
    ? `use when: 'call.${caller} in ["NAME"]' to match ${caller}s, or per: [${caller}] on the limit to limit each one`
    : undefined;
}

/** Says where a field with this name, or a name one edit away, belongs. */
function explainElsewhere(index: FieldIndex, name: string): string | undefined {
  const names = [...new Set([...index.values()].flat())];
  const meant = names.includes(name) ? name : didYouMean(name, names, 1);
  return meant === undefined
    ? undefined
    : `is not allowed here: ${meant} belongs in ${placesWith(index, meant)}`;
}

function placesWith(index: FieldIndex, name: string): string {
  const places = [...index].flatMap(([place, names]) => (names.includes(name) ? [place] : []));
  return places.map((place) => (place === '' ? 'the top level' : place)).join(' or ');
}
