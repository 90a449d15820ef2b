// The policy description as JSON Schema: for editors, the field reference and the index of fields.

import * as z from 'zod/mini';
import { DESCRIPTIONS, POLICY_KINDS, type PolicyKind } from './description.ts';

/** The part of JSON Schema (draft 7) that the description uses. */
export type SchemaNode = {
  readonly type?: string;
  readonly title?: string;
  readonly description?: string;
  /** Whether the field is set by the cluster rather than by users. */
  readonly readOnly?: boolean;
  readonly default?: unknown;
  /** A default that depends on other fields, in words. */
  readonly 'x-default'?: string;
  readonly const?: string;
  readonly enum?: readonly (string | boolean)[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  /** The message that editors show instead of the pattern. */
  readonly patternErrorMessage?: string;
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly required?: readonly string[];
  readonly items?: SchemaNode;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly uniqueItems?: boolean;
  /** Exactly one of these schemas must match; used for fields that exclude each other. */
  readonly oneOf?: readonly SchemaNode[];
  /** The alternatives of a value that is a number or a string. */
  readonly anyOf?: readonly SchemaNode[];
  readonly minProperties?: number;
  readonly maxProperties?: number;
  readonly propertyNames?: SchemaNode;
  readonly additionalProperties?: SchemaNode | false;
};

/** The schema for one kind of policy as users write it, so fields with defaults are optional. */
export function schemaOf(kind: PolicyKind): SchemaNode {
  const { $schema: _, ...schema } = z.toJSONSchema(DESCRIPTIONS[kind], { io: 'input', target: 'draft-7' });
  // The description uses only features that fit SchemaNode; tests walk the whole schema.
  return schema as SchemaNode;
}

/** The file `docs/ratelimitpolicy.schema.json`: both kinds, for editors that complete and check YAML. */
export function renderJsonSchema(): string {
  const schema = {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Flyball policies',
    description:
      'RateLimitPolicy and ClusterRateLimitPolicy. `flyball check` also validates rules that a schema cannot express.',
    oneOf: POLICY_KINDS.map(schemaOf),
  };
  return `${JSON.stringify(schema, null, 2)}\n`;
}
