// A cluster of real Kubernetes components in isolated network namespaces. See CONTRIBUTING.md#clusters.

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster } from './cluster.ts';
import { toNetworkRules } from './network-rules.ts';
import { runProgram } from './program.ts';

/** Starts a testbed cluster. Requires root. */
export async function createTestbedCluster(
  folder: string,
  name: string,
  given = process.env,
): Promise<Cluster> {
  const env = { ...given, KUBE_NETNS: name };
  const run = (script: string, args: readonly string[], input?: string): Promise<string> =>
    runProgram(join(folder, script), args, { env, input });
  await run('up', []);
  await run('enter', ['kubectl', 'apply', '-f', '-'], await makeVolumes(run));

  const renewNetworkRules = async (): Promise<void> => {
    const kinds = 'networkpolicies,namespaces,pods';
    const printed = await run('enter', ['kubectl', 'get', kinds, '-A', '-o', 'json']);
    await run('enter', ['nft', '-f', '-'], toNetworkRules(printed));
  };
  let isStopping = false;
  let enforcing: Promise<void> | undefined;

  return {
    run: (program, args, input) => run('enter', [program, ...args], input),
    onNode: (command) => run('enter', ['--node', '1', 'sh', '-c', command]),
    load: async (archive) => {
      await run('load-image', [archive]);
    },
    enforceNetworkPolicies: async () => {
      await renewNetworkRules();
      enforcing = (async () => {
        for (; !isStopping; await pause(1_000)) await renewNetworkRules();
      })();
    },
    command: `KUBE_NETNS=${name} ${join(folder, 'enter')}`,
    end: `KUBE_NETNS=${name} ${join(folder, 'down')} --wipe`,
    stop: async () => {
      isStopping = true;
      try {
        await enforcing;
      } finally {
        await run('down', ['--wipe']);
      }
    },
  };
}

/** The testbed has no volume provisioner, so volumes are created in advance. */
async function makeVolumes(
  run: (script: string, args: readonly string[]) => Promise<string>,
): Promise<string> {
  const make =
    'cd "$(dirname "$KUBECONFIG")" && for i in 1 2 3 4 5 6 7 8; do mkdir -m 777 volume$i && echo "$PWD/volume$i"; done';
  const folders = (await run('enter', ['sh', '-c', make])).trim().split('\n');
  const items = folders.map((path, at) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `volume${at + 1}` },
    spec: { capacity: { storage: '8Gi' }, accessModes: ['ReadWriteOnce'], hostPath: { path } },
  }));
  return JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
}
