// The notes about policies that both kinds of simulation report.

import { limitLabel, policyLabel } from '../../core/denial/denial.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { OutcomeCause } from '../../core/simulate/simulated-call.ts';
import type { UnjudgedRule } from '../../core/simulate/unjudged-rules.ts';
import { quoted, type ReportBlock } from '../terminal/report.ts';

/** The list of rules that could not be simulated; empty if there are none. */
export function unjudgedBlocks(rules: readonly UnjudgedRule[]): ReportBlock[] {
  const items = rules.map(({ policy, rule, why }) => `${quoted(rule)} of ${quoted(policy)}. ${why}`);
  return items.length === 0 ? [] : [{ kind: 'list', title: 'Not evaluated', items }];
}

export function shadowNotes(policies: readonly Policy[]): string[] {
  const hasShadow = policies.some((policy) =>
    [policy, ...policy.limits].some(({ mode }) => mode === 'Shadow'),
  );
  return hasShadow ? ['Policies and limits in Shadow mode were simulated as if they were enforced.'] : [];
}

/** The names of the limits of these policies that are not in `used`. */
export function unusedLimits(policies: readonly Policy[], used: readonly OutcomeCause[]): string[] {
  const usedNames = new Set(used.map(({ policy, limit }) => `${policy}\n${limit}`));
  return policies
    .flatMap((policy) => policy.limits.map(({ name }) => ({ policy: policyLabel(policy), limit: name })))
    .filter(({ policy, limit }) => !usedNames.has(`${policy}\n${limit}`))
    .map(toName);
}

export function toName(cause: OutcomeCause): string {
  return quoted(toLabel(cause));
}

/** Formats a cause. One without a policy is labeled by its reason. */
export function toLabel({ policy, limit }: OutcomeCause): string {
  return policy === '' ? limit : limitLabel(policy, limit);
}
