// Decides how a cluster's copies of its hub's stops must change.

import { activeAt, isSameTarget, type StopAction } from './stop-action.ts';

/**
 * Returns the actions that bring a cluster's `copies` up to date, stops first. `hub` has the hub's stops and its history.
 * Only a later action on the same target changes a copy, so a hub that has lost data lifts and shortens nothing. Actions
 * without a `hubRevision` are never sent.
 */
export function planHubActions(
  hub: { readonly stops: readonly StopAction[]; readonly history: readonly StopAction[] },
  copies: readonly StopAction[],
  wallMs: number,
): StopAction[] {
  const isNewer = ({ target, hubRevision = 0 }: StopAction): boolean =>
    hubRevision > (copies.find((copy) => isSameTarget(copy.target, target))?.hubRevision ?? 0);
  const stops = activeAt(hub.stops, wallMs).filter(isNewer);
  const resumes = activeAt(copies, wallMs).flatMap(({ target }): StopAction[] => {
    if (stops.some((stop) => isSameTarget(stop.target, target))) return [];
    const last = hub.history.findLast((action) => isSameTarget(action.target, target) && isNewer(action));
    // The cluster may also have missed a shorter stop that replaced its copy, and has expired since.
    const hasEnded = last !== undefined && (last.kind === 'resume' || last.untilMs <= wallMs);
    return hasEnded ? [{ ...last, kind: 'resume', untilMs: Number.POSITIVE_INFINITY, reason: '' }] : [];
  });
  return [...stops, ...resumes];
}

/** Whether this is an action from the hub that `stops` already reflects, because another replica was faster. */
export function isSuperseded(
  stops: readonly StopAction[],
  { origin, target, hubRevision }: StopAction,
): boolean {
  if (origin === undefined || hubRevision === undefined) return false;
  return stops.some(
    (stop) =>
      stop.origin === origin && isSameTarget(stop.target, target) && (stop.hubRevision ?? 0) >= hubRevision,
  );
}
