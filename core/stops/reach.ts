// The reach of a stop: how many of the pods, sidecars, clusters or local processes that must enforce it have confirmed it.

import type { AgentNames } from '../call/agent-names.ts';
import { listOf, mapOf } from '../common/plain-value.ts';
import type { Selectable } from '../policy/plan.ts';
import type { StopTarget } from '../policy/stop-rule.ts';
import { coversLabels } from './key-globs.ts';
import { coversAgent } from './stop.ts';
import { parseAction, type StopAction, toActionData } from './stop-action.ts';

const UNITS = ['pod', 'sidecar', 'cluster', 'process'] as const;

/**
 * Why a stop is not confirmed, most serious first.
 * - `no-sidecar`: the pod has no sidecar.
 * - `outdated`: the sidecar was rejected because it is older than 0.7.
 * - `disconnected`: the sidecar is not connected.
 * - `unresponsive`: the sidecar, cluster or process has not confirmed the stop yet.
 */
const CAUSES = ['no-sidecar', 'outdated', 'disconnected', 'unresponsive'] as const;

export type MissCause = (typeof CAUSES)[number];

/** The maximum number of names for each cause, so that a reply stays small in a fleet of any size. */
const MAX_NAMES = 10;

/** Those that have not confirmed a stop for one cause. `names` has the first few; a pod's or sidecar's is NAMESPACE/NAME. */
export type Missed = { readonly cause: MissCause; readonly count: number; readonly names: readonly string[] };

/** If `total` is 0, the stop currently applies nowhere. */
export type Reach = {
  readonly unit: (typeof UNITS)[number];
  readonly total: number;
  readonly missed: readonly Missed[];
};

/** An active stop with its reach. */
export type StopReach = { readonly stop: StopAction; readonly reach: Reach };

/** A pod or a sidecar. `names` is undefined if it can govern any agent of its namespace, as a gateway does. */
export type Enforcer = {
  readonly namespace: string;
  readonly name: string;
  readonly names: AgentNames | undefined;
  /** The labels of the pod and its namespace; undefined if they are unknown. */
  readonly pod: Selectable | undefined;
};

/** Whether the target can match calls that pass this pod or sidecar. */
export function mustEnforce({ namespace, names, pod }: Enforcer, target: StopTarget): boolean {
  if (pod !== undefined && target.key !== undefined && !coversLabels(target, pod)) return false;
  if (names !== undefined) return coversAgent(target, { namespace, ...names });
  return coversAgent({ ...target, agent: '*' }, { namespace, agent: '' });
}

/** Summarizes all that must enforce a stop. `cause` is undefined for those that have confirmed it. */
export function toReach(
  unit: Reach['unit'],
  all: readonly { readonly name: string; readonly cause: MissCause | undefined }[],
): Reach {
  const missed = CAUSES.flatMap((cause) => {
    const names = all.filter((each) => each.cause === cause).map(({ name }) => name);
    return names.length === 0 ? [] : { cause, count: names.length, names: names.sort().slice(0, MAX_NAMES) };
  });
  return { unit, total: all.length, missed };
}

/** The number of those that have confirmed the stop. */
export function countReached({ total, missed }: Reach): number {
  return missed.reduce((rest, { count }) => rest - count, total);
}

/** Parses a `Reach` from JSON data; undefined for anything else. An unknown cause counts as `unresponsive`. */
export function parseReach(data: unknown): Reach | undefined {
  const { unit: given, total, missed } = mapOf(data);
  const unit = UNITS.find((each) => each === given);
  if (unit === undefined || typeof total !== 'number') return undefined;
  const toMissed = ({ cause, count, names }: Readonly<Record<string, unknown>>): Missed => ({
    cause: CAUSES.find((each) => each === cause) ?? 'unresponsive',
    count: Number(count),
    names: listOf(names).map(String),
  });
  return { unit, total, missed: listOf(missed).map(mapOf).map(toMissed) };
}

/** Serializes a stop as `toActionData` does, with the additional field `reach`. */
export function toStopReachData({ stop, reach }: StopReach): object {
  return { ...toActionData(stop), reach };
}

/** The valid entries in a list of what `toStopReachData` returns. */
export function parseStopReaches(list: unknown): StopReach[] {
  return listOf(list).flatMap((data) => {
    const [stop, reach] = [parseAction(data), parseReach(mapOf(data).reach)];
    return stop === undefined || reach === undefined ? [] : { stop, reach };
  });
}
