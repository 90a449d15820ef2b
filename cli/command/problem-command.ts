// Error handling for commands that fail by throwing a Problem.

import { Problem } from '../../lib/runtime/problem.ts';
import type { SettingsTable } from '../../lib/runtime/settings.ts';
import { type Command, EXIT, type ExitCode } from './command.ts';

/**
 * Wraps a command so that a thrown Problem is printed as an error message. The exit code comes from `problemExitCode`,
 * which defaults to 2 for INVALID and 125 for any other Problem.
 */
export function reportingProblems<Table extends SettingsTable>(
  command: Command<Table> & { readonly problemExitCode?: ExitCode },
): Command<Table> {
  return {
    ...command,
    run: async (invocation) => {
      try {
        return await command.run(invocation);
      } catch (error) {
        if (!(error instanceof Problem)) throw error;
        const usual = error.code === 'INVALID' ? EXIT.usage : EXIT.failed;
        return invocation.fail(error.message, command.problemExitCode ?? usual);
      }
    },
  };
}
