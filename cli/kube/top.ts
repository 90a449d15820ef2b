// `kubectl flyball top`: shows the usage of the cluster's shared limits, or of the limits of one namespace.

import { Problem } from '../../lib/runtime/problem.ts';
import { EXIT, type Invocation } from '../command/command.ts';
import { namespaceFlags } from '../command/namespace-flags.ts';
import { OPERATOR_PORTS } from '../doctor/components.ts';
import { pollControlPlane, SHOWN_SETTINGS, showTop, type TopWatch } from '../top/top.ts';
import { clusterCommand } from './cluster-command.ts';
import { findInstallation } from './installation.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { NamespaceSidecars } from './namespace-sidecars.ts';
import { namespacePage } from './namespace-view.ts';
import { PortForward } from './port-forward.ts';

const TABLE = {
  ...namespaceFlags('Only this namespace, as its sidecars see it.', 'The whole cluster; the default.'),
  ...SHOWN_SETTINGS,
  ...KUBECTL_SETTINGS,
} as const;

export const clusterTop = clusterCommand({
  name: 'top',
  summary: 'live use: shared limits, and the share of each sidecar',
  group: 'observe',
  usage: ['top [-n NAMESPACE | -A] [--once] [--json]'],
  description:
    'Shows the limits that the pods of the cluster share, the most used first: their usage, the share of each sidecar, and\n' +
    'the disconnected sidecars. It refreshes every second until Ctrl-C. It queries every operator through ports that kubectl forwards.\n' +
    'With -n it shows the agents and limits of one namespace. It asks up to 20 sidecars there, and needs no right elsewhere.',
  examples: [
    ['kubectl flyball top', 'the current cluster'],
    ['kubectl flyball top -n agents', 'with the role edit in that namespace'],
    ['kubectl flyball top --once --json | jq .limits', 'for a script'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: () => 'For one pod: explain POD' },
  run: async ({ settings, terminal }) => {
    if (settings.namespace !== undefined) return showNamespace(settings.namespace, { settings, terminal });
    const operators = new Operators(new Kubectl(settings));
    try {
      const poll: TopWatch = async (style) =>
        pollControlPlane(await operators.addresses(), settings.json, style);
      if (await showTop(poll, settings, terminal)) return EXIT.ok;
      throw new Problem('UNAVAILABLE', 'no operator answers: kubectl flyball doctor says why');
    } finally {
      operators.close();
    }
  },
});

async function showNamespace(
  namespace: string,
  { settings, terminal }: Pick<Invocation<typeof TABLE>, 'settings' | 'terminal'>,
): Promise<number> {
  const sidecars = new NamespaceSidecars(new Kubectl(settings), namespace);
  const poll: TopWatch = async (style) => {
    const view = await sidecars.poll();
    if (view === undefined) return { kind: 'unavailable' };
    return { kind: 'seen', lines: settings.json ? [JSON.stringify(view)] : namespacePage(view, style) };
  };
  try {
    if (await showTop(poll, settings, terminal)) return EXIT.ok;
    throw new Problem('UNAVAILABLE', `no sidecar in ${namespace} answers: kubectl get pods -n ${namespace}`);
  } finally {
    sidecars.close();
  }
}

/** Forwards the health ports of all operators to this machine. */
class Operators {
  readonly #kubectl: Kubectl;
  /** The port forwards, by pod name. */
  #forwards = new Map<string, PortForward>();
  #expected = 0;

  constructor(kubectl: Kubectl) {
    this.#kubectl = kubectl;
  }

  /** The addresses that can be reached now. If an operator is missing, searches for new pods first. */
  async addresses(): Promise<readonly URL[]> {
    this.#forwards = new Map([...this.#forwards].filter(([, { isOpen }]) => isOpen));
    if (this.#forwards.size === 0 || this.#forwards.size < this.#expected)
      await this.#findOthers().catch((error: unknown) => {
        // After the first search, errors are ignored and the next poll retries.
        if (this.#expected === 0) throw error;
      });
    return [...this.#forwards.values()].map((forward) => forward.addressOf(OPERATOR_PORTS.health));
  }

  close(): void {
    for (const forward of this.#forwards.values()) forward.close();
  }

  async #findOthers(): Promise<void> {
    const { operator, pods } = await findInstallation(this.#kubectl);
    this.#expected = operator.spec.replicas ?? 1;
    const others = pods.filter(({ metadata }) => !this.#forwards.has(metadata.name));
    const open = async ({ metadata: { namespace, name } }: (typeof pods)[number]): Promise<void> => {
      const forwarding = { namespace, name, ports: [OPERATOR_PORTS.health] };
      this.#forwards.set(name, await PortForward.open(this.#kubectl, forwarding));
    };
    // Ignore failures: the other operators report an unreachable operator as unavailable.
    await Promise.allSettled(others.map(open));
  }
}
