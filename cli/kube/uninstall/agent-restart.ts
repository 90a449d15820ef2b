// Replaces the pods of one workload, and waits until the new ones are ready.

import { setTimeout as pause } from 'node:timers/promises';
import { Problem, toProblem } from '../../../runtime/problem.ts';
import { livePods, workloadOf } from '../../doctor/components.ts';
import type { PodResource } from '../../doctor/resources.ts';
import type { Kubectl } from '../kubectl.ts';
import type { Restart } from './removal-plan.ts';

const POLL_MS = 500;

/**
 * Rejects with a Problem (UNAVAILABLE) that says how to continue. `timeoutMs` applies to a rollout, or to each deleted
 * pod.
 */
export async function restartAgents(kubectl: Kubectl, restart: Restart, timeoutMs: number): Promise<void> {
  const { namespace, workload, way } = restart;
  try {
    await (way === 'rollout' ? rollOut : deleteInTurn)(kubectl, restart, timeoutMs);
  } catch (error) {
    const fix =
      'Flyball stays installed for the sidecars that run. Fix it or scale it to 0, and run this again';
    const message = `${workload} in ${namespace} did not become ready without a sidecar (${toProblem(error).message}). ${fix}`;
    throw new Problem('UNAVAILABLE', message, error);
  }
}

async function rollOut(kubectl: Kubectl, { namespace, workload }: Restart, timeoutMs: number): Promise<void> {
  await kubectl.run('rollout', 'restart', workload, '-n', namespace);
  await kubectl.run('rollout', 'status', workload, '-n', namespace, `--timeout=${timeoutMs}ms`);
}

async function deleteInTurn(kubectl: Kubectl, restart: Restart, timeoutMs: number): Promise<void> {
  const ready = await countReady(kubectl, restart);
  for (const { metadata } of restart.pods) {
    const endMs = performance.now() + timeoutMs;
    await kubectl.run(
      'delete',
      'pod',
      metadata.name,
      '-n',
      restart.namespace,
      '--ignore-not-found',
      '--wait=false',
    );
    while ((await countReady(kubectl, restart)) < ready) {
      if (performance.now() > endMs)
        throw new Problem('UNAVAILABLE', `no ready pod replaced ${metadata.name}`);
      await pause(POLL_MS);
    }
  }
}

async function countReady(kubectl: Kubectl, { namespace, workload }: Restart): Promise<number> {
  const pods = await kubectl.listIn<PodResource>(namespace, 'pods');
  return livePods({ pods })
    .filter((pod) => workloadOf(pod) === workload)
    .filter(({ status }) =>
      status?.conditions?.some((each) => each.type === 'Ready' && each.status === 'True'),
    ).length;
}
