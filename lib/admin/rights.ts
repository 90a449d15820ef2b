// Authorization checks for admin actions, shared by the web UI and `kubectl flyball`.

import { namespaceOfStop } from '../../core/page/causes.ts';
import { fromAuthor } from '../../core/page/sentences.ts';
import { type NamespaceScope, reaches } from '../../core/page/viewer-context.ts';
import { activeAt, findProtected, isSameStop, type StopAction } from '../../core/stops/stop-action.ts';
import { Problem } from '../runtime/problem.ts';

/** Maximum stops per namespace for users with namespace-scoped permissions. A control plane stores 256 in total. */
export const MAX_IN_NAMESPACE = 32;

/**
 * At this number of stops, adding more requires cluster-wide permissions. Otherwise eight namespaces could use up the
 * entire capacity.
 */
const MAX_BEFORE_RESERVE = 192;

/**
 * Checks the permission to act in a namespace, which is undefined for cluster-wide actions.
 *
 * @throws Problem (FORBIDDEN) if `acts` does not include the namespace.
 */
export function checkRight(acts: NamespaceScope, namespace: string | undefined): void {
  if (reaches(acts, namespace)) return;
  const where = namespace === undefined ? 'across all namespaces' : 'in this namespace';
  throw new Problem(
    'FORBIDDEN',
    `Permission denied: you may not make changes ${where}. Ask an administrator.`,
  );
}

/**
 * Authorizes a stop or resume. Returns it with `rights` set to the author's actual permissions, ignoring any claimed
 * value. `stops` lists the stops that are already stored.
 *
 * @throws Problem (FORBIDDEN) if the author lacks permission, or (EXHAUSTED) if there are too many stops.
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

/** Checks the caps on the number of stops. Replacing an existing stop is always allowed. */
function checkRoom(active: readonly StopAction[], stop: StopAction): void {
  if (active.some((other) => isSameStop(other, stop))) return;
  const own = active.filter((each) => namespaceOfStop(each) === namespaceOfStop(stop));
  if (own.length >= MAX_IN_NAMESPACE)
    throw new Problem(
      'EXHAUSTED',
      `This namespace already has ${own.length} stops: resume one, or define the stop in a policy.`,
    );
  if (active.length >= MAX_BEFORE_RESERVE)
    throw new Problem(
      'EXHAUSTED',
      'The cluster has too many stops: define the stop in a policy, or ask a cluster administrator.',
    );
}

/**
 * Checks that the action does not lift or replace a stop that needs cluster-wide permissions. Such a stop may be added
 * after the first check, so the store checks again against the list that it is about to overwrite.
 *
 * @throws Problem (FORBIDDEN) if the check fails.
 */
export function checkProtection(stops: readonly StopAction[], action: StopAction): void {
  const found = findProtected(stops, action);
  if (found === undefined) return;
  throw new Problem(
    'FORBIDDEN',
    `Lifting or changing this stop by ${fromAuthor(found.by).who} requires cluster-wide permissions: ask a cluster administrator.`,
  );
}
