// The `kubectl flyball usage` command.

import { namespaceFlags } from '../command/namespace-flags.ts';
import { HISTORY_FLAGS, readHistoryFlags } from '../history/history-flags.ts';
import { adminHistory } from '../history/history-source.ts';
import { readNow, showHistory } from '../history/show-history.ts';
import { withClusterAdmin } from './cluster-admin.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';

export const clusterUsage = clusterCommand({
  name: 'usage',
  summary: 'show usage and spending',
  group: 'observe',
  usage: [
    'usage [--since TIME] [--by NAME,...] [--user NAME] [--json | --csv | --focus] [-n NAMESPACE | -A]',
  ],
  description:
    'Shows the usage of the agents in a namespace, in days of the local time zone (TZ). Requires the view role in that namespace.',
  examples: [
    ['kubectl flyball usage --since 7d --by agent,model,user -n team-a', 'today and the previous six days'],
    ['kubectl flyball usage --user ann --period yesterday --by reason,limit', 'why this user was denied'],
    ['kubectl flyball usage --period last-month --by namespace -A', 'the cost of each namespace'],
  ],
  table: {
    ...HISTORY_FLAGS,
    ...namespaceFlags(
      "Defaults to the current context's namespace.",
      'All namespaces that you can access. Rows are grouped by namespace and agent, unless --by is set.',
    ),
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: () => 'To select a namespace, use -n NAME' },
  run: async ({ settings, terminal }) => {
    const { allNamespaces, by, focus } = settings;
    const flags =
      allNamespaces && !focus ? { ...settings, by: by ?? (['namespace', 'agent'] as const) } : settings;
    // Validate the flags before the cluster is contacted.
    const request = readHistoryFlags(flags, readNow());
    const kubectl = new Kubectl(settings);
    const namespace = allNamespaces ? undefined : (settings.namespace ?? (await kubectl.currentNamespace()));
    const name =
      namespace === undefined ? 'in any namespace' : `in the namespace ${namespace} (-A shows all)`;
    const where = namespace === undefined ? undefined : { namespace: [namespace] };
    return withClusterAdmin(kubectl, namespace, (admin) =>
      showHistory(adminHistory(name, admin), request, terminal, where),
    );
  },
});
