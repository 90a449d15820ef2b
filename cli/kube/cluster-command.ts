// A command of `kubectl flyball`.

import type { SettingsTable } from '../../runtime/settings.ts';
import type { Command } from '../command/command.ts';
import { sayingProblems } from '../command/problem-command.ts';

/** Says Problems to the person, and ends with their exit code. */
export function clusterCommand<Table extends SettingsTable>(command: Command<Table>): Command<Table> {
  return sayingProblems('kubectl flyball', command);
}
