// `kubectl flyball forget`.

import { Problem } from '../../runtime/problem.ts';
import { forget, forgetAt, INSTANCE_SETTING } from '../control/forget.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

export const clusterForget = clusterCommand({
  name: 'forget',
  summary: forget.summary,
  group: 'operate',
  exitCodes: { 1: 'the sidecar is connected or unknown, or several have this name' },
  usage: ['forget NAMESPACE/POD [--instance ID]'],
  description: `${forget.description} It needs the right to forward ports to an operator.`,
  examples: [['kubectl flyball forget agents/code-review-7d9f8', 'its node is off for good']],
  table: { instance: INSTANCE_SETTING, ...KUBECTL_SETTINGS },
  run: async ({ settings, words, terminal }) => {
    const [sidecar = ''] = words;
    if (words.length > 1 || !/^[^/]+\/./.test(sidecar))
      throw new Problem('INVALID', 'name one sidecar as NAMESPACE/POD, as kubectl flyball doctor shows it');
    return withReadyOperator(new Kubectl(settings), (health) =>
      forgetAt(health, { sidecar, instance: settings.instance }, terminal),
    );
  },
});
