// `kubectl flyball top`: shows the usage of the cluster's shared limits, or of the limits of one namespace.

import { Problem } from '../../lib/runtime/problem.ts';
import { EXIT, type Invocation } from '../command/command.ts';
import { namespaceFlags } from '../command/namespace-flags.ts';
import { OPERATOR_PORTS } from '../doctor/components.ts';
import { pollControlPlane, SHOWN_SETTINGS, showTop, type TopWatch } from '../top/top.ts';
import { clusterCommand } from './cluster-command.ts';
import { findInstallation } from './installation.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { describeMissingRights } from './missing-rights.ts';
import { NamespaceSidecars } from './namespace-sidecars.ts';
import { namespacePage } from './namespace-view.ts';
import { PortForward } from './port-forward.ts';

const TABLE = {
  ...namespaceFlags(
    'Only this namespace, as reported by its sidecars.',
    "The whole cluster. This is the default; without permission for it, the current context's namespace is shown.",
  ),
  ...SHOWN_SETTINGS,
  ...KUBECTL_SETTINGS,
} as const;

export const clusterTop = clusterCommand({
  name: 'top',
  summary: "show live usage of shared limits, and each sidecar's share",
  group: 'observe',
  usage: ['top [-n NAMESPACE | -A] [--once] [--json]'],
  description:
    'Shows the shared limits of the cluster, highest usage first, with the share of each sidecar, and lists disconnected\n' +
    'sidecars. It refreshes every second until you press Ctrl-C. It queries every operator through kubectl port-forward.\n' +
    'With -n, it shows the agents and limits of one namespace, from up to 20 sidecars, and needs permissions only in that namespace.',
  examples: [
    ['kubectl flyball top', 'the current cluster'],
    ['kubectl flyball top -n agents', 'with the edit role in that namespace'],
    ['kubectl flyball top --once --json | jq .limits', 'for a script'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To inspect one pod, use explain POD' },
  run: async ({ settings, terminal }) => {
    if (settings.namespace !== undefined) return showNamespace(settings.namespace, { settings, terminal });
    const kubectl = new Kubectl(settings);
    const operators = new Operators(kubectl);
    try {
      const missing = await operators.findMissingRights();
      if (missing !== undefined) {
        const problem = `showing the whole cluster requires permission to ${missing}`;
        if (settings.allNamespaces)
          throw new Problem('FORBIDDEN', `${problem}: select your namespace with -n NAMESPACE`);
        const namespace = await kubectl.currentNamespace();
        terminal.err(`showing only namespace ${namespace}, because ${problem}\n`);
        return await showNamespace(namespace, { settings, terminal });
      }
      const poll: TopWatch = async (style) =>
        pollControlPlane(await operators.addresses(), settings.json, style);
      if (await showTop(poll, settings, terminal)) return EXIT.ok;
      throw new Problem('UNAVAILABLE', 'no operator responded: run kubectl flyball doctor to find the cause');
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
    if (view === undefined) return undefined;
    return settings.json ? [JSON.stringify(view)] : namespacePage(view, style);
  };
  try {
    if (await showTop(poll, settings, terminal)) return EXIT.ok;
    throw new Problem(
      'UNAVAILABLE',
      `no sidecar in ${namespace} responded: check kubectl get pods -n ${namespace}`,
    );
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

  /** Connects to the operators. Returns the permissions that the user lacks for that, if any. */
  async findMissingRights(): Promise<string | undefined> {
    const errors = await this.#findOthers().catch((error: unknown) => {
      if (describeMissingRights(error) === undefined) throw error;
      return [error];
    });
    return this.#forwards.size > 0 ? undefined : errors.map(describeMissingRights).find(Boolean);
  }

  /** The addresses that can be reached now. If an operator is missing, searches for new pods first. */
  async addresses(): Promise<readonly URL[]> {
    this.#forwards = new Map([...this.#forwards].filter(([, { isOpen }]) => isOpen));
    // If the search fails, the next poll retries it.
    if (this.#forwards.size === 0 || this.#forwards.size < this.#expected)
      await this.#findOthers().catch(() => undefined);
    return [...this.#forwards.values()].map((forward) => forward.addressOf(OPERATOR_PORTS.health));
  }

  close(): void {
    for (const forward of this.#forwards.values()) forward.close();
  }

  /** Resolves to the errors of the port forwards that failed. */
  async #findOthers(): Promise<unknown[]> {
    const { operator, pods } = await findInstallation(this.#kubectl);
    this.#expected = operator.spec.replicas ?? 1;
    const others = pods.filter(({ metadata }) => !this.#forwards.has(metadata.name));
    const open = async ({ metadata: { namespace, name } }: (typeof pods)[number]): Promise<void> => {
      const forwarding = { namespace, name, ports: [OPERATOR_PORTS.health] };
      this.#forwards.set(name, await PortForward.open(this.#kubectl, forwarding));
    };
    // One failure is not an error: the other operators report an unreachable operator as unavailable.
    const results = await Promise.allSettled(others.map(open));
    return results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
  }
}
