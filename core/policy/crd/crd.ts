// The description as a CustomResourceDefinition: what `kubectl explain` tells about each field, and what an API server checks by
// itself. What the parser finds beyond that the webhook of the operator says.
//
// Only `mode` has its default in the schema, because `kubectl get` shows it. All others are filled in by the parser: an API
// server would store them with the policy, and there many have no effect beside what was written (`maxWait` of a limit
// that denies), which the parser refuses.

import { API_VERSION, type PolicyKind } from '../description.ts';
import { type SchemaNode, schemaOf } from '../json-schema.ts';
import { type Schema, STATUS } from './status.ts';

const [GROUP = '', VERSION = ''] = API_VERSION.split('/');

const NAMES: Readonly<Record<PolicyKind, { readonly plural: string; readonly shortName: string }>> = {
  RateLimitPolicy: { plural: 'ratelimitpolicies', shortName: 'frlp' },
  ClusterRateLimitPolicy: { plural: 'clusterratelimitpolicies', shortName: 'cfrlp' },
};

const COLUMNS = [
  { name: 'Mode', type: 'string', jsonPath: '.spec.mode' },
  { name: 'Enforced', type: 'string', jsonPath: '.status.conditions[?(@.type=="Enforced")].status' },
  { name: 'Pods', type: 'integer', jsonPath: '.status.targets.pods' },
  { name: 'Reason', type: 'string', jsonPath: '.status.conditions[?(@.type=="Enforced")].reason' },
  { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
];

/** What a schema cannot say and an expression says on a line, by the field that it is about. */
const RULES: Readonly<Record<string, Schema>> = {
  'limits[]': {
    rule: "has(self.max) == (self.unit == 'Concurrency')",
    message: 'max goes with unit Concurrency, and with no other',
  },
  budget: {
    rule: "!has(self.timeZone) || self.period != 'Total'",
    message: 'timeZone has no effect with period Total, which never ends',
  },
  onLimit: {
    rule: "!has(self.maxWait) || self.?action.orValue('Hold') == 'Hold'",
    message: 'maxWait goes with action Hold',
  },
  'matchExpressions[]': {
    rule: "(self.?values.orValue([]).size() > 0) == (self.operator in ['In', 'NotIn'])",
    message: 'values go with operators In and NotIn, which need one',
  },
};

/** The definition of one kind, as data. */
export function crdOf(kind: PolicyKind): Schema {
  const { plural, shortName } = NAMES[kind];
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${GROUP}` },
    spec: {
      group: GROUP,
      names: {
        kind,
        listKind: `${kind}List`,
        plural,
        singular: kind.toLowerCase(),
        shortNames: [shortName],
        categories: ['flyball'],
      },
      scope: kind === 'RateLimitPolicy' ? 'Namespaced' : 'Cluster',
      versions: [
        {
          name: VERSION,
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: COLUMNS,
          schema: { openAPIV3Schema: resourceSchema(kind) },
        },
      ],
    },
  };
}

function resourceSchema(kind: PolicyKind): Schema {
  const { spec } = schemaOf(kind).properties ?? {};
  if (spec === undefined) throw new Error(`${kind} has no spec`);
  return {
    type: 'object',
    description: 'Limits on what AI agents may use: calls, tokens, dollars and tools.',
    required: ['spec'],
    properties: {
      apiVersion: { type: 'string', description: `Version of this format: ${API_VERSION}.` },
      kind: { type: 'string', description: `${kind}.` },
      metadata: { type: 'object' },
      spec: toStructural('spec', spec),
      status: STATUS,
    },
  };
}

/** The part of a node that an API server knows. */
function toStructural(place: string, node: SchemaNode): Schema {
  const { pattern, minLength, maxLength, minimum, maximum } = boundsOf(node);
  const { minItems, maxItems, maxProperties, required, oneOf } = node;
  return {
    description: explain(node),
    ...(node.anyOf === undefined ? { type: node.type } : { 'x-kubernetes-int-or-string': true }),
    // Values of several types: only so an API server takes a field without one.
    ...(node.enum?.includes(false) && { 'x-kubernetes-preserve-unknown-fields': true }),
    enum: node.enum,
    ...(place === 'spec.mode' ? { default: node.default } : {}),
    ...{ pattern, minLength, maxLength, minimum, maximum, minItems, maxItems, maxProperties },
    ...listTypeOf(place, node),
    'x-kubernetes-validations': rulesOf(place, node),
    ...{ required, oneOf },
    items: node.items && toStructural(`${place}[]`, node.items),
    // A map with `properties` takes no others: they are refused or pruned, as the client asks.
    additionalProperties: node.additionalProperties
      ? toStructural(`${place}{}`, node.additionalProperties)
      : undefined,
    properties:
      node.properties && mapValues(node.properties, (name, field) => toStructural(`${place}.${name}`, field)),
  };
}

/** Those of a number or text side by side: each holds for values of its type only. */
function boundsOf(node: SchemaNode): SchemaNode {
  return Object.assign({}, node, ...(node.anyOf ?? []));
}

function rulesOf(place: string, { propertyNames: keys }: SchemaNode): readonly Schema[] | undefined {
  if (keys !== undefined)
    return [
      {
        rule: `self.all(key, key.matches(r'${keys.pattern}'))`,
        message: `each key ${keys.patternErrorMessage}`,
      },
    ];
  const rule = RULES[place.slice(place.lastIndexOf('.') + 1)];
  return rule && [rule];
}

function listTypeOf(place: string, { uniqueItems }: SchemaNode): Schema {
  if (place === 'spec.limits')
    return { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['name'] };
  return uniqueItems === true ? { 'x-kubernetes-list-type': 'set' } : {};
}

/** The sentence of a field and its default, for readers without links. */
function explain(node: SchemaNode): string | undefined {
  const about = node.description?.replace(/\[([\w ]+)\]\(#[\w-]+\)/g, '"$1" in docs/policy-reference.md');
  const preset = node['x-default'] ?? (node.type === 'object' ? undefined : shown(node.default));
  return preset === undefined ? about : `${about} Default: ${preset}.`;
}

function shown(preset: unknown): string | undefined {
  return preset === undefined || typeof preset === 'string' ? preset : JSON.stringify(preset);
}

function mapValues<T, U>(
  map: Readonly<Record<string, T>>,
  change: (name: string, value: T) => U,
): Record<string, U> {
  return Object.fromEntries(Object.entries(map).map(([name, value]) => [name, change(name, value)]));
}
