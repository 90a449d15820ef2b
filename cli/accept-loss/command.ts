// `flyball accept-loss`: continues without the state that is lost.

import { resolve } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { checkSavedFolder, userStateFolder } from '../command/state-folder.ts';
import { findMachine, foldersOf } from '../machine/machine.ts';
import { acceptLoss, STATE_FILES, type StateFile } from './state-files.ts';

const TABLE = {
  state: {
    flag: '--state',
    env: 'FLYBALL_STATE',
    parser: string('DIR'),
    doc: 'The state folder. Defaults to your own state folder and those of your running processes.',
  },
} as const;

export const acceptLossCommand: Command<typeof TABLE> = reportingProblems({
  name: 'accept-loss',
  summary: 'continue without state that is lost or damaged',
  group: 'other',
  usage: ['accept-loss [--state DIR]'],
  description:
    'Flyball denies the calls that depend on a missing, damaged or replaced state file. If you have no backup of that\n' +
    'file, this command lets them pass again, and prints what is forgotten. Intact files and readable records stay, and\n' +
    'an unreadable file is renamed. Running processes continue within a few seconds.',
  examples: [['flyball accept-loss --state /var/lib/flyball/server', "for a gateway's folder"]],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To select a folder, pass --state DIR' },
  run: async ({ settings: { state }, terminal }) => {
    const machine = findMachine(terminal.env, state);
    // The folder of a running process may have been deleted as a whole.
    if (machine.sidecars.length === 0)
      checkSavedFolder(state ?? userStateFolder(terminal.env) ?? '', state, 'omit that setting');
    const folders = foldersOf(machine).map((folder) => resolve(folder));
    let reports = '';
    for (const folder of folders) for (const file of STATE_FILES) reports += await accept(folder, file);
    terminal.out(reports || `No lost files found in ${folders.join(' or ')}.\n`);
    return EXIT.ok;
  },
});

async function accept(folder: string, file: StateFile): Promise<string> {
  const accepted = await acceptLoss(folder, file, `.lost-${Date.now()}`).catch(
    (error: NodeJS.ErrnoException) => {
      const cause = `failed to write to ${folder} (${error.code}): run this as the user that runs flyball`;
      throw error instanceof Problem ? error : new Problem('UNAVAILABLE', cause, error);
    },
  );
  if (accepted === undefined) return '';
  const kept = accepted.keptAt === undefined ? '' : `  The damaged file is now ${accepted.keptAt}.\n`;
  return `Accepted that ${resolve(folder, file.name)} ${accepted.loss.symptom}.\n  ${file.effect}\n${kept}`;
}
