// The rights that admin actions need. The web UI and the admin requests of `kubectl flyball` both check them here.

import { namespaceOfStop } from '../../core/page/causes.ts';
import { fromAuthor } from '../../core/page/sentences.ts';
import { type NamespaceScope, reaches } from '../../core/page/viewer-context.ts';
import { activeAt, findProtected, isSameTarget, type StopAction } from '../../core/stops/stop-action.ts';
import { Problem } from '../runtime/problem.ts';

/** The most stops per namespace for users with rights in only some namespaces. A control plane holds 256 in all. */
const MAX_IN_NAMESPACE = 32;

/** From this many stops on, only cluster-wide rights add one. Otherwise eight namespaces could leave them no room. */
const MAX_BEFORE_RESERVE = 192;

/** Throws a Problem (FORBIDDEN) unless `acts` includes the namespace, which is undefined for cluster-wide actions. */
export function checkRight(acts: NamespaceScope, namespace: string | undefined): void {
  if (reaches(acts, namespace)) return;
  const where = namespace === undefined ? 'on what concerns all namespaces' : 'in this namespace';
  throw new Problem('FORBIDDEN', `You may not act ${where}: ask somebody who may.`);
}

/**
 * Returns a stop or resume with the rights of its author, whatever it claimed. `stops` are the stored ones. Throws a
 * Problem (FORBIDDEN, EXHAUSTED).
 */
export function authorizeStop(
  acts: NamespaceScope,
  { rights: _, ...wanted }: StopAction,
  stops: readonly StopAction[],
): StopAction {
  if (acts === 'all') return wanted;
  const namespace = namespaceOfStop(wanted);
  checkRight(acts, namespace);
  const action = { ...wanted, rights: 'namespace' } as const;
  checkProtection(stops, action);
  if (action.kind === 'stop') checkRoom(activeAt(stops, action.atMs), action);
  return action;
}

/** A stop that replaces another needs no room. */
function checkRoom(active: readonly StopAction[], stop: StopAction): void {
  if (active.some(({ target }) => isSameTarget(target, stop.target))) return;
  const own = active.filter((each) => namespaceOfStop(each) === namespaceOfStop(stop));
  if (own.length >= MAX_IN_NAMESPACE)
    throw new Problem(
      'EXHAUSTED',
      `This namespace has ${own.length} stops: resume one, or write the stop into a policy.`,
    );
  if (active.length >= MAX_BEFORE_RESERVE)
    throw new Problem(
      'EXHAUSTED',
      'The cluster has too many stops: write the stop into a policy, or ask a cluster administrator.',
    );
}

/**
 * Throws a Problem (FORBIDDEN) if the action would lift or replace a stop that needs cluster-wide rights. A store calls
 * it again on the very list that it replaces, because that stop may be newer than the first check.
 */
export function checkProtection(stops: readonly StopAction[], action: StopAction): void {
  const found = findProtected(stops, action);
  if (found === undefined) return;
  throw new Problem(
    'FORBIDDEN',
    `Only cluster-wide rights lift or change this stop of ${fromAuthor(found.by).who}: ask a cluster administrator.`,
  );
}
