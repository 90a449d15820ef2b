// The scenario of `make demo-cluster`: the faults that happen while agents call.

import { setTimeout as pause } from 'node:timers/promises';
import { type Cluster, type Sidecar, until } from './cluster.ts';
import { type Limit, MODELS, TOOLS } from './limits.ts';
import type { Absence } from './report.ts';

/** How long the parts of the scenario last. */
export type Plan = {
  /** The pause between two events, in which the cluster recovers. */
  readonly calmMs: number;
  readonly frozenMs: number;
  readonly cutMs: number;
  readonly loweredMs: number;
};

/** The view that shows the scenario's progress. */
export type Audience = {
  nowMs(): number;
  /** Receives every event, as one line. */
  say(event: string): void;
  /** The absent agents, each with the reason. The view shows them while they are in this map. */
  readonly absent: Map<string, string>;
};

/** The events of the scenario that the report needs. */
export type Events = {
  readonly absences: readonly Absence[];
  /** The limit that was lowered, and the time at which the new value took effect. */
  readonly lowered: { readonly limit: Limit; readonly sinceMs: number };
};

/**
 * A lowered limit is enforced at most this long after every sidecar has received it:
 * docs/kubernetes/guarantees.md#outages.
 */
const LOWERING_MS = 1_500;

/** Kills the owner of a limit, freezes a sidecar, cuts another one off, and lowers a limit. */
export async function playScenario(cluster: Cluster, plan: Plan, audience: Audience): Promise<Events> {
  const [frozen, cut] = cluster.sidecars.slice(-2);
  if (frozen === undefined || cut === undefined) throw new Error('the scenario needs two sidecars');
  await pause(plan.calmMs);
  await killOwner(cluster, audience);
  await pause(plan.calmMs);
  const frozenAbsence = await freeze(frozen, plan.frozenMs, audience);
  await pause(plan.calmMs);
  const cutAbsence = await cutOff(cluster, cut, plan.cutMs, audience);
  await pause(plan.calmMs);
  const lowered = await lower(cluster, audience);
  await pause(plan.loweredMs);
  return { absences: [frozenAbsence, cutAbsence], lowered };
}

async function killOwner(cluster: Cluster, { say }: Audience): Promise<void> {
  const name = await cluster.ownerOf(MODELS);
  const owner = cluster.replicas.find((replica) => replica.name === name);
  if (owner === undefined) throw new Error(`no replica owns the limit ${MODELS.policy}`);
  say(`${name}, which owns the limit "${MODELS.policy}", is killed (SIGKILL)`);
  await owner.kill();
  let heir: string | undefined;
  await until(async () => {
    heir = await cluster.ownerOf(MODELS);
    return heir !== undefined && heir !== name;
  });
  say(`${heir} owns the limit "${MODELS.policy}" now`);
}

async function freeze(sidecar: Sidecar, forMs: number, audience: Audience): Promise<Absence> {
  audience.say(`the sidecar of ${sidecar.agent} is frozen (SIGSTOP)`);
  sidecar.freeze();
  const absence = await awaitReturn(sidecar, 'frozen', forMs, audience);
  sidecar.resume();
  audience.say(`the sidecar of ${sidecar.agent} resumes (SIGCONT)`);
  return absence;
}

async function cutOff(
  { relays }: Cluster,
  sidecar: Sidecar,
  forMs: number,
  audience: Audience,
): Promise<Absence> {
  audience.say(`the sidecar of ${sidecar.agent} is disconnected from the control plane`);
  for (const relay of relays) relay.cut();
  const absence = await awaitReturn(sidecar, 'cut off', forMs, audience);
  for (const relay of relays) relay.mend();
  audience.say(`the sidecar of ${sidecar.agent} can reach the control plane again`);
  return absence;
}

async function awaitReturn(
  { agent }: Sidecar,
  reason: string,
  forMs: number,
  { absent, nowMs }: Audience,
): Promise<Absence> {
  const fromMs = nowMs();
  absent.set(agent, reason);
  await pause(forMs);
  absent.delete(agent);
  return { agent, fromMs, toMs: nowMs() };
}

async function lower(cluster: Cluster, { say, nowMs }: Audience): Promise<Events['lowered']> {
  const limit = { ...MODELS, perSecond: MODELS.perSecond / 2 };
  say(`the policy file sets ${limit.perSecond} calls/s for "${limit.policy}" now, not ${MODELS.perSecond}`);
  await cluster.setLimits([limit, TOOLS]);
  await pause(LOWERING_MS);
  say('the lower limit is active');
  return { limit, sinceMs: nowMs() };
}
