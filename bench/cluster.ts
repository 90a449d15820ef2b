// What does Flyball cost on a cluster, in policy propagation time and memory?

import { setTimeout as pause } from 'node:timers/promises';
import { Installation } from '../e2e/installation.ts';
import { createPolicies, readMemory } from './cluster-load.ts';
import { median, percentile } from './percentile.ts';
import { printRatio, printTable } from './report.ts';

const SIDECARS = 30;
const CHANGES = 20;
const POLICIES = 1_000;

type Policy = {
  readonly metadata: { readonly generation: number };
  readonly status?: {
    readonly observedGeneration: number;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
};

const POLICY_PATH = '/apis/flyball.dev/v1alpha1/namespaces/agents/ratelimitpolicies/code-review';

/** Milliseconds from the end of `kubectl apply` until the status says that all sidecars enforce the change. */
async function timeChange(flyball: Installation, limit: number): Promise<number> {
  await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', `limit: ${limit}`));
  const startMs = performance.now();
  for (;;) {
    const policy = JSON.parse(await flyball.kubectl('get', '--raw', POLICY_PATH)) as Policy;
    const enforced = policy.status?.conditions?.find(({ type }) => type === 'Enforced');
    if (policy.status?.observedGeneration === policy.metadata.generation && enforced?.status === 'True')
      return performance.now() - startMs;
    await pause(20);
  }
}

const flyball = await Installation.create('flyball-bench');
try {
  await flyball.install();
  await pause(20_000);
  const idle = median(await readMemory(flyball, 'flyball', 'operator'));
  await flyball.startAgents();
  // The agents' calls would saturate the machine and distort the measurement.
  await flyball.kubectl('set', 'env', 'deployment/code-review', '-n', 'agents', 'AGENT_CALLS_PER_S=0.2');
  await flyball.kubectl('scale', 'deployment/code-review', '-n', 'agents', `--replicas=${SIDECARS}`);
  await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=5m');
  await timeChange(flyball, 601);
  const changes: number[] = [];
  for (let i = 0; i < CHANGES; i++) changes.push(await timeChange(flyball, 610 + i));
  const sidecar = median(await readMemory(flyball, 'agents', 'flyball'));
  await createPolicies(flyball, POLICIES);
  await pause(20_000);
  const full = Math.max(...(await readMemory(flyball, 'flyball', 'operator')));
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;
  printTable(
    ['what', 'measured'],
    [
      [`change of a policy enforced by ${SIDECARS} sidecars, p50`, seconds(median(changes))],
      [`the same, p99 of ${CHANGES}`, seconds(percentile(changes, 99))],
      ['operator at rest', `${idle.toFixed(0)} MiB`],
      [`operator with ${POLICIES} policies and ${SIDECARS} sidecars`, `${full.toFixed(0)} MiB`],
      ['sidecar in a pod, p50', `${sidecar.toFixed(0)} MiB`],
    ],
  );
  printRatio('enforced_p99_vs_2_s', percentile(changes, 99) / 2_000);
  printRatio('operator_memory_vs_128_mib', idle / 128);
  printRatio('pod_sidecar_memory_vs_64_mib', sidecar / 64);
} finally {
  await flyball.cluster.stop();
}
