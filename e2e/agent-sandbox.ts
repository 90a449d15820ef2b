// Installs the controller of agent-sandbox (https://github.com/kubernetes-sigs/agent-sandbox) from its Go module, with
// the module's own manifests.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { APP_START } from '../scripts/image/app-layer.ts';
import { writeImage } from '../scripts/image/oci-image.ts';
import type { Cluster } from './cluster/cluster.ts';
import { runProgram } from './cluster/program.ts';

const MODULE = 'sigs.k8s.io/agent-sandbox';
const VERSION = 'v1.0.13';
const CONTROLLER = 'agent-sandbox-controller';
const IMAGE = `example.com/${CONTROLLER}:${VERSION}`;

/** Resolves when the controller runs, with its extensions and these additional flags. Requires Go. */
export async function installAgentSandbox(cluster: Cluster, flags: readonly string[]): Promise<void> {
  await loadController(cluster);
  const { Dir } = JSON.parse(await runProgram('go', ['mod', 'download', '-json', `${MODULE}@${VERSION}`]));
  const manifests = (await cluster.run('kubectl', ['kustomize', join(Dir, 'k8s')]))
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
    const [layer, archive] = [join(folder, 'layer'), join(folder, 'image.tar')];
    const env = { ...process.env, GOBIN: layer, CGO_ENABLED: '0' };
    await runProgram('go', ['install', '-trimpath', `${MODULE}/cmd/${CONTROLLER}@${VERSION}`], { env });
    await writeImage(
      { name: IMAGE, layers: [layer], user: APP_START.user, command: [`/${CONTROLLER}`] },
      archive,
    );
    await cluster.load(archive);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
