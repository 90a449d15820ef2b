// `kubectl flyball usage`.

import { Problem } from '../../runtime/problem.ts';
import { boolean, string } from '../../runtime/setting-parsers.ts';
import { HISTORY_FLAGS, readHistoryFlags } from '../history/history-flags.ts';
import { controlHistory } from '../history/history-source.ts';
import { readNow, showHistory } from '../history/show-history.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

export const clusterUsage = clusterCommand({
  name: 'usage',
  summary: 'who spent what',
  group: 'observe',
  usage: ['usage [--since TIME] [--by NAME,...] [--json | --csv | --focus] [-n NAMESPACE | -A]'],
  description:
    'Shows what the agents of a namespace have used, by the days of this machine (TZ). It needs the right to forward ports to an\n' +
    'operator.',
  examples: [
    ['kubectl flyball usage --since 7d --by agent,model,user -n team-a', 'today and the six days before'],
    ['kubectl flyball usage --period last-month --by namespace -A', 'what each namespace has cost'],
  ],
  table: {
    ...HISTORY_FLAGS,
    namespace: {
      flag: '--namespace',
      short: '-n',
      parser: string('NAME'),
      doc: 'By default that of the context.',
    },
    allNamespaces: {
      flag: '--all-namespaces',
      short: '-A',
      parser: boolean(),
      default: 'false',
      doc: 'All of them; then rows are by namespace and agent, unless --by says otherwise.',
    },
    ...KUBECTL_SETTINGS,
  },
  run: async ({ settings, words, terminal }) => {
    const { allNamespaces, by, focus } = settings;
    if (words.length > 0)
      throw new Problem('INVALID', `unexpected argument "${words[0]}". For a namespace: -n NAME`);
    if (allNamespaces && settings.namespace !== undefined)
      throw new Problem('INVALID', '-n does not go with -A: give one of them');
    const flags =
      allNamespaces && !focus ? { ...settings, by: by ?? (['namespace', 'agent'] as const) } : settings;
    // Validate the flags before the cluster is contacted.
    const request = readHistoryFlags(flags, readNow());
    const kubectl = new Kubectl(settings);
    const namespace = allNamespaces ? undefined : (settings.namespace ?? (await kubectl.currentNamespace()));
    const name =
      namespace === undefined ? 'in any namespace' : `in the namespace ${namespace} (-A shows all)`;
    const where = namespace === undefined ? undefined : { namespace: [namespace] };
    return withReadyOperator(kubectl, (health) =>
      showHistory({ ...controlHistory(health), name }, request, terminal, where),
    );
  },
});
