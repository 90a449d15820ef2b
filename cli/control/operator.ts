// `flyball operator`: the control plane of a Kubernetes cluster.

import { hostname } from 'node:os';
import { createClock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { INJECTION_SETTINGS, toInjectionSettings } from '../../operator/inject/injection-settings.ts';
import { API_SETTINGS, toApiAddress } from '../../operator/kube/api/api-address.ts';
import { OPERATOR_SETTINGS } from '../../operator/kube/operator-settings.ts';
import { createOperatorLog } from '../../operator/operator-log.ts';
import { ETCD_SETTINGS, toEtcdAddress } from '../../operator/store/etcd-settings.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { parseClusterSettings } from '../../sidecar/settings/cluster-settings.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { restartAs } from '../command/node-flags.ts';
import { untilStopped } from '../command/stop-signal.ts';

const TABLE = { ...OPERATOR_SETTINGS, ...INJECTION_SETTINGS, ...API_SETTINGS, ...ETCD_SETTINGS } as const;

/** The `operator` command, which runs in a pod that the chart creates. */
export const operator: Command<typeof TABLE> = {
  name: 'operator',
  summary: 'run the control plane in Kubernetes (started by the Helm chart)',
  group: 'internal',
  usage: ['operator --etcd URL[,URL] --sidecar-image IMAGE --sidecar-control URL [settings]'],
  description:
    'Starts a control plane replica in a pod. It works like flyball control, but reads policies from Kubernetes resources. It\n' +
    'also injects sidecars into pods, authenticates them by service account, and reports in the status of each policy\n' +
    'whether it is enforced. The chart in helm/flyball provides all settings. With --kubeconfig, the operator runs\n' +
    'outside the cluster: docs/kubernetes/outside.md.',
  examples: [
    ['helm install flyball helm/flyball --namespace flyball --create-namespace --wait', 'runs this command'],
  ],
  table: TABLE,
  commonFlags: ['--etcd', '--sidecar-image', '--sidecar-control', '--namespace', '--kubeconfig'],
  positionals: { max: 0, hint: () => 'This command accepts only flags; see flyball operator --help' },
  run: async (invocation) => {
    const { terminal } = invocation;
    restartAs('replica', invocation);
    try {
      const running = await start(invocation);
      const stopped = untilStopped();
      terminal.err(`flyball operator: listening for sidecars on ${running.address}\n`);
      await stopped;
      await running.close();
      return EXIT.ok;
    } catch (error) {
      const message = error instanceof Error ? error.message : 'failed to start';
      terminal.err(`flyball operator: ${message}\n`, 'error');
      return error instanceof Problem && error.code === 'INVALID' ? EXIT.usage : EXIT.failed;
    }
  },
};

async function start({ settings, given }: Invocation<typeof TABLE>) {
  const address = toEtcdAddress(settings);
  if (address === undefined) throw new Problem('INVALID', 'missing etcd address: pass --etcd URL');
  // Fail early: a replica with invalid sidecar settings, such as prices, must not replace a running one.
  parseClusterSettings(settings.sidecarSettings ?? '');
  const injection = toInjectionSettings(settings, PROVIDERS);
  const api = toApiAddress(settings, given);
  // Loaded lazily, to save memory in other commands.
  const { startOperator } = await import('../../operator/kube/start-operator.ts');
  return startOperator({
    settings: { ...settings, ...api, name: settings.name ?? hostname() },
    injection,
    etcd: address,
    clock: createClock(),
    log: createOperatorLog('operator'),
  });
}
