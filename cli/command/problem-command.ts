// Error handling for commands that fail by throwing a Problem.

import { Problem } from '../../lib/runtime/problem.ts';
import type { SettingsTable } from '../../lib/runtime/settings.ts';
import { type Command, EXIT } from './command.ts';

/** Wraps a command: a thrown Problem is printed with the names of program and command, and sets the exit code. */
export function reportingProblems<Table extends SettingsTable>(
  program: string,
  command: Command<Table>,
): Command<Table> {
  return {
    ...command,
    run: async (invocation) => {
      try {
        return await command.run(invocation);
      } catch (error) {
        if (!(error instanceof Problem)) throw error;
        invocation.terminal.err(`${program} ${command.name}: ${error.message}\n`);
        return error.code === 'INVALID' ? EXIT.usage : EXIT.failed;
      }
    },
  };
}
