// A cluster of real Kubernetes components in isolated network namespaces. See CONTRIBUTING.md#clusters.

import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeImage } from '../../scripts/image/oci-image.ts';
import type { Cluster } from './cluster.ts';
import { NetworkEnforcer } from './network-enforcer.ts';
import { runProgram } from './program.ts';

const SCRIPTS = join(import.meta.dirname, 'testbed');
const CATATONIT = join(import.meta.dirname, '../../.cache/docker/usr/bin/catatonit');

/** Starts a testbed cluster. Requires root. */
export async function createTestbedCluster(name: string, given: NodeJS.ProcessEnv): Promise<Cluster> {
  const env = { ...given, KUBE_NETNS: name };
  const run = (script: string, args: readonly string[], input?: string): Promise<string> =>
    runProgram(join(SCRIPTS, script), args, { env, input });
  const load = async (archive: string): Promise<void> => {
    await run('load-image', [archive]);
  };
  await run('up', []);
  await loadPauseImage(load);
  await run('enter', ['kubectl', 'apply', '-f', '-'], await makeVolumes(run));

  let enforcer: NetworkEnforcer | undefined;

  return {
    run: (program, args, input) => run('enter', [program, ...args], input),
    onNode: (command) => run('enter', ['--node', '1', 'sh', '-c', command]),
    load,
    enforceNetworkPolicies: () => {
      enforcer ??= new NetworkEnforcer(join(SCRIPTS, 'enter'), env);
    },
    ignoreNetworkPolicies: async () => {
      await enforcer?.stop();
      enforcer = undefined;
    },
    command: `KUBE_NETNS=${name} ${join(SCRIPTS, 'enter')}`,
    end: `KUBE_NETNS=${name} ${join(SCRIPTS, 'down')}`,
    stop: async () => {
      try {
        await enforcer?.stop();
      } finally {
        await deleteTestbedCluster(name, given);
      }
    },
  };
}

/** Deletes a testbed cluster with its logs, even one that failed to start. */
export async function deleteTestbedCluster(name: string, env: NodeJS.ProcessEnv): Promise<void> {
  await runProgram(join(SCRIPTS, 'down'), [], { env: { ...env, KUBE_NETNS: name } });
}

/** Builds the image of the container that holds a pod's namespaces. testbed/node-init refers to it by name. */
async function loadPauseImage(load: Cluster['load']): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-pause-'));
  const [layer, archive] = [join(folder, 'layer'), join(folder, 'image.tar')];
  try {
    cpSync(CATATONIT, join(layer, 'pause'), { dereference: true });
    await writeImage(
      { name: 'testbed.local/pause:1', layers: [layer], user: '65535:65535', command: ['/pause', '-P'] },
      archive,
    );
    await load(archive);
  } finally {
    rmSync(folder, { recursive: true });
  }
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
