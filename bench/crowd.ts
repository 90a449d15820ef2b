// How much memory does a single operator use with many sidecars?

import { setTimeout as pause } from 'node:timers/promises';
import { Installation } from '../e2e/installation.ts';
import { createPolicies, readMemory } from './cluster-load.ts';
import { printRatio, printTable } from './report.ts';

const POLICIES = 1_000;
const SIDECARS = 2_000;
const SETTLE_MS = 15_000;

const flyball = await Installation.create('flyball-crowd', { 'example.com/crowd:1': 'bench/crowd-pod.ts' });

/** Starts the pod that simulates all sidecars. Resolves once they are connected. */
async function gather(): Promise<void> {
  await flyball.kubectl('create', 'serviceaccount', 'crowd', '-n', 'agents');
  const admin = ['--clusterrole=cluster-admin', '--serviceaccount=agents:crowd'];
  await flyball.kubectl('create', 'clusterrolebinding', 'crowd', ...admin);
  const account = JSON.stringify({ spec: { serviceAccountName: 'crowd' } });
  const run = ['run', 'crowd', '-n', 'agents', '--image=example.com/crowd:1', '--restart=Never'];
  const options = ['--labels=flyball.dev/inject=disabled', `--overrides=${account}`];
  await flyball.kubectl(...run, ...options, '--', `${SIDECARS}`, 'agents');
  await flyball.kubectl('wait', '--for=condition=Ready', 'pod/crowd', '-n', 'agents', '--timeout=60s');
  // Poll until the sidecars are connected or the pod has failed.
  for (;;) {
    const said = await flyball.kubectl('logs', 'crowd', '-n', 'agents');
    if (said.includes('are connected')) return;
    if (said !== '') throw new Error(said);
    await pause(500);
  }
}

try {
  await flyball.install('replicas=1');
  await flyball.startAgents();
  await createPolicies(flyball, POLICIES);
  await pause(SETTLE_MS);
  const [before = 0] = await readMemory(flyball, 'flyball', 'operator');
  await gather();
  await pause(SETTLE_MS);
  const [after = 0] = await readMemory(flyball, 'flyball', 'operator');
  printTable(
    ['what', 'measured'],
    [
      [`one operator with ${POLICIES} policies`, `${before.toFixed(0)} MiB`],
      [`and with ${SIDECARS} sidecars`, `${after.toFixed(0)} MiB`],
    ],
  );
  printRatio('crowded_operator_memory_vs_256_mib', after / 256);
} finally {
  await flyball.cluster.stop();
}
