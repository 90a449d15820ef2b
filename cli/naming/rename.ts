// `flyball rename OLD NEW`: renames an agent without resetting its budget.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { NAME } from '../../lib/runtime/name-parsers.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { copyAgentUsage } from '../../sidecar/state/usage/agent-usage.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { toShellWord } from '../command/shell-word.ts';
import { checkSavedFolder, userStateFolder } from '../command/state-folder.ts';

/** In a state folder, this has an empty file for each rename that has been done. */
const RENAMES_FOLDER = 'agent-names';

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
    const count = copy(folder, { from, to });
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

/** Returns the number of counters copied, or undefined if there are none and this rename was never done. */
function copy(folder: string, change: { readonly from: string; readonly to: string }): number | undefined {
  const marker = join(folder, RENAMES_FOLDER, `${change.from}+${change.to}.copied`);
  const isRepeated = existsSync(marker);
  // If the rename is repeated, take the maximum instead of the sum, because the new name already includes the usage
  // that was copied earlier.
  const combine = isRepeated ? Math.max : (a: number, b: number) => a + b;
  try {
    const count = copyAgentUsage(folder, change, combine);
    if (count === 0 && !isRepeated) return undefined;
    makeFolderSync(join(folder, RENAMES_FOLDER));
    writeFileSync(marker, '', { mode: 0o600 });
    return count;
  } catch (error) {
    if (error instanceof Problem) throw error;
    throw new Problem(
      'UNAVAILABLE',
      `failed to write to ${folder}: check its permissions and the disk`,
      error,
    );
  }
}
