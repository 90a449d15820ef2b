// The `approvals`, `approve` and `deny` commands.

import type { PersonAnswer } from '../../core/approvals/approval.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, string } from '../../lib/runtime/setting-parsers.ts';
import { EXIT, type Invocation } from '../command/command.ts';
import { NARROWING_FLAGS, namespaceOf } from '../command/namespace-flags.ts';
import { adminCommand, controlFlag, type Target } from '../command/target.ts';
import { describeAnswer, describeApproval } from './approval-lines.ts';
import { machineApprovals } from './machine-approvals.ts';

const CONTROL = controlFlag(
  'The health address of any control replica: for its sidecars, instead of this machine.',
);

const LIST_FLAGS = {
  history: {
    flag: '--history',
    parser: boolean(),
    default: 'false',
    doc: 'Every answer so far, without arguments.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'A line of JSON for each.' },
} as const;

const AMOUNT_FLAG = {
  amount: {
    flag: '--amount',
    parser: string('N'),
    doc: 'What a budget gets, in its unit: 5.00, 200k. By default the amount that the request names.',
  },
} as const;

const LISTS =
  'Lists the approval requests that can be answered: open ones with the arguments of their calls, and those whose answer can\n' +
  'still be changed. More: docs/guides/tools-and-approvals.md#require-approval.';

const APPROVES =
  'A tool call passes once, with the arguments that were shown. A budget gets an extra amount for its current period. It also\n' +
  'replaces a denial. The exit code is 1 if the request has ended or is used.';

const DENIES =
  'The call and its repeats are denied until the request ends. It also replaces an approval that no call has used.\n' +
  'The exit code is 1 if the request has ended or is used.';

const CODE = '\nA flyball run or serve needs its confirmation code. It is read from standard input.';

export const approvals = adminCommand({
  name: 'approvals',
  summary: 'the calls and budgets that wait for a person',
  group: 'intervene',
  flyball: {
    usage: ['approvals [--history] [--json] [--control URL]'],
    description: LISTS,
    examples: [['flyball approvals', 'of every flyball run and serve of this user']],
    table: { ...LIST_FLAGS, ...CONTROL },
  },
  kubectl: {
    usage: ['approvals [-n NAMESPACE | -A] [--history] [--json]'],
    description: LISTS,
    examples: [['kubectl flyball approvals', 'of all namespaces that you may see']],
    table: { ...NARROWING_FLAGS, ...LIST_FLAGS },
  },
  positionals: { max: 0, hint: () => 'To answer a request: approve ID, or deny ID' },
  run: async ({ settings, terminal }, at) => {
    const { history, json } = settings;
    return at.withAdmin(
      () => machineApprovals(terminal),
      async (admin) => {
        const all = history ? await admin.approvalHistory() : await admin.approvals();
        if (all.length === 0)
          terminal.err(`there is no ${history ? 'answer' : 'approval request'} ${placeOf(at)}\n`);
        for (const each of all) terminal.out(`${json ? JSON.stringify(each) : describeApproval(each)}\n`);
        return EXIT.ok;
      },
      namespaceOf(settings),
    );
  },
});

const ONE_ID = {
  required: 'ID',
  max: 1,
  includesRest: true,
  hint: () => 'Give one ID: the command approvals lists them',
};

export const approve = adminCommand({
  name: 'approve',
  summary: 'allow a tool call, or more of a budget',
  group: 'intervene',
  exitCodes: { 1: 'the request has ended, or its approval was used' },
  flyball: {
    usage: ['approve ID [--amount N] [--control URL]'],
    description: APPROVES + CODE,
    examples: [['flyball approve 3f9a1c2e07 --amount 10.00', 'ten dollars more for a budget in USD']],
    table: { ...AMOUNT_FLAG, ...CONTROL },
  },
  kubectl: {
    usage: ['approve ID [-n NAMESPACE | -A] [--amount N]'],
    description: APPROVES,
    examples: [
      ['kubectl flyball approve 3f9a1c2e07', 'it needs the role admin in the namespace of the request'],
    ],
    table: { ...NARROWING_FLAGS, ...AMOUNT_FLAG },
  },
  positionals: ONE_ID,
  run: (invocation, at) => answer(invocation, at, { isYes: true, amount: invocation.settings.amount }),
});

export const deny = adminCommand({
  name: 'deny',
  summary: 'deny a tool call, or more of a budget',
  group: 'intervene',
  exitCodes: { 1: 'the request has ended, or its approval was used' },
  flyball: {
    usage: ['deny ID [--control URL]'],
    description: DENIES + CODE,
    examples: [['flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
    table: CONTROL,
  },
  kubectl: {
    usage: ['deny ID [-n NAMESPACE | -A]'],
    description: DENIES,
    examples: [['kubectl flyball deny 3f9a1c2e07', 'the agent is notified that a person denied the request']],
    table: NARROWING_FLAGS,
  },
  positionals: ONE_ID,
  run: (invocation, at) => answer(invocation, at, { isYes: false }),
});

async function answer(
  { settings, words: [id = ''], terminal }: Invocation<Record<never, never>>,
  at: Target,
  given: Pick<PersonAnswer, 'isYes' | 'amount'>,
): Promise<number> {
  const by = await at.user();
  return at.withAdmin(
    () => machineApprovals(terminal),
    async (admin) => {
      const result = await admin.answer({ ...given, id, by });
      if (result.outcome === 'invalid') throw new Problem('INVALID', `--amount ${result.problem}`);
      if (result.outcome === 'failed') throw new Problem('UNAVAILABLE', result.problem);
      if (result.outcome === 'done' || result.outcome === 'unchanged') {
        terminal.out(`${describeAnswer(result.approval)}\n`);
        return EXIT.ok;
      }
      terminal.err(
        `no request ${id} can be answered ${placeOf(at)}: it has ended, or its approval was used\n`,
      );
      return EXIT.problems;
    },
    namespaceOf(settings),
  );
}

function placeOf({ kind }: Target): string {
  return kind === 'machine'
    ? 'at a flyball run or serve on this machine (for a control plane give --control URL)'
    : 'at the control plane';
}
