// Agent priorities: how a sidecar derives its agent's priority, and the highest priority that an owner accepts from a
// sidecar.

import type { Policy, Priority } from './policy.ts';
import { matchesLabels, NAMESPACE_NAME_LABEL } from './value/selector.ts';

/** When demand exceeds a shared limit, the parties are served in this ratio. */
export const WEIGHTS: Readonly<Record<Priority, number>> = {
  Critical: 16,
  High: 8,
  Normal: 4,
  Low: 2,
  Background: 1,
};

/** An agent's priority under namespace limits and under cluster limits. A namespaced policy cannot raise the latter. */
export type Priorities = { readonly namespace: Priority; readonly cluster: Priority };

export const NORMAL: Priorities = { namespace: 'Normal', cluster: 'Normal' };

export function isPriority(word: unknown): word is Priority {
  return typeof word === 'string' && Object.hasOwn(WEIGHTS, word);
}

/** Whether an owner reads this agent's reports ahead of those of most others. */
export function isAboveNormal({ namespace }: Priorities = NORMAL): boolean {
  return WEIGHTS[namespace] > WEIGHTS.Normal;
}

/** The priority that a policy sets, and the agents that it selects. */
export type PriorityRule = Pick<Policy, 'namespace' | 'selector' | 'namespaceSelector' | 'priority'>;

/** The enforced policies that set a priority other than Normal. */
export function priorityRulesOf(policies: readonly Policy[]): PriorityRule[] {
  return policies.filter(({ mode, priority }) => mode === 'Enforce' && priority !== 'Normal');
}

/**
 * Returns the priorities of an agent, given the rules that select it. If the rules disagree, the lowest priority
 * applies.
 */
export function prioritiesOf(rules: readonly PriorityRule[]): Priorities {
  const lowestOf = (some: readonly PriorityRule[]): Priority =>
    some.length === 0 ? 'Normal' : some.map(({ priority }) => priority).reduce(lower);
  return { namespace: lowestOf(rules), cluster: lowestOf(rules.filter(countsInCluster)) };
}

/** The agent's weight under a limit. `limit.namespace` is undefined for a cluster limit. */
export function weightUnder(
  priorities: Priorities,
  limit: { readonly namespace: string | undefined },
): number {
  return WEIGHTS[limit.namespace === undefined ? priorities.cluster : priorities.namespace];
}

/**
 * Returns the highest priorities that these rules could give any agent in this namespace, regardless of agent and
 * namespace labels.
 */
export function highestIn(namespace: string, rules: readonly PriorityRule[]): Priorities {
  const byName = ({ key }: { readonly key: string }): boolean => key === NAMESPACE_NAME_LABEL;
  const near = rules.filter(
    (rule) =>
      (rule.namespace ?? namespace) === namespace &&
      matchesLabels(rule.namespaceSelector.filter(byName), { [NAMESPACE_NAME_LABEL]: namespace }),
  );
  const highestOf = (some: readonly PriorityRule[]): Priority => {
    const ofAll = some.filter((rule) => rule.selector.length === 0 && rule.namespaceSelector.every(byName));
    if (ofAll.length > 0) return prioritiesOf(ofAll).namespace;
    return some.map(({ priority }) => priority).reduce(higher, 'Normal');
  };
  return { namespace: highestOf(near), cluster: highestOf(near.filter(countsInCluster)) };
}

function countsInCluster({ namespace, priority }: PriorityRule): boolean {
  return namespace === undefined || WEIGHTS[priority] < WEIGHTS.Normal;
}

function lower(a: Priority, b: Priority): Priority {
  return WEIGHTS[b] < WEIGHTS[a] ? b : a;
}

function higher(a: Priority, b: Priority): Priority {
  return WEIGHTS[b] > WEIGHTS[a] ? b : a;
}
