// YAML policies for tests that run a decider in virtual time.

import { parse } from 'yaml';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { type PolicySet, planPolicySet } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';

export const BOUNDS = { maxBuckets: 100, maxKeysPerAgent: 100, maxChains: 100 };

/** The policy `test` with this spec, in YAML flow style. */
export function policyWith(spec: string): Policy {
  const head = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: 'test' } };
  const parsed = parsePolicy({ ...head, spec: parse(spec) });
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.policy;
}

/** The rules that a single process enforces for this spec. */
export function planned(spec: string): PolicySet {
  return planPolicySet([policyWith(spec)], { labels: {}, namespaceLabels: {} }, 1);
}
