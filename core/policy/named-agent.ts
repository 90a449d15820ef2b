// Checks whether a policy may depend on an agent's name. It prefers false positives, because a renamed agent could
// otherwise evade the policy.

import type { Policy } from './policy.ts';
import type { StopTarget } from './stop-rule.ts';
import { matchesGlob } from './value/glob.ts';

/** Whether any glob, stop, expression or selector in the policy refers to this agent name. */
export function namesAgent(policy: Policy, agent: string): boolean {
  const { limits, stops, selector, restrictedCalls, requireApproval = [] } = policy;
  const conditions = [...limits.map(({ match }) => match), ...restrictedCalls, ...requireApproval];
  return (
    limits.some(({ match }) => match.agents?.some((glob) => isGlobFor(glob, agent))) ||
    stops.some(({ target }) => stopsAgent(target, agent)) ||
    selector.some((requirement) => 'values' in requirement && requirement.values.includes(agent)) ||
    conditions.some(({ when }) => when !== undefined && comparesWith(when, agent))
  );
}

function stopsAgent(target: StopTarget, agent: string): boolean {
  return target.agent !== undefined && isGlobFor(target.agent, agent);
}

function isGlobFor(glob: string, agent: string): boolean {
  return /[^*]/.test(glob) && matchesGlob(glob, agent);
}

/** Substring matches count too, to cover functions such as `startsWith`. */
function comparesWith(expression: string, agent: string): boolean {
  const texts = [...expression.matchAll(/(?<=["'])[\w.-]+(?=["'])/g)];
  return /\bagent\b/.test(expression) && texts.some(([text]) => agent.includes(text));
}
