// Sample policy resources.

import type { Resource } from '../../../operator/kube/api/resource.ts';
import { type PolicyResource, readPolicyResource } from '../../../operator/kube/policies/policy-resource.ts';

const API = '/apis/flyball.dev/v1alpha1';

/** The path of a policy of the namespace `agents`. */
export function policyAt(name: string): string {
  return `${API}/namespaces/agents/ratelimitpolicies/${name}`;
}

/** The path of a policy for the whole cluster. */
export function clusterPolicyAt(name: string): string {
  return `${API}/clusterratelimitpolicies/${name}`;
}

/** A policy that allows `limit` calls per second. */
export function allow(limit: number, spec: Resource = {}): Resource {
  return {
    spec: { limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit, window: '1s' }] }], ...spec },
  };
}

/** An error that only the parser detects: the expression compares a string with a number. */
export const INVALID: Resource = {
  spec: {
    limits: [
      {
        name: 'calls',
        unit: 'Requests',
        rates: [{ limit: 1, window: '1s' }],
        match: { when: 'user == 5' },
      },
    ],
  },
};

/** The policy agents/calls as parsed by the operator. */
export function readPolicy(body: Resource, status: Resource = {}, generation = 1): PolicyResource {
  const metadata = { name: 'calls', namespace: 'agents', uid: 'uid-1', generation };
  return readPolicyResource('RateLimitPolicy', { metadata, ...body, status });
}
