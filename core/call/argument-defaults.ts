// The default arguments in a tool's schema. A framework may fill them in between the model and the tool, and the call is
// then still the one that the model made.

import { isMap, listOf, mapOf } from '../common/plain-value.ts';

/** The defaults at and below one value. The items of an array share the node of their array. */
export type Defaults = {
  /** The JSON data that the value has if it is omitted. Absent if the schema has no default, or several. */
  readonly value?: unknown;
  readonly fields: readonly (readonly [name: string, defaults: Defaults])[];
};

/** These bound the work on a schema that is recursive or huge. A default beyond them is unknown. */
const MAX_DEPTH = 6;
const MAX_VISITS = 2_048;

/** Returns the defaults of a JSON Schema, or undefined if it has none. */
export function readDefaults(root: unknown): Defaults | undefined {
  const definitions = mapOf(mapOf(root).$defs ?? mapOf(root).definitions);
  let visits = 0;
  /** Returns the properties of these schemas, and of their references, items and alternatives. */
  const propertiesOf = (schemas: readonly unknown[]): [string, unknown][] => {
    const forms = new Set(schemas.filter(isMap));
    for (const { $ref, items, anyOf, oneOf, allOf } of forms) {
      const target = typeof $ref === 'string' && definitions[$ref.slice($ref.lastIndexOf('/') + 1)];
      const links = [target, items, ...[anyOf, oneOf, allOf].flatMap(listOf)].filter(isMap);
      for (const link of links) forms.add(link);
      visits += links.length;
    }
    return [...forms].flatMap((form) => Object.entries(mapOf(form.properties)));
  };
  const read = (schemas: readonly unknown[], depth: number): Defaults | undefined => {
    const properties = depth < MAX_DEPTH && visits < MAX_VISITS ? propertiesOf(schemas) : [];
    visits += properties.length;
    const fields = [...Map.groupBy(properties, ([name]) => name)].flatMap(([name, same]) => {
      const inner = read(
        same.map(([, schema]) => schema),
        depth + 1,
      );
      return inner === undefined ? [] : [[name, inner] as const];
    });
    // The alternatives of a union may disagree, and nothing says which of them a call means.
    const values = schemas.map((schema) => mapOf(schema).default).filter((value) => value !== undefined);
    const [value] = values;
    const isAgreed = value !== undefined && values.every((each) => isSameJson(each, value));
    if (!isAgreed && fields.length === 0) return undefined;
    return isAgreed ? { value, fields } : { fields };
  };
  return read([root], 0);
}

/** The arguments that a call has omitted, each with its path and its default. */
export type OmittedArguments = readonly (readonly [path: readonly string[], value: unknown])[];

/** Returns the arguments with a default that `args` lacks. They contain no value of `args`. */
export function findOmitted(
  args: unknown,
  defaults: Defaults,
  path: readonly string[] = [],
): OmittedArguments {
  if (defaults.fields.length === 0 || path.length > 2 * MAX_DEPTH) return [];
  if (Array.isArray(args))
    return args.flatMap((item, at) => findOmitted(item, defaults, [...path, String(at)]));
  if (!isMap(args)) return [];
  return defaults.fields.flatMap(([name, inner]): OmittedArguments => {
    if (Object.hasOwn(args, name)) return findOmitted(args[name], inner, [...path, name]);
    return inner.value === undefined ? [] : [[[...path, name], inner.value]];
  });
}

/** Returns `args` without those of the `omitted` arguments that have their default value. */
export function withoutDefaults<Args>(args: Args, omitted: OmittedArguments, depth = 0): Args | object {
  if (omitted.length === 0 || typeof args !== 'object' || args === null) return args;
  const byName = Map.groupBy(omitted, ([path]) => path[depth]);
  const below = (name: string, value: unknown): unknown =>
    withoutDefaults(value, byName.get(name) ?? [], depth + 1);
  if (Array.isArray(args)) return args.map((item, at) => below(String(at), item));
  const isDefault = ([name, given]: [string, unknown]): boolean =>
    byName.get(name)?.some(([path, value]) => path.length === depth + 1 && isSameJson(given, value)) === true;
  const kept = Object.entries(args).filter((field) => !isDefault(field));
  return Object.fromEntries(kept.map(([name, value]) => [name, below(name, value)]));
}

/** Compares JSON data, whatever the order of its fields. Data that nests very deeply counts as different. */
function isSameJson(a: unknown, b: unknown, depth = 0): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b;
  const [fields, others] = [Object.entries(a), new Map(Object.entries(b))];
  return (
    depth < MAX_DEPTH &&
    Array.isArray(a) === Array.isArray(b) &&
    fields.length === others.size &&
    fields.every(([name, value]) => isSameJson(value, others.get(name), depth + 1))
  );
}
