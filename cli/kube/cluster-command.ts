// Makes the commands of `kubectl flyball`.

import { adminClient } from '../../admin/client.ts';
import type { SettingsTable } from '../../runtime/settings.ts';
import type { Command } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import type { AdminCommand } from '../command/target.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

/** Wraps a command: a thrown Problem is printed, and sets the exit code. */
export function clusterCommand<Table extends SettingsTable>(command: Command<Table>): Command<Table> {
  return reportingProblems('kubectl flyball', command);
}

/** The command that `flyball` has too, with the cluster as its target. */
export function inCluster({ definition }: AdminCommand<SettingsTable, SettingsTable>) {
  const { table, lastFlags = {} } = definition.kubectl;
  const first = Object.fromEntries(Object.entries(table).filter(([name]) => !(name in lastFlags)));
  return clusterCommand({
    ...definition,
    ...definition.kubectl,
    table: { ...first, ...KUBECTL_SETTINGS, ...table },
    run: (invocation) => {
      const kubectl = new Kubectl(invocation.settings);
      return definition.run(invocation, {
        kind: 'cluster',
        program: 'kubectl flyball',
        user: () => kubectl.currentUser(),
        namespace: () => kubectl.currentNamespace(),
        withAdmin: (_, use) => withReadyOperator(kubectl, (health) => use(adminClient(health))),
      });
    },
  });
}
