// An index of the policy's fields, used to suggest the intended field for an unknown one.

import { POLICY_KINDS, type PolicyKind } from './description.ts';
import { didYouMean } from './did-you-mean.ts';
import type { Finding, Path } from './finding.ts';
import { type SchemaNode, schemaOf } from './json-schema.ts';

/** Field names by place. A place is a path with `[]` for every list index: `spec.limits[].rates[]`. */
type FieldIndex = ReadonlyMap<string, readonly string[]>;

/** Filled on the first invalid document: reading the description takes milliseconds, and it never changes. */
const indexes = new Map<PolicyKind, FieldIndex>();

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
export function placeOf(path: Path): string {
  let place = '';
  for (const key of path) place = typeof key === 'number' ? `${place}[]` : join(place, key);
  return place;
}

/** The fields that users may write in the map at `place`; empty if the description has no map there. */
export function fieldsAt(kind: PolicyKind, place: string): readonly string[] {
  return indexOf(kind).get(place) ?? [];
}

/**
 * The message for the unknown field `name` in the map at `place`. It suggests, in this order: a field of this map that
 * is one edit away, the place where such a field belongs, a similar field of this map, or all its fields.
 */
export function explainUnknownField(kind: PolicyKind, place: string, name: string): Omit<Finding, 'path'> {
  const here = fieldsAt(kind, place);
  const suggest = (meant: string) => ({ message: `is not a field here: did you mean ${meant}?`, meant });
  const slip = didYouMean(name, here, 1);
  if (slip !== undefined) return suggest(slip);
  const elsewhere = explainElsewhere(indexOf(kind), name);
  if (elsewhere !== undefined) return { message: elsewhere };
  const otherKind = POLICY_KINDS.find((other) => fieldsAt(other, place).includes(name));
  if (otherKind !== undefined) return { message: `is a field of ${otherKind} only: remove it` };
  const near = didYouMean(name, here);
  return near === undefined
    ? { message: `is not a field here: the fields are ${here.join(', ')}` }
    : suggest(near);
}

/** Says where a field with this name, or a name one edit away, belongs. */
function explainElsewhere(index: FieldIndex, name: string): string | undefined {
  const names = [...new Set([...index.values()].flat())];
  const meant = names.includes(name) ? name : didYouMean(name, names, 1);
  return meant === undefined
    ? undefined
    : `is not a field here: ${meant} belongs in ${placesWith(index, meant)}`;
}

function placesWith(index: FieldIndex, name: string): string {
  const places = [...index].flatMap(([place, names]) => (names.includes(name) ? [place] : []));
  return places.map((place) => (place === '' ? 'the top level' : place)).join(' or ');
}
