// A cluster in Docker or Podman: https://kind.sigs.k8s.io

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { toShellWord } from '../../cli/command/shell-word.ts';
import { requireContainerEngine } from '../../scripts/image/container-engine.ts';
import type { Cluster } from './cluster.ts';
import { findClientPath, toShortPath } from './kind/clients.ts';
import { toKindConfig } from './kind/config.ts';
import { runProgram } from './program.ts';

const KUBECONFIGS = join(import.meta.dirname, '../../.cache/kind');

/**
 * Starts a cluster, replacing one that this checkout left under this name. `KUBE` in `given` selects the version.
 * Each cluster has its own kubeconfig, so tests can neither change nor use the user's current context. After a failure,
 * only the node image and the network remain, which all kind clusters share.
 */
export async function createKindCluster(name: string, given: NodeJS.ProcessEnv): Promise<Cluster> {
  const config = toKindConfig(given);
  const kubeconfig = join(KUBECONFIGS, `${name}.kubeconfig`);
  const isolated = withKubeconfig(given, kubeconfig);
  const engine = await requireContainerEngine('kind', isolated);
  const env = { ...isolated, KIND_EXPERIMENTAL_PROVIDER: engine, PATH: await findClientPath(isolated) };
  const node = `${name}-control-plane`;

  const run = (program: string, args: readonly string[], input?: string): Promise<string> =>
    runProgram(program, args, { env, input });
  const kind = async (args: readonly string[], input?: string): Promise<void> => {
    await run('kind', [...args, '--name', name], input);
  };
  const stop = async (): Promise<void> => {
    await kind(['delete', 'cluster']);
    rmSync(kubeconfig, { force: true });
    if (engine !== 'podman') return;
    // kind creates a node's volume before its container, and deletes it only if that container exists.
    const volumes = await run(engine, ['volume', 'ls', '--quiet', '--filter', `label=${node}`]);
    for (const volume of volumes.match(/\S+/g) ?? []) await run(engine, ['volume', 'rm', volume]);
  };

  if ((await run('kind', ['get', 'clusters'])).split('\n').includes(name) && !existsSync(kubeconfig))
    throw new Error(
      `kind already has a cluster "${name}", which this checkout did not create\nhint: kind delete cluster --name ${name}`,
    );
  mkdirSync(dirname(kubeconfig), { recursive: true });
  await stop();
  try {
    await kind(['create', 'cluster', '--config', '-'], config);
    await waitForDns(run);
  } catch (error) {
    // A failed cleanup must not hide the cause.
    await stop().catch(() => undefined);
    throw error;
  }

  const command = `KUBECONFIG=${toShellWord(kubeconfig)} PATH=${toShellWord(toShortPath(env.PATH))}:"$PATH"`;
  return {
    run,
    onNode: (script) => run(engine, ['exec', node, 'sh', '-c', script]),
    load: (archive) => kind(['load', 'image-archive', archive]),
    // kind's network plugin always enforces NetworkPolicies.
    enforceNetworkPolicies: () => undefined,
    ignoreNetworkPolicies: () => Promise.reject(new Error('kind cannot ignore NetworkPolicies')),
    command,
    end: `${command} KIND_EXPERIMENTAL_PROVIDER=${engine} kind delete cluster --name ${name}`,
    stop,
  };
}

/** kind's own `--wait` ignores DNS, and succeeds even if it times out. */
async function waitForDns(run: Cluster['run']): Promise<void> {
  const namespace = '--namespace=kube-system';
  await run('kubectl', ['rollout', 'status', 'deployment/coredns', namespace, '--timeout=3m']).catch(
    async (error: Error) => {
      // The cluster is about to be deleted, so the user cannot inspect it.
      const pods = await run('kubectl', ['get', 'pods', namespace]).catch(() => '');
      const hint = 'hint: see https://kind.sigs.k8s.io/docs/user/known-issues/';
      throw new Error(`the cluster did not become ready: ${error.message}\n${pods}${hint}`);
    },
  );
}

/** Also removes the variables with which helm would override the kubeconfig, such as `HELM_KUBEAPISERVER`. */
function withKubeconfig(env: NodeJS.ProcessEnv, kubeconfig: string): NodeJS.ProcessEnv {
  const kept = Object.entries(env).filter(([variable]) => !/^HELM_(?:KUBE|NAMESPACE$)/.test(variable));
  return { ...Object.fromEntries(kept), KUBECONFIG: kubeconfig };
}
