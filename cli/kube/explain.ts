// `kubectl flyball explain POD [ID]`: shows the usage of a pod's limits, or the reason for one of its decisions.

import { CALL_PORT } from '../../lib/agent-env/ports.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { EXIT } from '../command/command.ts';
import { EXPLAIN_JSON, fetchDecision, printDecision } from '../explain/explain.ts';
import { showTop, watchSidecar } from '../top/top.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { withPortForward } from './port-forward.ts';

export const clusterExplain = clusterCommand({
  name: 'explain',
  summary: 'the limits of a pod, or why one of its calls was allowed, held or denied',
  group: 'observe',
  usage: ['explain POD [-n NAMESPACE] [--json]', 'explain POD ID [-n NAMESPACE] [--json]'],
  description:
    'Queries the sidecar of a pod. Without an ID it shows the agents of the pod and the usage of its limits. ID is the\n' +
    'header flyball-decision of an answer: the sidecar remembers its last 10,000 decisions, and says which policy, limit and\n' +
    'revision decided, for which key, with which numbers. POD may be deployment/NAME: kubectl takes one of its pods.',
  examples: [
    ['kubectl flyball explain deployment/code-review -n agents', 'the limits that apply to it'],
    ['kubectl flyball explain code-review-7d9f8 01JD8ZK3Q6V7N2M5R8T0W4X1Y3 -n agents', 'one decision'],
  ],
  table: { namespace: NAMESPACE_SETTING, json: EXPLAIN_JSON, ...KUBECTL_SETTINGS },
  positionals: {
    required: 'POD',
    max: 2,
    hint: () => 'For example: explain deployment/code-review -n agents',
  },
  run: ({ settings, words: [name = '', id], terminal }) => {
    const { json } = settings;
    const forwarding = { namespace: settings.namespace, name, ports: [CALL_PORT] };
    return withPortForward(new Kubectl(settings), forwarding, async (forward) => {
      const sidecar = forward.addressOf(CALL_PORT);
      if (id === undefined) {
        if (await showTop(watchSidecar(sidecar, json), { once: true, json }, terminal)) return EXIT.ok;
        throw new Problem('UNAVAILABLE', `${name} has no sidecar that answers`);
      }
      const entry = await fetchDecision(sidecar, id);
      if (entry === undefined)
        throw new Problem(
          'NOT_FOUND',
          `${name} remembers no decision ${id}: was it another pod, or long ago?`,
        );
      printDecision(entry, json, terminal);
      return EXIT.ok;
    });
  },
});
