// Builds the name of a budget's bucket from a call, a rule id or JSON data.

import type { Call } from '../call/call.ts';
import { UNITS, type Unit } from '../call/unit.ts';
import { isMap } from '../common/plain-value.ts';
import { limitLabel, policyLabel } from '../denial/denial.ts';
import type { BucketName } from '../key/durable-usage.ts';
import { keyOf } from '../key/key.ts';
import { toBucketName } from '../key/key-name.ts';
import type { LimitRule } from '../policy/plan.ts';

/** The parts of a rule id. */
export type RuleParts = Pick<LimitRule, 'namespace' | 'policy' | 'limit'> & {
  /** `namespace/policy/limit`, or `/policy/limit` for a ClusterRateLimitPolicy. */
  readonly name: string;
  /** The display name. See `limitLabel`. */
  readonly label: string;
  /** See `Policy.project`. */
  readonly project: string | undefined;
  readonly unit: Unit | undefined;
  readonly per: readonly string[];
};

/** Returns the name of the bucket for this call's own key under this rule. */
export function bucketOfCall(rule: LimitRule, call: Call): BucketName {
  const key = keyOf(rule, call);
  return toBucketName(rule, { kind: 'key', trust: key.trust, key });
}

/** The id of a rule is `KIND/[NAMESPACE/][@PROJECT/]POLICY/LIMIT/UNIT/PER/PERIOD`. */
export function partsOfRule(ruleId: string): RuleParts {
  const parts = ruleId.split('/');
  const [policy = '', limit = '', unit, per = ''] = parts.slice(-5);
  const namespace = parts[0] === 'ClusterRateLimitPolicy' ? undefined : parts[1];
  const labeled = policyLabel({ namespace, name: policy });
  return {
    namespace,
    policy,
    limit,
    name: `${labeled}/${limit}`,
    label: limitLabel(labeled, limit),
    project: parts.at(-6)?.startsWith('@') ? parts.at(-6)?.slice(1) : undefined,
    unit: UNITS.find((known) => known === unit),
    per: per === '' ? [] : per.replaceAll('~', '/').split('+'),
  };
}

/** Parses a bucket name from JSON data; undefined if it is invalid. */
export function parseBucketName(data: unknown): BucketName | undefined {
  if (!isMap(data)) return undefined;
  const { ruleId, kind, key, payer } = data;
  if (kind !== 'key' && kind !== 'overflow' && kind !== 'last-resort') return undefined;
  if (!Array.isArray(key) || !key.every((part) => typeof part === 'string')) return undefined;
  return typeof ruleId === 'string' && typeof payer === 'string' ? { ruleId, kind, key, payer } : undefined;
}
