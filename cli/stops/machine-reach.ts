// Finds out which stops this user's running processes enforce, and which processes have confirmed a stop.

import { setTimeout as pause } from 'node:timers/promises';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import type { StopTarget } from '../../core/policy/stop-rule.ts';
import { type MissCause, type Reach, toReach } from '../../core/stops/reach.ts';
import { coversAgent } from '../../core/stops/stop.ts';
import { parseActions } from '../../core/stops/stop-action.ts';
import { ROUTES } from '../../lib/admin/admin.ts';
import { getView } from '../../lib/admin/view-client.ts';
import type { GuardedStop } from '../../sidecar/steps/stops/page-stops.ts';
import { askAll, findMachine, isUnresponsive, type SidecarReply } from '../machine/machine.ts';
import type { LocalSidecar } from '../machine/registry.ts';

/** How long to wait for a process that has closed its port, and is probably exiting. */
const EXIT_MS = 3_000;
const RETRY_MS = 100;

/** A screen does not wait longer for one process. */
const LIST_MS = 1_000;

/**
 * Lists the stops that these processes lift only with their confirmation codes, even if the stop file has a resume.
 * Skips a process that is suspended or does not respond. Never rejects.
 */
export async function listGuardedStops(sidecars: readonly LocalSidecar[]): Promise<GuardedStop[]> {
  const lists = sidecars.map(async ({ name, origin, isSuspended }) => {
    const fetched = isSuspended ? undefined : await getView(origin, ROUTES.stops.toPath(undefined), LIST_MS);
    return parseActions(fetched?.kind === 'answered' && fetched.body).map((stop) => ({
      process: name,
      stop,
    }));
  });
  return (await Promise.all(lists)).flat();
}

/**
 * Asks every running process for its stops. A process reads the stop file before it responds, so a response confirms
 * the stops in that file. Never rejects.
 */
export async function askForStops(env: NodeJS.ProcessEnv): Promise<SidecarReply[]> {
  const endMs = performance.now() + EXIT_MS;
  for (;;) {
    const replies = await askAll(findMachine(env), ROUTES.stops.toPath(undefined));
    if (!replies.some(mayBeExiting) || performance.now() >= endMs) return replies;
    await pause(RETRY_MS);
  }
}

/**
 * The reach of a stop among the processes that have a matching agent. `replies` are from `askForStops`, after the stop
 * was saved. Never rejects.
 */
export async function measureReach(target: StopTarget, replies: readonly SidecarReply[]): Promise<Reach> {
  const matches = await Promise.all(replies.map((reply) => mayMatch(target, reply)));
  return toReach(
    'process',
    replies
      .filter((_, index) => matches[index])
      .map((reply) => ({ name: reply.sidecar.name, cause: causeOf(reply) })),
  );
}

function mayBeExiting(reply: SidecarReply): boolean {
  return reply.fetched.kind === 'unavailable' && !isUnresponsive(reply) && reply.tooOld === undefined;
}

function causeOf({ fetched, tooOld }: SidecarReply): MissCause | undefined {
  if (tooOld !== undefined) return 'outdated';
  return fetched.kind === 'answered' ? undefined : 'unresponsive';
}

/** Whether the process has an agent that the target matches. A process that does not respond is assumed to. */
async function mayMatch(target: StopTarget, reply: SidecarReply): Promise<boolean> {
  if (isUnresponsive(reply)) return true;
  const { origin } = reply.sidecar;
  const [about, top] = await Promise.all([getView(origin, '/v1/about'), getView(origin, '/v1/top')]);
  if (about.kind !== 'answered' || top.kind !== 'answered') return true;
  const namespace = String(mapOf(about.body).namespace);
  return [about.body, ...listOf(mapOf(top.body).agents)].some((view) =>
    coversAgent(target, { namespace, agent: String(mapOf(view).agent) }),
  );
}
