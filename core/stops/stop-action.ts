// The actions of `flyball stop` and `flyball resume`, as they are stored and sent. A stop is identified by its target
// and its origin.

import { isMap } from '../common/plain-value.ts';
import { parseTimestamp, toTimestamp } from '../common/timestamp.ts';
import { type Stop, type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';
import { parseKeyGlobs } from './key-globs.ts';

/** A stop or a resume. A resume has no expiry and no reason. */
export type StopAction = Stop & {
  readonly kind: 'stop' | 'resume';
  readonly by: string;
  /** Wall-clock time. */
  readonly atMs: number;
  /**
   * Set if the author had only namespace-scoped permissions. If absent, as in all actions from earlier versions, the
   * action is treated as made with cluster-wide permissions.
   */
  readonly rights?: 'namespace';
  /** Set on an action that a hub sends to its clusters. It orders the actions on one target. */
  readonly hubRevision?: number;
  /** Set on a cluster's copy of an action of its hub. */
  readonly origin?: 'hub';
  /** When the control plane recovered this action after etcd lost it. Set only in the history. */
  readonly recoveredAtMs?: number;
};

/**
 * Returns the active stops after applying an action, oldest first. The action replaces or lifts only the stop with the
 * same target and origin.
 */
export function applyAction(stops: readonly StopAction[], action: StopAction): StopAction[] {
  const others = activeAt(stops, action.atMs).filter((stop) => !isSameStop(stop, action));
  return action.kind === 'stop' ? [...others, action] : others;
}

/** Of the stops that several processes or files have for one target, keeps the one that lasts longest. */
export function withLongestStops(stops: readonly StopAction[]): StopAction[] {
  const copies = Map.groupBy(stops, ({ origin, target }) =>
    JSON.stringify([origin, TARGET_PARTS.map((part) => target[part])]),
  );
  return Array.from(copies.values(), (own) => own.reduce((a, b) => (b.untilMs > a.untilMs ? b : a)));
}

/** The stops that have not expired. */
export function activeAt<Each extends Stop>(stops: readonly Each[], wallMs: number): Each[] {
  return stops.filter(({ untilMs }) => untilMs > wallMs);
}

/** Whether the action changes anything. False for a resume without a matching stop. */
export function hasEffect(stops: readonly StopAction[], action: StopAction): boolean {
  return action.kind === 'stop' || activeAt(stops, action.atMs).some((stop) => isSameStop(stop, action));
}

/** Whether Flyball itself made this stop, for a runaway. */
export function isQuarantine({ target, by }: Pick<StopAction, 'target' | 'by'>): boolean {
  return target.runaway !== undefined && by.startsWith('the policy ');
}

/** Whether lifting this stop requires cluster-wide permissions. */
export function needsClusterRights(stop: Pick<StopAction, 'target' | 'by' | 'rights'>): boolean {
  return stop.rights === undefined && !isQuarantine(stop);
}

/**
 * Returns the active stop that this action would lift or replace, if the action's author lacks the permissions to do
 * so.
 */
export function findProtected(stops: readonly StopAction[], action: StopAction): StopAction | undefined {
  if (action.rights === undefined) return undefined;
  return activeAt(stops, action.atMs).find((stop) => isSameStop(stop, action) && needsClusterRights(stop));
}

/** Whether two actions concern the same stop. A cluster's own stop and its hub's are independent. */
export function isSameStop(a: StopAction, b: StopAction): boolean {
  return a.origin === b.origin && isSameTarget(a.target, b.target);
}

/** Whether two targets are equal. */
export function isSameTarget(a: StopTarget, b: StopTarget): boolean {
  return TARGET_PARTS.every((part) => a[part] === b[part]);
}

/**
 * Serializes an action as JSON data, in format 1 of docs/reference/compatibility.md. Times are whole seconds, rounded
 * so that no stop ends early.
 */
export function toActionData(action: StopAction): object {
  const { kind, atMs, by, target, untilMs, reason, rights, hubRevision, origin, recoveredAtMs } = action;
  return {
    act: kind,
    at: toTimestamp(atMs - (atMs % 1_000)),
    by,
    target,
    ...(Number.isFinite(untilMs) && { until: toTimestamp(untilMs) }),
    ...(reason !== '' && { reason }),
    ...(rights !== undefined && { rights }),
    ...(hubRevision !== undefined && { hubRevision }),
    ...(origin !== undefined && { origin }),
    ...(recoveredAtMs !== undefined && { recoveredAt: toTimestamp(recoveredAtMs) }),
  };
}

/**
 * Parses the output of `toActionData`, or returns undefined for anything else. A target with an unknown part is also
 * rejected, because ignoring that part would stop too many calls.
 */
export function parseAction(data: unknown): StopAction | undefined {
  if (!isMap(data)) return undefined;
  const { act: kind, by, target, until, reason = '' } = data;
  const atMs = parseTimestamp(data.at);
  const untilMs = until === undefined ? Number.POSITIVE_INFINITY : parseTimestamp(until);
  if (kind !== 'stop' && kind !== 'resume') return undefined;
  if (typeof by !== 'string' || typeof reason !== 'string' || !isTarget(target)) return undefined;
  if (atMs === undefined || untilMs === undefined) return undefined;
  return { kind, atMs, by, target, untilMs, reason, ...toOptionalFields(data) };
}

/**
 * Like `parseActions`, but for a history. Only history entries may be marked as recovered, so that an author cannot
 * forge that marker.
 */
export function parseHistory(list: unknown): StopAction[] {
  if (!Array.isArray(list)) return [];
  return list.flatMap((data: unknown) => {
    const action = parseAction(data);
    const recoveredAtMs = isMap(data) ? parseTimestamp(data.recoveredAt) : undefined;
    return action === undefined ? [] : { ...action, ...(recoveredAtMs !== undefined && { recoveredAtMs }) };
  });
}

/** The valid actions in a list; empty if the data is not a list. */
export function parseActions(list: unknown): StopAction[] {
  return Array.isArray(list) ? list.flatMap((data) => parseAction(data) ?? []) : [];
}

function toOptionalFields({
  rights,
  hubRevision,
  origin,
}: Readonly<Record<string, unknown>>): Pick<StopAction, 'rights' | 'hubRevision' | 'origin'> {
  return {
    ...(rights === 'namespace' && { rights }),
    ...(typeof hubRevision === 'number' && { hubRevision }),
    ...(origin === 'hub' && { origin }),
  };
}

function isTarget(data: unknown): data is StopTarget {
  const isPart = ([name, value]: [string, unknown]): boolean =>
    TARGET_PARTS.some((part) => part === name) &&
    typeof value === 'string' &&
    (name !== 'key' || parseKeyGlobs(value) !== undefined);
  return isMap(data) && Object.entries(data).every(isPart);
}
