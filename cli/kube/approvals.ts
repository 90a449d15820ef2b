// `kubectl flyball approvals`, `approve` and `deny`.

import {
  AMOUNT_FLAG,
  answerApproval,
  HELP,
  LIST_FLAGS,
  listApprovals,
  readId,
  rejectWords,
} from '../approvals/approval-commands.ts';
import { controlApprovals } from '../approvals/machine-approvals.ts';
import type { Invocation } from '../command/command.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

async function answer(
  {
    settings,
    words,
    rest,
    terminal,
  }: Pick<Invocation<typeof KUBECTL_SETTINGS>, 'settings' | 'words' | 'rest' | 'terminal'>,
  isYes: boolean,
  amount?: string,
): Promise<number> {
  const id = readId([...words, ...rest]);
  const kubectl = new Kubectl(settings);
  const by = await kubectl.currentUser();
  return withReadyOperator(kubectl, (health) =>
    answerApproval(controlApprovals(health), { id, isYes, amount, by }, terminal),
  );
}

export const clusterApprovals = clusterCommand({
  ...HELP.approvals,
  usage: ['approvals [--history] [--json]'],
  examples: [['kubectl flyball approvals', 'of all namespaces']],
  table: { ...LIST_FLAGS, ...KUBECTL_SETTINGS },
  run: async ({ settings, words, terminal }) => {
    rejectWords(words);
    return withReadyOperator(new Kubectl(settings), (health) =>
      listApprovals(controlApprovals(health), settings, terminal),
    );
  },
});

export const clusterApprove = clusterCommand({
  ...HELP.approve,
  usage: ['approve ID [--amount N]'],
  examples: [['kubectl flyball approve 3f9a1c2e07', 'it needs the right to forward ports to an operator']],
  table: { ...AMOUNT_FLAG, ...KUBECTL_SETTINGS },
  run: (invocation) => answer(invocation, true, invocation.settings.amount),
});

export const clusterDeny = clusterCommand({
  ...HELP.deny,
  usage: ['deny ID'],
  examples: [['kubectl flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
  table: KUBECTL_SETTINGS,
  run: (invocation) => answer(invocation, false),
});
