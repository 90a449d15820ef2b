// The policy description as a CustomResourceDefinition: the descriptions for `kubectl explain`, and the checks that an
// API server makes by itself. The operator's webhook reports the parser's other findings.
//
// In `spec`, only `mode` has its default in the schema, because `kubectl get` shows it. The parser fills in all other
// defaults. An API server would store them in the policy, and the parser rejects many of them as having no effect
// (`maxWait` of a limit that denies).

import { API_VERSION, type PolicyKind } from '../description.ts';
import { type SchemaNode, schemaOf } from '../json-schema.ts';
import { toKnownFieldsRule } from './known-fields.ts';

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
  { name: 'Confirmed', type: 'date', jsonPath: '.status.lastConfirmedTime' },
  { name: 'Fullest', type: 'string', jsonPath: '.status.fullestLimit.name' },
  { name: 'Used%', type: 'integer', jsonPath: '.status.fullestLimit.usedPercent' },
  { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
  // These columns are last because they are often empty.
  { name: 'Warning', type: 'string', jsonPath: '.status.conditions[?(@.type=="Warning")].reason' },
  { name: 'Exhausted', type: 'string', jsonPath: '.status.conditions[?(@.type=="BudgetExhausted")].status' },
];

const nonNegativeInteger = (description: string): Schema => ({
  type: 'integer',
  format: 'int64',
  minimum: 0,
  description,
});

/** The schema of `status`. */
const STATUS: Schema = {
  type: 'object',
  description: 'Whether the policy is active. Written by Flyball.',
  // kstatus, which Flux and Helm use, treats a resource without a status as ready.
  default: { observedGeneration: -1 },
  properties: {
    observedGeneration: {
      ...nonNegativeInteger(
        'The metadata.generation that this status is based on; -1 until an operator has observed the policy.',
      ),
      minimum: -1,
    },
    revision: nonNegativeInteger('Revision under which the policy was published to the sidecars.'),
    targets: {
      type: 'object',
      description: 'The pods that the policy selects.',
      properties: {
        pods: nonNegativeInteger('Pods that are selected and running, including agents that opted out.'),
        injected: nonNegativeInteger('Selected pods that have a sidecar.'),
        enforcing: nonNegativeInteger('Selected pods whose sidecar enforces this revision.'),
      },
    },
    lastConfirmedTime: {
      type: 'string',
      format: 'date-time',
      description:
        'The last time an operator confirmed the Enforced condition. Not updated while no operator is running.',
    },
    fullestLimit: {
      type: 'object',
      description:
        'The shared limit with the highest usage at lastConfirmedTime. Absent if usage is unknown.',
      properties: {
        name: { type: 'string', description: 'The name of the limit.' },
        usedPercent: nonNegativeInteger(
          'The usage of the most heavily used key, in percent of its limit and top-ups. For a rate, this is a percentage of its burst.',
        ),
      },
    },
    conditions: {
      type: 'array',
      description:
        'Accepted, Published, Enforced, and Ready, which summarizes those three. A Warning condition is present while a name in the policy matches nothing or an entry has expired. BudgetExhausted is present if the policy enforces a shared budget, and WouldDeny if it uses Shadow mode. Both are as recent as lastConfirmedTime.',
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['type'],
      items: {
        type: 'object',
        required: ['type', 'status', 'lastTransitionTime', 'reason', 'message'],
        properties: {
          type: {
            type: 'string',
            description: 'The type of the condition.',
            maxLength: 316,
            pattern:
              '^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$',
          },
          status: {
            type: 'string',
            enum: ['True', 'False', 'Unknown'],
            description: 'Whether the condition is met.',
          },
          observedGeneration: nonNegativeInteger('The metadata.generation that the condition is based on.'),
          lastTransitionTime: {
            type: 'string',
            format: 'date-time',
            description: 'When the status last changed.',
          },
          reason: {
            type: 'string',
            description: 'A machine-readable, one-word reason for the status.',
            minLength: 1,
            maxLength: 1024,
            pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$',
          },
          message: {
            type: 'string',
            maxLength: 32_768,
            description: 'A human-readable explanation of the status.',
          },
        },
      },
    },
  },
};

/** A part of a CustomResourceDefinition. */
type Schema = Readonly<Record<string, unknown>>;

