// A cluster's copies of its hub's stops: how they are reported, and how they must change.

import { listOf, mapOf } from '../common/plain-value.ts';
import { activeAt, isSameTarget, parseActions, type StopAction, toActionData } from './stop-action.ts';

/** `pending` has those of `copies` that a pod or sidecar of the cluster has not confirmed. */
export type HubCopies = { readonly copies: readonly StopAction[]; readonly pending: readonly StopAction[] };

/** Serializes the copies as a list of actions, in which the pending ones are marked. */
export function toCopiesData({ copies, pending }: HubCopies): object[] {
  return copies.map((copy) => ({
    ...toActionData(copy),
    ...(pending.some(({ target }) => isSameTarget(target, copy.target)) && { pending: true }),
  }));
}

/** The valid entries of what `toCopiesData` returns. A cluster of version 0.7 marks none as pending. */
export function parseCopies(list: unknown): HubCopies {
  const marked = listOf(list).filter((data) => mapOf(data).pending === true);
  return { copies: parseActions(list), pending: parseActions(marked) };
}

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
