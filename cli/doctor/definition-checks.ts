// Checks that the CustomResourceDefinitions exist and have all policy fields.

import { abbreviateList } from '../../core/common/abbreviate-list.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap, listOf, mapOf } from '../../core/common/plain-value.ts';
import { crdOf } from '../../core/policy/crd/crd.ts';
import { API_VERSION, POLICY_KINDS, type PolicyKind } from '../../core/policy/description.ts';
import { didYouMean } from '../../core/policy/did-you-mean.ts';
import { POLICY_PLURALS } from '../../operator/kube/policies/policy-resource.ts';
import type { Check, ClusterSnapshot } from './check.ts';
import { INSTALL, operatorsOf } from './components.ts';
import { whereOf } from './policy-words.ts';

const APPLY = 'kubectl apply --server-side --force-conflicts -f crds/';

const missing: Check = {
  name: 'crd-missing',
  title: 'A CustomResourceDefinition is missing: policies of that kind cannot be applied.',
  severity: 'mistake',
  find: (cluster) =>
    POLICY_KINDS.filter((kind) => schemaOf(cluster, kind) === undefined).map((kind) => ({
      where: `crd ${POLICY_PLURALS[kind]}.flyball.dev`,
      problem: 'the CRD is not installed',
      // Without an installation, suggest installing the chart, because Helm does not adopt a CRD that another tool
      // created.
      fix: operatorsOf(cluster).length === 0 ? INSTALL : APPLY,
    })),
};

/** An OpenAPI schema from a CustomResourceDefinition. */
type FieldSchema = Readonly<Record<string, unknown>>;

/** A field that is missing from the schema, and the field names that would be valid in its place. */
type UnknownField = {
  readonly path: string;
  readonly name: string;
  readonly known: readonly string[];
};

/** Generating a CRD is the most expensive step of all checks. */
const ownCrds = new Map<PolicyKind, ReturnType<typeof crdOf>>();

const old: Check = {
  name: 'crd-old',
  title: 'A CustomResourceDefinition is older than Flyball: newer policy fields are rejected or dropped.',
  severity: 'mistake',
  find: (cluster) =>
    POLICY_KINDS.flatMap((kind) => {
      const lacking = (['spec', 'status'] as const).flatMap((part) => {
        const actual = schemaOf(cluster, kind, part);
        return actual === undefined
          ? []
          : missingFields(partOf(ownCrds.getOrInsertComputed(kind, crdOf), part) ?? {}, actual, part);
      });
      if (lacking.length === 0) return [];
      return [
        {
          where: `crd ${POLICY_PLURALS[kind]}.flyball.dev`,
          problem: `the CRD is older than this version of Flyball: it lacks ${abbreviateList(lacking, 1)}`,
          fix: APPLY,
        },
      ];
    }),
};

const APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

const dropped: Check = {
  name: 'field-dropped',
  title: 'A policy was applied with an unknown field, which the API server dropped.',
  severity: 'mistake',
  find: (cluster) =>
    cluster.policies.flatMap((policy) => {
      const schema = schemaOf(cluster, String(policy.kind));
      const applied = readJson(mapOf(mapOf(policy.metadata).annotations)[APPLIED]);
      if (schema === undefined) return [];
      return unknownFields(mapOf(applied).spec, schema, 'spec').map(({ path, name, known }) => {
        const nearest = didYouMean(name, known);
        return {
          where: whereOf(policy),
          problem: `the policy was applied with the unknown field ${path}, which was dropped`,
          note:
            nearest === undefined
              ? 'first remove the field from the manifest'
              : `first rename the field to ${nearest} in the manifest`,
          fix: 'kubectl apply -f FILE',
        };
      });
    }),
};

export const DEFINITION_CHECKS: readonly Check[] = [missing, old, dropped];

type Part = 'spec' | 'status';

function schemaOf(
  { definitions }: ClusterSnapshot,
  kind: string,
  part: Part = 'spec',
): FieldSchema | undefined {
  const definition = definitions.find(({ spec }) => mapOf(mapOf(spec).names).kind === kind);
  return definition && partOf(definition, part);
}

/** The annotation may have been edited by hand, so it may not be JSON. */
function readJson(text: unknown): unknown {
  return parseJsonText(String(text));
}

/**
 * Returns the CRD's schema for this part of the resource, or undefined if the CRD has no such schema for our API
 * version.
 */
function partOf(definition: Readonly<Record<string, unknown>>, part: Part): FieldSchema | undefined {
  const version = listOf(mapOf(definition.spec).versions)
    .map(mapOf)
    .find(({ name }) => `${mapOf(definition.spec).group}/${name}` === API_VERSION);
  const schema = mapOf(mapOf(mapOf(version?.schema).openAPIV3Schema).properties)[part];
  return isMap(schema) ? schema : undefined;
}

/** Fields of `value` that the schema does not have. */
function unknownFields(value: unknown, schema: FieldSchema, path: string): readonly UnknownField[] {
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
function missingFields(expected: FieldSchema, actual: FieldSchema, path: string): readonly string[] {
  const items = isMap(expected.items) ? missingFields(expected.items, mapOf(actual.items), path) : [];
  const known = mapOf(actual.properties);
  const fields = Object.entries(mapOf(expected.properties)).flatMap(([name, field]) =>
    Object.hasOwn(known, name)
      ? missingFields(mapOf(field), mapOf(known[name]), `${path}.${name}`)
      : [`${path}.${name}`],
  );
  return [...items, ...fields];
}
