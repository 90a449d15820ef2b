// The `kubectl flyball forget` command.

import { Problem } from '../../lib/runtime/problem.ts';
import { namespaceFlags } from '../command/namespace-flags.ts';
import { forget, forgetAt, INSTANCE_SETTING } from '../control/forget.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

export const clusterForget = clusterCommand({
  name: 'forget',
  summary: forget.summary,
  group: 'operate',
  exitCodes: { 1: 'the sidecar is connected or unknown, or the name is ambiguous' },
  usage: ['forget (NAMESPACE/POD | POD -n NAMESPACE) [--instance ID]'],
  description: `${forget.description} This command requires permission to port-forward to an operator.`,
  examples: [['kubectl flyball forget agents/code-review-7d9f8', 'after its node is permanently lost']],
  table: {
    ...namespaceFlags('The namespace of POD.', 'The default: NAMESPACE/POD may be in any namespace.'),
    instance: INSTANCE_SETTING,
    ...KUBECTL_SETTINGS,
  },
  run: async ({ settings, words, terminal }) => {
    const [word = ''] = words;
    const sidecar = settings.namespace === undefined ? word : `${settings.namespace}/${word}`;
    if (words.length > 1 || !/^[^/]+\/./.test(sidecar))
      throw new Problem(
        'INVALID',
        'specify one sidecar as NAMESPACE/POD, as shown by kubectl flyball doctor',
      );
    return withReadyOperator(new Kubectl(settings), (health) =>
      forgetAt(health, { sidecar, instance: settings.instance }, terminal),
    );
  },
});
