// Randomly mutated policies: roughly the right shape, but mostly invalid.

import * as fc from 'fast-check';
import { writtenPolicies } from './written-policies.ts';

/** Drops undefined fields, as JSON does. */
export const toJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** Values to insert into mutated documents. Some would be valid in another field. */
const strays = fc.oneof(
  fc.constantFrom<unknown>(
    null,
    true,
    0,
    -1,
    1.5,
    1e300,
    '',
    '5',
    '1h',
    '50k',
    'Requests',
    'Hold',
    'user',
    [],
    {},
    [[]],
    { a: 1 },
  ),
  fc.jsonValue({ maxDepth: 2 }),
);

type Place = { readonly parent: Record<string | number, unknown>; readonly key: string | number };

/** Every place below the root of a JSON document. */
export function placesIn(value: unknown): Place[] {
  if (typeof value !== 'object' || value === null) return [];
  // JSON maps and lists are both read by key here.
  const parent = value as Record<string | number, unknown>;
  return Object.keys(parent).flatMap((key) => [{ parent, key }, ...placesIn(parent[key])]);
}

const edits = fc.array(
  fc.record({
    at: fc.nat(),
    stray: strays,
    action: fc.constantFrom('replace', 'delete', 'add', 'rename', 'repeat'),
    field: fc.constantFrom(
      'window',
      'limit',
      'rates',
      'max',
      'budget',
      'tools',
      'spec',
      'when',
      'x',
      'constructor',
    ),
  }),
  { minLength: 1, maxLength: 4 },
);

type Edit = typeof edits extends fc.Arbitrary<(infer E)[]> ? E : never;

function applyEdit(document: unknown, { at, stray, action, field }: Edit): void {
  const places = placesIn(document);
  const place = places[at % Math.max(1, places.length)];
  if (place === undefined) return;
  const { parent, key } = place;
  const old = parent[key];
  if (action === 'replace') parent[key] = stray;
  else if (Array.isArray(parent)) parent.splice(Number(key), 1, ...(action === 'repeat' ? [old, old] : []));
  else if (action === 'add') Object.assign(parent, { [field]: stray });
  else {
    if (action === 'rename') Object.assign(parent, { [`${key}s`]: old });
    Reflect.deleteProperty(parent, key);
  }
}

/** Valid documents with a few random edits: JSON of about the right shape. */
export const mutants = fc.tuple(writtenPolicies, edits).map(([{ raw }, changes]) => {
  const document = toJson(raw);
  for (const change of changes) applyEdit(document, change);
  return toJson(document);
});
