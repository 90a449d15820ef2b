// A command that fails by throwing.

import { Problem } from '../../runtime/problem.ts';
import type { SettingsTable } from '../../runtime/settings.ts';
import { type Command, EXIT } from './command.ts';

/** Says Problems to the person in the name of this program, and ends with their exit code. */
export function sayingProblems<Table extends SettingsTable>(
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
