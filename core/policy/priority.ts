// Which priority an agent has, as its sidecar finds it and as far as an owner believes it.

import type { Policy, Priority } from './policy.ts';
import { holdsFor, NAMESPACE_NAME_LABEL } from './value/selector.ts';

/** Parties that want more of a shared limit than there is get it in this ratio. */
export const WEIGHTS: Readonly<Record<Priority, number>> = {
  Critical: 16,
  High: 8,
  Normal: 4,
  Low: 2,
  Background: 1,
};

/** Of one agent: under the limits of its namespace, and under those of the cluster, where no namespace can raise its own. */
export type Priorities = { readonly namespace: Priority; readonly cluster: Priority };

export const NORMAL: Priorities = { namespace: 'Normal', cluster: 'Normal' };

export function isPriority(word: unknown): word is Priority {
  return typeof word === 'string' && Object.hasOwn(WEIGHTS, word);
}

/** What a policy says of priority, and of whom. */
export type PriorityRule = Pick<Policy, 'namespace' | 'selector' | 'namespaceSelector' | 'priority'>;

/** The policies that say something of priority. */
export function priorityRulesOf(policies: readonly Policy[]): PriorityRule[] {
  return policies.filter(({ mode, priority }) => mode === 'Enforce' && priority !== 'Normal');
}

/** Of an agent that these rules select: the lowest holds. */
export function prioritiesOf(rules: readonly PriorityRule[]): Priorities {
  const lowestOf = (some: readonly PriorityRule[]): Priority =>
    some.length === 0 ? 'Normal' : some.map(({ priority }) => priority).reduce(lower);
  return { namespace: lowestOf(rules), cluster: lowestOf(rules.filter(countsInCluster)) };
}

/** The weight under a limit of this namespace; undefined for one of the cluster. */
export function weightUnder(
  priorities: Priorities,
  limit: { readonly namespace: string | undefined },
): number {
  return WEIGHTS[limit.namespace === undefined ? priorities.cluster : priorities.namespace];
}

/** The most that these rules give to any agent of a namespace, whatever labels the two have. */
export function highestIn(namespace: string, rules: readonly PriorityRule[]): Priorities {
  const byName = ({ key }: { readonly key: string }): boolean => key === NAMESPACE_NAME_LABEL;
  const near = rules.filter(
    (rule) =>
      (rule.namespace ?? namespace) === namespace &&
      holdsFor(rule.namespaceSelector.filter(byName), { [NAMESPACE_NAME_LABEL]: namespace }),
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
