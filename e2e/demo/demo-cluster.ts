// Creates the demo's cluster: with kind where a container engine can run it, and otherwise with the testbed.

import { join } from 'node:path';
import { requireContainerEngine } from '../../scripts/image/container-engine.ts';
import { isInstalled } from '../../scripts/image/host-programs.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { createKindCluster } from '../cluster/kind.ts';
import { runProgram } from '../cluster/program.ts';
import { createTestbedCluster, deleteTestbedCluster } from '../cluster/testbed.ts';
import { withProgress } from './progress.ts';

const ROOT = join(import.meta.dirname, '../..');

export type DemoCluster = Cluster & { readonly name: string; readonly tool: 'kind' | 'testbed' };

/** Creates the cluster, replacing one of the same name, and says which tool it uses. A failure leaves no cluster. */
export async function createDemoCluster(name: string, signal: AbortSignal): Promise<DemoCluster> {
  const canRunTestbed = process.platform === 'linux' && process.getuid?.() === 0 && isInstalled('apt-get');
  try {
    const engine = await requireContainerEngine('kind', process.env);
    console.log(`Using kind on ${engine}. The first run downloads its node image.`);
    return { ...(await withProgress(startKind(name))), name, tool: 'kind' };
  } catch (error) {
    if (!canRunTestbed || signal.aborted) throw error;
    console.log(`Skipping kind: ${error instanceof Error ? error.message : error}\n`);
  }
  console.log(
    'Using the testbed, which runs Kubernetes in Linux namespaces. The first run downloads its programs.',
  );
  return { ...(await withProgress(startTestbed(name))), name, tool: 'testbed' };
}

async function startKind(name: string): Promise<Cluster> {
  if (!isInstalled('kind') && isInstalled('go'))
    await runProgram('make', ['-C', ROOT, 'testbed', 'FLYBALL_KIND=1']);
  return createKindCluster(name, process.env);
}

async function startTestbed(name: string): Promise<Cluster> {
  await runProgram('make', ['-C', ROOT, 'etcd', 'testbed', 'FLYBALL_KIND=']);
  try {
    return await createTestbedCluster(name, process.env);
  } catch (error) {
    await deleteTestbedCluster(name, process.env);
    throw error;
  }
}
