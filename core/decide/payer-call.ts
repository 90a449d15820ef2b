// Builds a copy of a call for charging its payer, which is the agent that delegated the work. The copy uses the payer's
// identity and limits.

import type { Call } from '../call/call.ts';
import type { Payer } from '../call/delegation.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import { type Denial, policyLabel } from '../denial/denial.ts';
import { keyOf, keyText } from '../key/key.ts';
import { memberIdOf, memberRulesOf } from '../key/member-rules.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';

const PAYER_DETAIL = 'This limit belongs to an agent that delegated the work to this one.';

/** Identifies the bucket of this call under this rule. */
export function bucketIdOf(rule: LimitRule, call: Call): string {
  const key = keyOf(rule, call);
  return `${rule.id}\n${key.trust}\n${keyText(key)}`;
}

/**
 * Returns the payer's copy of the call. The copy is limited to `rules`, excluding any rule whose bucket is already in
 * `charged`.
 */
export function toPayerCall(
  call: Call,
  { policies, ...identity }: Payer,
  rules: readonly LimitRule[],
  charged: ReadonlySet<string>,
): Call {
  const paid = { ...call, ...identity, agentAlias: identity.agentAlias, keys: identity.keys };
  const selectsPayer = (rule: LimitRule): boolean =>
    policies?.includes(policyLabel(policyOf(rule))) ?? rule.isDelegated !== true;
  const payerRules = rules
    .filter((rule) => isPassedOn(rule) && selectsPayer(rule))
    .flatMap((rule) => memberRulesOf(rule, paid))
    .filter((rule) => rule.keyProblem !== undefined || !charged.has(bucketIdOf(rule, paid)));
  return { ...paid, payerRules: payerRules.map(memberIdOf) };
}

/** Converts a denial caused by a payer's limit into the denial that the called agent receives. */
export function toPayerDenial(denial: Denial): Denial {
  return { ...denial, detail: `${denial.detail} ${PAYER_DETAIL}`.trimStart() };
}

/** Whether `detail` comes from a denial created by `toPayerDenial`. */
export function isOfPayer(detail: string): boolean {
  return detail.endsWith(PAYER_DETAIL);
}

/**
 * Whether the payer's rule also applies to delegated calls. The payer's own call already has a concurrency slot and a
 * session, and requiring another slot could deadlock the called agent with its caller.
 */
function isPassedOn({ unit, per }: LimitRule): boolean {
  return UNIT_TABLE[unit].measure !== 'occupancy' && !per.includes('pod');
}
