// Formats policy resource names for findings and kubectl commands.

import { mapOf } from '../../core/common/plain-value.ts';
import type { PolicyKind } from '../../core/policy/description.ts';
import type { Resource } from '../../operator/kube/api/resource.ts';
import { POLICY_PLURALS } from '../../operator/kube/policies/policy-resource.ts';

/** Formats a policy for a finding, such as `ratelimitpolicy agents/code-review`. */
export function whereOf({ kind, metadata }: Resource): string {
  const { namespace, name } = mapOf(metadata);
  const words = namespace === undefined ? name : `${namespace}/${name}`;
  return `${String(kind).toLowerCase()} ${words}`;
}

/**
 * Returns the arguments that identify the policy to `kubectl edit` or `kubectl patch`. The kind is fully qualified,
 * because other projects define a kind with the same name.
 */
export function wordsOf({ kind, metadata }: Resource): string {
  const { namespace, name } = mapOf(metadata);
  const place = namespace === undefined ? '' : ` -n ${namespace}`;
  return `${POLICY_PLURALS[kind as PolicyKind]}.flyball.dev ${name}${place}`;
}
