// `kubectl flyball explain POD [ID]`: shows the usage of a pod's limits, or the reason for one of its decisions.

import { CALL_PORT } from '../../lib/agent-env/ports.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { GATEWAY } from '../../operator/inject/gateway-caller.ts';
import { EXIT } from '../command/command.ts';
import { gatewayPods } from '../doctor/components.ts';
import type { PodResource } from '../doctor/resources.ts';
import { EXPLAIN_JSON, printDecision, toHistoryHint } from '../explain/explain.ts';
import { findDecision } from '../machine/decisions.ts';
import { machineAt } from '../machine/machine.ts';
import { showTop, watchMachine } from '../top/top.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { PortForward } from './port-forward.ts';

export const clusterExplain = clusterCommand({
  name: 'explain',
  summary: "show a pod's limits, or why a call was allowed, held or denied",
  group: 'observe',
  usage: ['explain POD [-n NAMESPACE] [--json]', 'explain POD ID [-n NAMESPACE] [--json]'],
  description:
    "Queries the sidecar of a pod. Without an ID, it shows the pod's agents and the usage of its limits. ID is the\n" +
    'flyball-decision header of a response. The sidecar stores its last 10,000 decisions, each with the deciding policy, limit,\n' +
    'revision, key and amounts. POD may be deployment/NAME, in which case kubectl picks one of its pods.\n' +
    `For deployment/${GATEWAY}, all replicas are queried.`,
  examples: [
    ['kubectl flyball explain deployment/code-review -n agents', 'the limits that apply to the pod'],
    ['kubectl flyball explain code-review-7d9f8 01JD8ZK3Q6V7N2M5R8T0W4X1Y3 -n agents', 'one decision'],
  ],
  table: { namespace: NAMESPACE_SETTING, json: EXPLAIN_JSON, ...KUBECTL_SETTINGS },
  positionals: {
    required: 'POD',
    max: 2,
    hint: () => 'For example: explain deployment/code-review -n agents',
  },
  run: async ({ settings, words: [name = '', id], terminal }) => {
    const { json, namespace } = settings;
    const kubectl = new Kubectl(settings);
    const forwards: PortForward[] = [];
    try {
      for (const pod of await podsOf(kubectl, name, namespace))
        forwards.push(await PortForward.open(kubectl, { namespace, name: pod, ports: [CALL_PORT] }));
      const sidecar = machineAt(...forwards.map((forward) => forward.addressOf(CALL_PORT)));
      if (id === undefined) {
        const watch = watchMachine(() => sidecar, json, terminal.env);
        if (await showTop(watch, { once: true, json }, terminal)) return EXIT.ok;
        throw new Problem('UNAVAILABLE', `no sidecar responded in ${name}`);
      }
      const entry = await findDecision(sidecar, id);
      if (entry === undefined)
        throw new Problem(
          'NOT_FOUND',
          `decision ${id} not found in ${name}: it may be too old, or belong to another pod. ${toHistoryHint(`kubectl flyball usage${namespace ? ` -n ${namespace}` : ''}`)}`,
        );
      printDecision(entry, json, terminal);
      return EXIT.ok;
    } finally {
      for (const forward of forwards) forward.close();
    }
  },
});

/** Expands a gateway to its ready replicas, because a caller cannot know which of them served it. */
async function podsOf(
  kubectl: Kubectl,
  name: string,
  namespace: string | undefined,
): Promise<readonly string[]> {
  if (!name.endsWith(`/${GATEWAY}`)) return [name];
  const pods = await kubectl.listIn<PodResource>(namespace ?? (await kubectl.currentNamespace()), 'pods');
  const ready = gatewayPods({ pods }).filter(({ status }) => status?.ready);
  return ready.length === 0 ? [name] : ready.map(({ pod }) => pod.metadata.name);
}
