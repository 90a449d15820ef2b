// Installs the controller of agent-sandbox (https://github.com/kubernetes-sigs/agent-sandbox) with its own manifests.
// `make e2e` builds it beforehand, because that takes several minutes.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { APP_START } from '../scripts/image/app-layer.ts';
import { writeImage } from '../scripts/image/oci-image.ts';
import type { Cluster } from './cluster/cluster.ts';

const MODULE = 'sigs.k8s.io/agent-sandbox';
const BUILT = join(import.meta.dirname, '../.cache/agent-sandbox');
const CONTROLLER = 'agent-sandbox-controller';
const IMAGE = `example.com/${CONTROLLER}:1`;

/** Resolves when the controller runs, with its extensions and these additional flags. */
export async function installAgentSandbox(cluster: Cluster, flags: readonly string[]): Promise<void> {
  await loadController(cluster);
  const manifests = (await cluster.run('kubectl', ['kustomize', join(BUILT, 'k8s')]))
    .replace(`ko://${MODULE}/cmd/${CONTROLLER}`, IMAGE)
    .replace(/^ *- --extensions\n/m, (line) =>
      ['--extensions', ...flags].map((flag) => line.replace('--extensions', flag)).join(''),
    );
  await cluster.run('kubectl', ['apply', '--server-side', '-f', '-'], manifests);
  await cluster.run('kubectl', [
    'rollout',
    'status',
    `deployment/${CONTROLLER}`,
    '-n',
    'agent-sandbox-system',
    '--timeout=2m',
  ]);
}

async function loadController(cluster: Cluster): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-agent-sandbox-'));
  try {
    const [layer, archive] = [join(BUILT, 'bin'), join(folder, 'image.tar')];
    await writeImage(
      { name: IMAGE, layers: [layer], user: APP_START.user, command: [`/${CONTROLLER}`] },
      archive,
    );
    await cluster.load(archive);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
