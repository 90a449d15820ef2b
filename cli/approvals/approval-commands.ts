// The logic and output of `approvals`, `approve` and `deny`, shared by `flyball` and `kubectl flyball`.

import type { PersonAnswer } from '../../core/approval/approval.ts';
import { parseApprovals } from '../../core/approval/parse-approval.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { Problem } from '../../runtime/problem.ts';
import { boolean, string } from '../../runtime/setting-parsers.ts';
import type { SettingsOf } from '../../runtime/settings.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { describeAnswer, describeApproval } from './approval-lines.ts';
import type { ApprovalSource } from './machine-approvals.ts';

export const LIST_FLAGS = {
  history: {
    flag: '--history',
    parser: boolean(),
    default: 'false',
    doc: 'Every answer so far, without arguments.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'A line of JSON for each.' },
} as const;

export const AMOUNT_FLAG = {
  amount: {
    flag: '--amount',
    parser: string('N'),
    doc: 'What a budget gets, in its unit: 5.00, 200k. By default the amount that the request names.',
  },
} as const;

/** The help texts that both programs share. */
export const HELP = {
  approvals: {
    name: 'approvals',
    summary: 'the calls and budgets that wait for a person',
    group: 'intervene',
    description:
      'Lists the approval requests that can be answered: open ones with the arguments of their calls, and those whose answer can\n' +
      'still be changed. More: docs/approvals.md.',
  },
  approve: {
    name: 'approve',
    summary: 'allow a tool call, or more of a budget',
    group: 'intervene',
    exitCodes: { 1: 'the request has ended, or its approval was used' },
    description:
      'A tool call passes once, with the arguments that were shown. A budget gets an extra amount for its current period. It also\n' +
      'replaces a denial. The exit code is 1 if the request has ended or is used.',
  },
  deny: {
    name: 'deny',
    summary: 'deny a tool call, or more of a budget',
    group: 'intervene',
    exitCodes: { 1: 'the request has ended, or its approval was used' },
    description:
      'The call and its repeats are denied until the request ends. It also replaces an approval that no call has used.\n' +
      'The exit code is 1 if the request has ended or is used.',
  },
} as const;

/** Throws a Problem unless the words are one id. */
export function readId(words: readonly string[]): string {
  const [id] = words;
  if (id === undefined || words.length > 1)
    throw new Problem('INVALID', 'give one ID: the command approvals lists them');
  return id;
}

/** Throws a Problem if there is any positional argument. */
export function rejectWords([word]: readonly string[]): void {
  if (word !== undefined)
    throw new Problem(
      'INVALID',
      `unexpected argument "${word}". To answer a request: approve ID, or deny ID`,
    );
}

/** Prints the requests or the history. Resolves to the exit code; rejects with the Problems of the source. */
export async function listApprovals(
  source: ApprovalSource,
  { history, json }: SettingsOf<typeof LIST_FLAGS>,
  terminal: Terminal,
): Promise<number> {
  const all = history ? await source.history() : await source.list();
  if (all.length === 0)
    terminal.err(`there is no ${history ? 'answer' : 'approval request'} ${source.name}\n`);
  for (const each of all) terminal.out(`${json ? JSON.stringify(each) : describeApproval(each)}\n`);
  return EXIT.ok;
}

/**
 * Approves or denies a request. Resolves to the exit code; rejects with the Problems of the source, or for an invalid
 * amount.
 */
export async function answerApproval(
  source: ApprovalSource,
  answer: PersonAnswer,
  terminal: Terminal,
): Promise<number> {
  const { outcome, problem, approval: written } = mapOf(await source.answer(answer));
  if (outcome === 'invalid') throw new Problem('INVALID', `--amount ${problem}`);
  if (outcome === 'failed') throw new Problem('UNAVAILABLE', String(problem));
  const [approval] = parseApprovals([written]);
  if (approval === undefined || outcome === 'used') {
    terminal.err(
      `no request ${answer.id} can be answered ${source.name}: it has ended, or its approval was used\n`,
    );
    return EXIT.problems;
  }
  terminal.out(`${describeAnswer(approval)}\n`);
  return EXIT.ok;
}
