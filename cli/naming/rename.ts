// `flyball rename OLD NEW`: renames an agent without resetting its budget.

import { NAME } from '../../lib/runtime/name-parsers.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { copyAgentUse } from '../../sidecar/state/agent-use.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { checkHasState, userStateFolder } from '../command/state-folder.ts';
import { isRecorded, type NameChange, recordChange } from './name-change.ts';

const TABLE = {
  state: {
    flag: '--state',
    env: 'FLYBALL_STATE',
    parser: string('DIR'),
    doc: 'The --state of a flyball run or serve, which must have ended; by default the folder of all runs.',
  },
} as const;

/** Copies the saved usage of one agent to another name. */
export const rename: Command<typeof TABLE> = reportingProblems({
  name: 'rename',
  summary: 'give an agent another name, with what it has spent',
  group: 'govern',
  usage: ['rename OLD NEW [--state DIR]'],
  description:
    'Charges the agent NEW with what OLD has used of its budgets and slow limits. If\n' +
    'OLD is an interpreter and NEW its script, flyball run then uses NEW. End the\n' +
    'agent first: what it spends later under OLD is not copied. Policies, stops and\n' +
    'the past rows of flyball usage keep the name OLD.',
  examples: [['flyball rename python review', 'for python review.py']],
  table: TABLE,
  run: async ({ settings, words, terminal }) => {
    const [from = '', to = ''] = words;
    if (words.length !== 2 || from === to || !words.every((word) => NAME.test(word)))
      throw new Problem(
        'INVALID',
        'give two different names of agents. For example: flyball rename python review',
      );
    checkHasState(settings.state, 'just give the agent its new name with --agent');
    const folder = settings.state ?? userStateFolder(terminal.env);
    if (folder === undefined)
      throw new Problem(
        'INVALID',
        'there is no state folder: set HOME or XDG_STATE_HOME, or give --state DIR',
      );
    const count = copy(folder, { from, to });
    terminal.out(`${to} continues where ${from} is; saved counts copied in ${folder}: ${count}\n`);
    return EXIT.ok;
  },
});

function copy(folder: string, change: NameChange): number {
  // On a repeated rename, the new name already includes the usage that was copied earlier.
  const combine = isRecorded(folder, change, 'copied') ? Math.max : (a: number, b: number) => a + b;
  try {
    const count = copyAgentUse(folder, change, combine);
    recordChange(folder, change, 'copied');
    recordChange(folder, change, 'named');
    return count;
  } catch (error) {
    if (!(error instanceof Problem))
      throw new Problem('UNAVAILABLE', `cannot write to ${folder}: check its rights and the disk`, error);
    if (error.code !== 'CONFLICT') throw error;
    throw new Problem('CONFLICT', `a running flyball uses ${folder}: end it first`, error);
  }
}
