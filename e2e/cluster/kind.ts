// A cluster in Docker: https://kind.sigs.k8s.io

import type { Cluster } from './cluster.ts';
import { runProgram } from './program.ts';

/** `kubernetes`: such as v1.35.12; by default that of kind. */
export async function createKindCluster(name: string, kubernetes: string | undefined): Promise<Cluster> {
  const image = kubernetes === undefined ? [] : ['--image', `kindest/node:${kubernetes}`];
  await runProgram('kind', ['delete', 'cluster', '--name', name]);
  await runProgram('kind', ['create', 'cluster', '--name', name, '--wait', '2m', ...image]);
  const context = `kind-${name}`;
  // A shell has the current context, which kind has just set.
  const select = { kubectl: ['--context', context], helm: ['--kube-context', context], sh: [] };
  return {
    run: (program, args, input) => runProgram(program, [...select[program], ...args], { input }),
    onNode: (command) => runProgram('docker', ['exec', `${name}-control-plane`, 'sh', '-c', command]),
    load: async (archive) => {
      await runProgram('kind', ['load', 'image-archive', archive, '--name', name]);
    },
    // Its network plugin does so by itself.
    enforceNetworkPolicies: async () => undefined,
    // kind makes it the current context.
    command: '',
    end: `kind delete cluster --name ${name}`,
    stop: async () => {
      await runProgram('kind', ['delete', 'cluster', '--name', name]);
    },
  };
}
