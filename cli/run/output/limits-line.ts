// The first line of a run, which confirms its limits.

import { toUsd } from '../../../core/call/usd.ts';
import { selects } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { parseAmount } from '../../../core/policy/value/amount.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { SettingsOf } from '../../../lib/runtime/settings.ts';
import { agentLabels } from '../../../sidecar/settings/agent-labels.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import type { SummaryForm } from '../../local-sidecar/output/summary.ts';
import { isFlagPolicy } from '../../policy/flag-policy-name.ts';
import { count } from '../../policy/load-words.ts';
import type { LIMIT_FLAGS } from '../flag-limits/flags.ts';

type RunLimits = SettingsOf<typeof LIMIT_FLAGS> & SidecarSettings & { readonly join: URL | undefined };

/** More policies than this are only counted. */
const MAX_NAMED = 3;
const MAX_LINE = 512;

/**
 * Returns a callback for the loaded policies, which prints a line such as `flyball: limits: $2.00 for this run; policy
 * mail`. It prints nothing unless the summary is text.
 */
export function announceLimits(
  settings: RunLimits & { readonly summary: SummaryForm },
  print: (line: string) => void,
): (policies: readonly Policy[]) => void {
  return (policies) => {
    if (settings.summary === 'text') print(describeLimits(settings, policies));
  };
}

function describeLimits(settings: RunLimits, policies: readonly Policy[]): string {
  const limits = [
    ...describeFlags(settings),
    ...describePolicies(settings, policies),
    ...(settings.join ? [`the policies of the flyball serve at ${settings.join.origin}`] : []),
  ];
  const none =
    policies.length === 0
      ? 'no limits, so calls are only measured; set one with --budget DOLLARS'
      : 'no policy applies, so calls are only measured';
  return `flyball: ${toPrintable(limits.length === 0 ? none : `limits: ${limits.join('; ')}`, MAX_LINE)}\n`;
}

function describeFlags({ budget, planCeiling, callsPerMinute, denyTools }: RunLimits): string[] {
  return [
    budget?.run && `${toExactDollars(budget.run)} for this run`,
    budget?.day && `${toExactDollars(budget.day)} a day for this agent`,
    planCeiling && `stop when the plan is ${planCeiling} % used`,
    callsPerMinute === undefined
      ? undefined
      : `${count(callsPerMinute, 'model call', 'model calls')} a minute`,
    denyTools && `deny ${denyTools}`,
  ].filter((each) => typeof each === 'string');
}

function describePolicies(settings: RunLimits, policies: readonly Policy[]): string[] {
  if (settings.control !== undefined) return ['the policies of the control plane'];
  const agent = agentLabels(settings);
  const hasFlags = describeFlags(settings).length > 0;
  const names = policies
    .filter((policy) => selects(policy, agent, 'process') && !(hasFlags && isFlagPolicy(policy.name)))
    .map(({ name, mode }) => (mode === 'Shadow' ? `${name} (Shadow mode)` : name));
  if (names.length > MAX_NAMED) return [`${names.length} policies`];
  return names.length === 0 ? [] : [`${names.length === 1 ? 'policy' : 'policies'} ${names.join(', ')}`];
}

function toExactDollars(text: string): string {
  const amount = parseAmount('USD', text);
  return `$${amount.kind === 'invalid' ? text : toUsd(amount.steps)}`;
}
