// Checks that the CustomResourceDefinitions exist and have all policy fields.

import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { crdOf } from '../../core/policy/crd/crd.ts';
import { POLICY_KINDS } from '../../core/policy/description.ts';
import { didYouMean } from '../../core/policy/did-you-mean.ts';
import { POLICY_PLURALS } from '../../operator/kube/policies/policy-resource.ts';
import type { Check, ClusterSnapshot } from './check.ts';
import { INSTALL, operatorsOf } from './components.ts';
import { whereOf } from './policy-words.ts';
import { type FieldSchema, missingFields, specSchemaOf, unknownFields } from './schema.ts';

const APPLY = 'kubectl apply --server-side --force-conflicts -f crds/';

const missing: Check = {
  name: 'crd-missing',
  title: 'A CustomResourceDefinition is missing: policies of that kind cannot be applied.',
  severity: 'mistake',
  find: (cluster) =>
    POLICY_KINDS.filter((kind) => schemaOf(cluster, kind) === undefined).map((kind) => ({
      where: `crd ${POLICY_PLURALS[kind]}.flyball.dev`,
      problem: 'it is not there',
      // Helm does not adopt a definition that another tool created.
      fix: operatorsOf(cluster).length === 0 ? INSTALL : APPLY,
    })),
};

const old: Check = {
  name: 'crd-old',
  title:
    'A CustomResourceDefinition is older than Flyball: newer fields of policies are rejected or dropped.',
  severity: 'mistake',
  find: (cluster) =>
    POLICY_KINDS.flatMap((kind) => {
      const actual = schemaOf(cluster, kind);
      const expected = specSchemaOf(crdOf(kind)) ?? {};
      const lacking = actual === undefined ? [] : missingFields(expected, actual, 'spec');
      if (lacking.length === 0) return [];
      const others = lacking.length === 1 ? '' : ` and ${lacking.length - 1} more`;
      return [
        {
          where: `crd ${POLICY_PLURALS[kind]}.flyball.dev`,
          problem: `it is older than this version: it does not know ${lacking[0]}${others}`,
          fix: APPLY,
        },
      ];
    }),
};

const APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

const dropped: Check = {
  name: 'field-dropped',
  title: 'A policy was applied with a field that the API server does not know, and dropped.',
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
          problem: `it was applied with ${path}, which means nothing and was dropped`,
          note:
            nearest === undefined ? 'take it out of its file first' : `write ${nearest} in its file first`,
          fix: 'kubectl apply -f FILE',
        };
      });
    }),
};

export const DEFINITION_CHECKS: readonly Check[] = [missing, old, dropped];

function schemaOf({ definitions }: ClusterSnapshot, kind: string): FieldSchema | undefined {
  const definition = definitions.find(({ spec }) => mapOf(mapOf(spec).names).kind === kind);
  return definition && specSchemaOf(definition);
}

/** The annotation may have been edited by hand, so it may not be JSON. */
function readJson(text: unknown): unknown {
  return parseJsonText(String(text));
}
