// `flyball approvals`, `approve` and `deny`.

import { url } from '../../runtime/setting-parsers.ts';
import type { Invocation } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { systemUser } from '../command/system-user.ts';
import {
  AMOUNT_FLAG,
  answerApproval,
  HELP,
  LIST_FLAGS,
  listApprovals,
  readId,
  rejectWords,
} from './approval-commands.ts';
import { type ApprovalSource, controlApprovals, machineApprovals } from './machine-approvals.ts';

const PLACE = {
  control: {
    flag: '--control',
    parser: url('http://127.0.0.1:15592'),
    doc: 'The health address of any control replica: for its sidecars, instead of this machine.',
  },
} as const;

const CODE =
  '\nA flyball run or serve needs the code that its terminal showed at its start. It is read from standard input.';

type ApprovalInvocation = Pick<Invocation<typeof PLACE>, 'settings' | 'terminal' | 'words' | 'rest'>;

function sourceOf({ settings: { control }, terminal }: ApprovalInvocation): ApprovalSource {
  return control === undefined ? machineApprovals(terminal) : controlApprovals(control);
}

function answer(invocation: ApprovalInvocation, isYes: boolean, amount?: string): Promise<number> {
  const id = readId([...invocation.words, ...invocation.rest]);
  return answerApproval(sourceOf(invocation), { id, isYes, amount, by: systemUser() }, invocation.terminal);
}

export const approvals = reportingProblems('flyball', {
  ...HELP.approvals,
  usage: ['approvals [--history] [--json] [--control URL]'],
  examples: [['flyball approvals', 'of every flyball run and serve of this user']],
  table: { ...LIST_FLAGS, ...PLACE },
  run: async (invocation) => {
    rejectWords(invocation.words);
    return listApprovals(sourceOf(invocation), invocation.settings, invocation.terminal);
  },
});

export const approve = reportingProblems('flyball', {
  ...HELP.approve,
  description: HELP.approve.description + CODE,
  usage: ['approve ID [--amount N] [--control URL]'],
  examples: [['flyball approve 3f9a1c2e07 --amount 10.00', 'ten dollars more for a budget in USD']],
  table: { ...AMOUNT_FLAG, ...PLACE },
  run: async (invocation) => answer(invocation, true, invocation.settings.amount),
});

export const deny = reportingProblems('flyball', {
  ...HELP.deny,
  description: HELP.deny.description + CODE,
  usage: ['deny ID [--control URL]'],
  examples: [['flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
  table: PLACE,
  run: async (invocation) => answer(invocation, false),
});
