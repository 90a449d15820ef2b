// `flyball rename OLD NEW`: renames an agent without resetting its budget.

import { NAME } from '../../lib/runtime/name-parsers.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { toShellWord } from '../command/shell-word.ts';
import { checkSavedFolder, userStateFolder } from '../command/state-folder.ts';
import { copyUsage } from './copy-usage.ts';

const TABLE = {
  state: {
    flag: '--state',
    env: 'FLYBALL_STATE',
    parser: string('DIR'),
    doc: 'The --state folder of the flyball run or serve. Defaults to your own state folder.',
  },
} as const;

/** Copies the saved usage of one agent to another name. */
export const rename: Command<typeof TABLE> = reportingProblems({
  name: 'rename',
  summary: 'rename an agent and carry over its usage',
  group: 'other',
  exitCodes: { 1: 'agent OLD has no saved usage' },
  usage: ['rename OLD NEW [--state DIR]'],
  description:
    'Copies the usage of budgets and slow-refilling limits from agent OLD to NEW. Shut\n' +
    'down the agent first: later usage under OLD is not copied. Policies, stops and\n' +
    'past rows in flyball usage keep the name OLD.',
  examples: [['flyball rename python review', 'for python review.py']],
  table: TABLE,
  run: async ({ settings, words, terminal, fail }) => {
    const [from = '', to = ''] = words;
    if (words.length !== 2 || from === to || !words.every((word) => NAME.test(word)))
      throw new Problem(
        'INVALID',
        'specify two different agent names. For example: flyball rename python review',
      );
    const folder = settings.state ?? userStateFolder(terminal.env) ?? '';
    checkSavedFolder(folder, settings.state, 'set the new agent name with --agent instead');
    const count = copyUsage(folder, { from, to });
    if (count === undefined) {
      const place = settings.state === undefined ? '' : ` --state ${toShellWord(folder)}`;
      return fail(
        `no saved usage of agent "${from}" found in ${folder}; only limits that count per agent have usage to copy\n` +
          `hint: to check the name, run: flyball usage${place}`,
        EXIT.problems,
      );
    }
    terminal.out(`copied the usage of ${from} to ${to}; counters copied in ${folder}: ${count}\n`);
    return EXIT.ok;
  },
});
