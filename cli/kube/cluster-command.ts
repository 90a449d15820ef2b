// Error handling for the commands of `kubectl flyball`.

import type { SettingsTable } from '../../runtime/settings.ts';
import type { Command } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';

/** Wraps a command: a thrown Problem is printed, and sets the exit code. */
export function clusterCommand<Table extends SettingsTable>(command: Command<Table>): Command<Table> {
  return reportingProblems('kubectl flyball', command);
}