/** Cross-field checks that fit into one line of CEL, by the field that they apply to. */
const RULES: Readonly<Record<string, Schema>> = {
  'limits[]': {
    rule: "has(self.max) == (self.unit == 'Concurrency')",
    message: 'max is required with unit Concurrency, and may not be set with any other unit',
  },
  budget: {
    rule: "!has(self.timeZone) || self.period != 'Total'",
    message: 'timeZone has no effect with period Total, which never ends',
  },
  onLimit: {
    rule: "!has(self.maxWait) || self.?action.orValue('Hold') == 'Hold'",
    message: 'maxWait may only be set with action Hold',
  },
  'matchExpressions[]': {
    rule: "(self.?values.orValue([]).size() > 0) == (self.operator in ['In', 'NotIn'])",
    message: 'values must be non-empty with operator In or NotIn, and empty otherwise',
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
  const properties = {
    apiVersion: { type: 'string', description: `Version of this format: ${API_VERSION}.` },
    kind: { type: 'string', description: `${kind}.` },
    metadata: { type: 'object' },
    spec: toStructural('spec', spec),
    status: STATUS,
  };
  return {
    type: 'object',
    description: 'Limits on what AI agents may use: calls, tokens, dollars and tools.',
    'x-kubernetes-preserve-unknown-fields': true,
    'x-kubernetes-validations': [toKnownFieldsRule(Object.keys(properties))],
    required: ['spec'],
    properties,
  };
}

/** Converts a node to a structural schema, the subset of JSON Schema that an API server supports. */
function toStructural(place: string, node: SchemaNode): Schema {
  const { pattern, minLength, maxLength, minimum, maximum } = boundsOf(node);
  const { minItems, maxItems, minProperties, maxProperties, required, oneOf } = node;
  return {
    description: explain(node),
    ...(node.anyOf === undefined ? { type: node.type } : { 'x-kubernetes-int-or-string': true }),
    // An API server accepts a field whose values have several types only with this marker. For maps, see known-fields.ts.
    ...((node.enum?.includes(false) || node.properties) && { 'x-kubernetes-preserve-unknown-fields': true }),
    enum: node.enum,
    ...(place === 'spec.mode' ? { default: node.default } : {}),
    pattern,
    minLength,
    maxLength,
    minimum,
    maximum,
    minItems,
    maxItems,
    minProperties,
    maxProperties,
    ...listTypeOf(place, node),
    'x-kubernetes-validations': rulesOf(place, node),
    required,
    oneOf,
    items: node.items && toStructural(`${place}[]`, node.items),
    additionalProperties: node.additionalProperties
      ? toStructural(`${place}{}`, node.additionalProperties)
      : undefined,
    properties:
      node.properties && mapValues(node.properties, (name, field) => toStructural(`${place}.${name}`, field)),
  };
}

/** Merges the bounds of a node's number and string alternatives. Each bound applies only to values of its type. */
function boundsOf(node: SchemaNode): SchemaNode {
  return Object.assign({}, node, ...(node.anyOf ?? []));
}

function rulesOf(
  place: string,
  { propertyNames: keys, properties }: SchemaNode,
): readonly Schema[] | undefined {
  if (keys !== undefined)
    return [
      {
        rule: `self.all(key, key.matches(r'${keys.pattern}'))`,
        message: `each key ${keys.patternErrorMessage}`,
      },
    ];
  const rule = RULES[place.slice(place.lastIndexOf('.') + 1)];
  const rules = [properties && toKnownFieldsRule(Object.keys(properties)), rule].filter(
    (each) => each !== undefined,
  );
  return rules.length === 0 ? undefined : rules;
}

function listTypeOf(place: string, { uniqueItems }: SchemaNode): Schema {
  if (place === 'spec.limits')
    return { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['name'] };
  return uniqueItems === true ? { 'x-kubernetes-list-type': 'set' } : {};
}

/** A field's description and default as plain text, with links spelled out. */
function explain(node: SchemaNode): string | undefined {
  const about = node.description
    ?.replace(/\[([\w ]+)\]\(#[\w-]+\)/g, '"$1" in docs/reference/policy.md')
    .replace(/\[([\w ]+)\]\(\.\.\/([^)]+)\)/g, '$1 (docs/$2)');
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
