// Converts a removal plan to a list of steps. Each step has a description and an action, so that a dry run shows
// exactly what a real run does.

import { setTimeout as pause } from 'node:timers/promises';
import { mapOf } from '../../../core/common/plain-value.ts';
import { FENCE_POLICY } from '../../../lib/agent-env/fence.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import type { Resource } from '../../../operator/kube/api/resource.ts';
import { workloadOf } from '../../../operator/kube/pods/pod-workload.ts';
import { toUninstalledStatus } from '../../../operator/kube/status/uninstalled-status.ts';
import { countPods, livePods } from '../../doctor/components.ts';
import { wordsOf } from '../../doctor/policy-words.ts';
import type { PodResource } from '../../doctor/resources.ts';
import type { Kubectl } from '../kubectl.ts';
import { runHelm } from './helm.ts';
import type { RemovalPlan, Restart } from './removal-plan.ts';
import { BINDING_TYPE, findStalePolicies, NETWORK_POLICY_TYPE, WEBHOOK_TYPE } from './removal-survey.ts';

/** One step of a removal. `run` rejects with a Problem on failure. A completed step does not appear in later plans. */
export type RemovalStep = { readonly words: string; run(): Promise<unknown> };

/** Maximum concurrent kubectl processes. */
const MAX_PATCHES = 8;

const POLL_MS = 500;

/** The steps in order. The control plane is removed last, because sidecars need it until their pods are replaced. */
export function toSteps(plan: RemovalPlan, kubectl: Kubectl, timeoutMs: number): readonly RemovalStep[] {
  const { namespaces, bindings, fences, webhookConfigurations, restarts, policies } = plan;
  const status = {
    words: `set ENFORCED to Unknown on ${policies.length === 1 ? '1 policy' : `${policies.length} policies`}`,
    run: () => markPolicies(kubectl),
  };
  const admission = {
    words: "turn off Flyball's admission policies, so that pods can start without a sidecar",
    run: () => kubectl.run('delete', BINDING_TYPE, ...bindings, '--ignore-not-found'),
  };
  return [
    ...namespaces.map(({ name, labels }) => ({
      words: `remove ${labels.join(' and ')} from the namespace ${name}`,
      run: () => kubectl.run('label', 'namespace', name, ...labels.map((key) => `${key}-`)),
    })),
    ...(bindings.length === 0 ? [] : [admission]),
    ...fences.map((namespace) => ({
      words: `lift the fence of the namespace ${namespace}`,
      run: () =>
        kubectl.run('delete', NETWORK_POLICY_TYPE, FENCE_POLICY, '-n', namespace, '--ignore-not-found'),
    })),
    ...webhookConfigurations.map((name) => ({
      words: `delete the webhook configuration ${name}, so that no new pod gets a sidecar`,
      run: () => kubectl.run('delete', WEBHOOK_TYPE, name, '--ignore-not-found'),
    })),
    ...restarts.map((restart) => ({
      words: `restart ${restart.workload} in ${restart.namespace} (${countPods(restart.pods)})`,
      run: () => restartAgents(kubectl, restart, timeoutMs),
    })),
    ...(policies.length === 0 ? [] : [status]),
    ...toUninstall(plan, kubectl, timeoutMs),
  ];
}

function toUninstall({ installation }: RemovalPlan, kubectl: Kubectl, timeoutMs: number): RemovalStep[] {
  if (installation?.release === undefined) return [];
  const words = ['uninstall', installation.release, '--namespace', installation.namespace];
  const run = async (): Promise<void> => {
    await runHelm(kubectl, ...words, '--wait', `--timeout=${timeoutMs}ms`);
    // Mark the policies again, because an operator with a skewed clock may have overwritten their status.
    await markPolicies(kubectl);
  };
  return [{ words: `helm ${words.join(' ')}`, run }];
}

async function markPolicies(kubectl: Kubectl): Promise<void> {
  const mark = (policy: Resource): Promise<string> => {
    const last = toUninstalledStatus(Number(mapOf(policy.metadata).generation), Date.now());
    const patch = JSON.stringify({ status: { ...last, revision: null, targets: null } });
    return kubectl.run(
      'patch',
      ...wordsOf(policy).split(' '),
      '--subresource=status',
      '--type=merge',
      '-p',
      patch,
    );
  };
  const policies = await findStalePolicies(kubectl);
  for (let at = 0; at < policies.length; at += MAX_PATCHES)
    await Promise.all(policies.slice(at, at + MAX_PATCHES).map(mark));
}

/**
 * Restarts a workload. Rejects with a Problem (UNAVAILABLE) that explains how to continue. `timeoutMs` applies to a
 * rollout, or to each deleted pod. Workloads are restarted one at a time, and a failure ends the uninstall.
 */
async function restartAgents(kubectl: Kubectl, restart: Restart, timeoutMs: number): Promise<void> {
  const { namespace, workload, way } = restart;
  try {
    await (way === 'rollout' ? rollOut : deleteOneByOne)(kubectl, restart, timeoutMs);
  } catch (error) {
    const fix =
      'Flyball stays installed for the remaining sidecars. Fix the workload or scale it to 0, and run this command again';
    const message = `${workload} in ${namespace} did not become ready without a sidecar (${toProblem(error).message}). ${fix}`;
    throw new Problem('UNAVAILABLE', message, error);
  }
}

async function rollOut(kubectl: Kubectl, { namespace, workload }: Restart, timeoutMs: number): Promise<void> {
  await kubectl.run('rollout', 'restart', workload, '-n', namespace);
  await kubectl.run('rollout', 'status', workload, '-n', namespace, `--timeout=${timeoutMs}ms`);
}

async function deleteOneByOne(kubectl: Kubectl, restart: Restart, timeoutMs: number): Promise<void> {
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
