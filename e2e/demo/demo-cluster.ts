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

const TESTBED_NOTE = `Using the testbed, which runs Kubernetes in Linux namespaces. It needs Go, and micromamba, mamba or conda.
The first run takes several minutes, and installs:
  - into ~/.cache/flyball: etcd, built with Go; Kubernetes, CoreDNS and helm from conda-forge; and Debian's containerd, unpacked
  - with apt-get, those of these packages that are missing: openssl, iproute2, curl, nftables, jq, procps`;

export type DemoCluster = Cluster & { readonly name: string; readonly tool: 'kind' | 'testbed' };

/** Creates the cluster, replacing one of the same name, and says which tool it uses. A failure leaves no cluster. */
export async function createDemoCluster(name: string, signal: AbortSignal): Promise<DemoCluster> {
  const canRunTestbed = process.platform === 'linux' && process.getuid?.() === 0 && isInstalled('apt-get');
  try {
    const engine = await requireContainerEngine('kind', process.env);
    console.log(`Using kind on ${engine}. The first run downloads its node image.`);
    return { ...(await startKind(name)), name, tool: 'kind' };
  } catch (error) {
    if (!canRunTestbed || signal.aborted) throw error;
    console.log(`Skipping kind: ${error instanceof Error ? error.message : error}\n`);
  }
  console.log(TESTBED_NOTE);
  return { ...(await startTestbed(name)), name, tool: 'testbed' };
}

async function startKind(name: string): Promise<Cluster> {
  if (!isInstalled('kind') && isInstalled('go'))
    await make('building kind with Go, into ~/.cache/flyball', 'testbed', 'FLYBALL_KIND=1');
  return withProgress('waiting for kind to create the cluster', createKindCluster(name, process.env));
}

async function startTestbed(name: string): Promise<Cluster> {
  await make('building etcd with Go', 'etcd');
  await make('installing Kubernetes from conda-forge', 'kube-programs');
  await make('installing containerd and the missing Debian packages', 'testbed', 'FLYBALL_KIND=');
  try {
    return await withProgress('waiting for Kubernetes to start', createTestbedCluster(name, process.env));
  } catch (error) {
    await deleteTestbedCluster(name, process.env);
    throw error;
  }
}

function make(activity: string, ...words: readonly string[]): Promise<string> {
  return withProgress(activity, runProgram('make', ['-C', ROOT, ...words]));
}
