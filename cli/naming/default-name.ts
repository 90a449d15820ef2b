// The name of a run's agent if --agent is not given, and the notes about it.

import { policyLabel, policyName } from '../../core/denial/denial.ts';
import { namesAgent } from '../../core/policy/named-agent.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { commandName, findNameSource, toAgentName } from './script-name.ts';

const MAX_SHOWN = 80;

/** Names the agent after the script or the command in `words`. Usage is saved under this name, so it must not change. */
export function defaultAgentName(words: readonly string[]): string {
  return toAgentName(findNameSource(words).name);
}

/** Returns a note for each way in which the default name may differ from what the user expects. */
export function describeDefaultName(words: readonly string[], policies: readonly Policy[]): string[] {
  return [...describeSharedName(findNameSource(words).name), ...describeLauncherRules(words, policies)];
}

/** Unrelated scripts get the same name if it is the fallback, or if their letters were replaced with dashes. */
function describeSharedName(source: string): string[] {
  if (/^[A-Za-z0-9]\p{ASCII}*$/u.test(source)) return [];
  return [
    `this agent is named ${toAgentName(source)}, because "${toPrintable(source, MAX_SHOWN)}" is not a valid agent name; ` +
      'it shares its budgets with other agents of that name unless you pass --agent NAME',
  ];
}

function describeLauncherRules(words: readonly string[], policies: readonly Policy[]): string[] {
  const others = new Set([commandName(words[0] ?? ''), ...findNameSource(words).launchers].map(toAgentName));
  return [...others].flatMap((other) => describeRulesFor(other, defaultAgentName(words), policies));
}

function describeRulesFor(launcher: string, agent: string, policies: readonly Policy[]): string[] {
  const labels = policies
    // A selector matches labels, which do not depend on the agent's name.
    .map((policy) => ({ ...policy, selector: [] }))
    .filter((policy) => namesAgent(policy, launcher) && !namesAgent(policy, agent))
    .map((policy) => policyName(policyLabel(policy)));
  if (labels.length === 0) return [];
  return [
    `the rules for agent ${launcher} in policy ${labels.join(', ')} do not apply to this agent, which is named ` +
      `${agent} after its script or program; to apply them, pass --agent ${launcher}`,
  ];
}
