// Turns the limit flags of `flyball run` into an ordinary policy.

import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { SettingsOf } from '../../../lib/runtime/settings.ts';
import { createUniquePodName } from '../../machine/run-budgets.ts';
import { parseDeniedTools } from '../../policy/denied-tools.ts';
import { FLAG_POLICY } from '../../policy/flag-policy-name.ts';
import { type DraftRule, findRuleProblem, renderPolicies } from '../../policy/policy-draft.ts';
import type { PolicyFile } from '../../policy/policy-yaml.ts';
import { callRateRule, localTimeZone } from '../../policy/starter-rules.ts';
import { LIMIT_FLAGS } from './flags.ts';

const MAX_PROBLEM = 1_024;

type LimitFlags = SettingsOf<typeof LIMIT_FLAGS>;

/**
 * Returns the text of the policy file, or an error that names the invalid flag. At least one flag must be set. `pod`
 * identifies this run in a per-run budget.
 */
export function toFlagPolicy({
  budget = {},
  planCeiling,
  callsPerMinute,
  denyTools,
}: LimitFlags):
  | { readonly kind: 'valid'; readonly file: PolicyFile; readonly pod: string | undefined }
  | { readonly kind: 'invalid'; readonly problem: string } {
  const tools = parseDeniedTools(denyTools ?? '');
  if (tools.kind === 'invalid') return invalid(LIMIT_FLAGS.denyTools.flag, tools.problem);
  if (denyTools !== undefined && tools.rules.length === 0)
    return invalid(LIMIT_FLAGS.denyTools.flag, 'specify a tool name, such as send_email');
  const groups = [
    { flag: LIMIT_FLAGS.budget.flag, rules: budgetRules(budget) },
    {
      flag: LIMIT_FLAGS.callsPerMinute.flag,
      rules: callsPerMinute === undefined ? [] : [callRateRule(String(callsPerMinute))],
    },
    { flag: LIMIT_FLAGS.denyTools.flag, rules: tools.rules },
  ];
  for (const { flag, rules } of groups) {
    const problem = rules.map(findRuleProblem).find((each) => each !== undefined);
    if (problem !== undefined) return invalid(flag, problem);
  }
  const rules = groups.flatMap((group) => group.rules);
  const file = { name: '<command line>', text: renderPolicies(FLAG_POLICY, rules, planCeiling) };
  return { kind: 'valid', file, pod: budget.run === undefined ? undefined : createUniquePodName() };
}

function invalid(flag: string, problem: string): { readonly kind: 'invalid'; readonly problem: string } {
  return { kind: 'invalid', problem: toPrintable(`${flag}: ${problem}`, MAX_PROBLEM) };
}

function budgetRules({ run, day }: NonNullable<LimitFlags['budget']>): DraftRule[] {
  const rules: DraftRule[] = [];
  if (run !== undefined)
    rules.push({
      list: 'limits',
      entry: {
        name: 'run-budget',
        per: ['pod'],
        unit: 'USD',
        budget: { limit: run, period: 'Total' },
      },
      comments: ['Outside Kubernetes, each flyball run counts as a separate pod.'],
    });
  if (day !== undefined) {
    const budget = { limit: day, period: 'Day', timeZone: localTimeZone() } as const;
    rules.push({
      list: 'limits',
      entry: { name: 'daily-budget', per: ['agent'], unit: 'USD', budget },
      comments: ['All runs of one agent share this amount.'],
    });
  }
  return rules;
}
