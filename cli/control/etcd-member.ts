// `flyball etcd-member`: the init container of a multi-member etcd cluster.

import { writeFile } from 'node:fs/promises';
import { Problem } from '../../lib/runtime/problem.ts';
import { readMemberFlags, toConfigFile } from '../../operator/etcd-member/member-flags.ts';
import { createOperatorLog } from '../../operator/operator-log.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { untilStopped } from '../command/stop-signal.ts';

/** The `etcd-member` command, which runs in a pod that the chart creates. */
export const etcdMember: Command<Record<never, never>> = reportingProblems({
  name: 'etcd-member',
  summary: "prepare a member of the chart's etcd for startup (run by the Helm chart)",
  group: 'internal',
  usage: ['etcd-member FILE -- FLAGS'],
  description:
    'Writes the etcd flags to FILE, for `etcd --config-file`. A member that has lost its data is first replaced in its\n' +
    'cluster, and then copies the data from the other members. See docs/kubernetes/backup.md#replace-one-etcd-member.',
  examples: [['helm install flyball helm/flyball --set etcd.replicas=3', 'runs this command']],
  table: {},
  positionals: { max: 1, hint: () => 'Put the flags of etcd after --' },
  takesCommandLine: true,
  run: async ({ words: [file], rest }) => {
    if (file === undefined) throw new Problem('INVALID', 'missing argument FILE');
    const flags = readMemberFlags(rest);
    // Loaded lazily, to save memory in other commands.
    const { prepareMember } = await import('../../operator/etcd-member/prepare-member.ts');
    // Exit explicitly on a stop signal, because PID 1 in a container ignores signals that have no handler.
    void untilStopped().then(() => process.exit(EXIT.failed));
    try {
      const state = await prepareMember(flags, createOperatorLog('operator'));
      await writeFile(file, toConfigFile(flags, state));
      return EXIT.ok;
    } catch (error) {
      if (error instanceof Problem || !(error instanceof Error)) throw error;
      throw new Problem('UNAVAILABLE', error.message, error);
    }
  },
});
