// Compares policies and CRD schemas, to find the fields that the API server drops without an error.

import { isMap, listOf, mapOf } from '../../core/common/plain-value.ts';
import { API_VERSION } from '../../core/policy/description.ts';

/** An OpenAPI schema from a CustomResourceDefinition. */
export type FieldSchema = Readonly<Record<string, unknown>>;

/** The schema of `spec` in a definition; undefined if it has none for our API version. */
export function specSchemaOf(definition: Readonly<Record<string, unknown>>): FieldSchema | undefined {
  const version = listOf(mapOf(definition.spec).versions)
    .map(mapOf)
    .find(({ name }) => `${mapOf(definition.spec).group}/${name}` === API_VERSION);
  const { spec } = mapOf(mapOf(mapOf(version?.schema).openAPIV3Schema).properties);
  return isMap(spec) ? spec : undefined;
}

/** A field that the schema lacks, with the field names that are valid at its position. */
export type UnknownField = {
  readonly path: string;
  readonly name: string;
  readonly known: readonly string[];
};

/** Fields of `value` that the schema does not have. */
export function unknownFields(value: unknown, schema: FieldSchema, path: string): readonly UnknownField[] {
  if (Array.isArray(value))
    return value.flatMap((item, at) => unknownFields(item, mapOf(schema.items), `${path}[${at}]`));
  if (!isMap(value) || !isMap(schema.properties)) return [];
  const { properties } = schema;
  return Object.entries(value).flatMap(([name, field]): readonly UnknownField[] =>
    Object.hasOwn(properties, name)
      ? unknownFields(field, mapOf(properties[name]), `${path}.${name}`)
      : [{ path: `${path}.${name}`, name, known: Object.keys(properties) }],
  );
}

/** The paths of the fields that are in `expected` but not in `actual`. */
export function missingFields(expected: FieldSchema, actual: FieldSchema, path: string): readonly string[] {
  const items = isMap(expected.items) ? missingFields(expected.items, mapOf(actual.items), path) : [];
  const known = mapOf(actual.properties);
  const fields = Object.entries(mapOf(expected.properties)).flatMap(([name, field]) =>
    Object.hasOwn(known, name)
      ? missingFields(mapOf(field), mapOf(known[name]), `${path}.${name}`)
      : [`${path}.${name}`],
  );
  return [...items, ...fields];
}
