// `flyball approvals`, `approve` and `deny`.

import { url } from '../../runtime/setting-parsers.ts';
import type { Invocation } from '../command/command.ts';
import { sayingProblems } from '../command/problem-command.ts';
import { systemUser } from '../stop/stop-actions.ts';
import {
  AMOUNT_FLAG,
  answerApproval,
  denyWords,
  HELP,
  LIST_FLAGS,
  listApprovals,
  readId,
} from './approval-commands.ts';
import { type ApprovalPlace, controlPlace, machinePlace } from './approval-place.ts';

const PLACE = {
  control: {
    flag: '--control',
    parser: url('http://127.0.0.1:15592'),
    doc: 'The health address of any control replica: for its sidecars, instead of this machine.',
  },
} as const;

const CODE =
  '\nA flyball run or serve needs the code that its terminal showed at its start. It is read from standard input.';

type Placed = Pick<Invocation<typeof PLACE>, 'settings' | 'terminal' | 'words' | 'rest'>;

function placeOf({ settings: { control }, terminal }: Placed): ApprovalPlace {
  return control === undefined ? machinePlace(terminal) : controlPlace(control);
}

function answer(invocation: Placed, isYes: boolean, amount?: string): Promise<number> {
  const id = readId([...invocation.words, ...invocation.rest]);
  return answerApproval(placeOf(invocation), { id, isYes, amount, by: systemUser() }, invocation.terminal);
}

export const approvals = sayingProblems('flyball', {
  ...HELP.approvals,
  usage: ['approvals [--history] [--json] [--control URL]'],
  examples: [['flyball approvals', 'of every flyball run and serve of this user']],
  table: { ...LIST_FLAGS, ...PLACE },
  run: async (invocation) => {
    denyWords(invocation.words);
    return listApprovals(placeOf(invocation), invocation.settings, invocation.terminal);
  },
});

export const approve = sayingProblems('flyball', {
  ...HELP.approve,
  description: HELP.approve.description + CODE,
  usage: ['approve ID [--amount N] [--control URL]'],
  examples: [['flyball approve 3f9a1c2e07 --amount 10.00', 'ten dollars more for a budget in USD']],
  table: { ...AMOUNT_FLAG, ...PLACE },
  run: async (invocation) => answer(invocation, true, invocation.settings.amount),
});

export const deny = sayingProblems('flyball', {
  ...HELP.deny,
  description: HELP.deny.description + CODE,
  usage: ['deny ID [--control URL]'],
  examples: [['flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
  table: PLACE,
  run: async (invocation) => answer(invocation, false),
});
