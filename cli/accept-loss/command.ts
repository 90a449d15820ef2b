// `flyball accept-loss`: continues without the state that is lost.

import { resolve } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import type { LostFile } from '../../lib/state-file/manifest.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { checkSavedFolder } from '../command/state-folder.ts';
import { findMachine, foldersOf } from '../machine/machine.ts';
import { acceptLoss, findLoss, STATE_FILES, type StateFile } from './state-files.ts';

const TABLE = {
  state: {
    flag: '--state',
    env: 'FLYBALL_STATE',
    parser: string('DIR'),
    doc: 'The state folder. Defaults to your own state folder.',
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
    if (machine.sidecars.length === 0 || machine.folder === undefined)
      checkSavedFolder(machine.folder ?? '', state, 'omit that setting');
    const [folder = '', ...others] = foldersOf(machine).map((each) => resolve(each));
    let reports = '';
    for (const file of STATE_FILES) reports += await accept(folder, file);
    terminal.out(reports || `No lost files found in ${folder}.\n`);
    // A loss in another folder may be a gateway's revocations, so it is accepted only on request.
    for (const other of others) {
      const loss = await findFirstLoss(other);
      if (loss !== undefined) terminal.out(`A running process has another folder, where ${loss.message}\n`);
    }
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
  return `Accepted the loss: ${resolve(folder, file.name)} ${accepted.loss.symptom}.\n  ${file.effect}\n${kept}`;
}

async function findFirstLoss(folder: string): Promise<LostFile | undefined> {
  const losses = await Promise.all(STATE_FILES.map((file) => findLoss(folder, file).catch(() => undefined)));
  return losses.find((loss) => loss !== undefined);
}
