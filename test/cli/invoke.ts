// Runs one command in the test's own process.

import type { Command, Terminal } from '../../cli/command/command.ts';
import { runProgram } from '../../cli/command/run-program.ts';
import type { SettingsTable } from '../../lib/runtime/settings.ts';
import type { Finished } from './flyball.ts';

/** `env` is the environment that the command sees, excluding the variables for its settings. */
export async function invoke<Table extends SettingsTable>(
  command: Command<Table>,
  words: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Finished> {
  const texts = { out: '', err: '' };
  const terminal: Terminal = {
    env,
    out: (text) => {
      texts.out += text;
    },
    err: (text) => {
      texts.err += text;
    },
    isErrOnScreen: () => false,
    readLine: async () => '',
    size: () => undefined,
  };
  const program = { name: 'flyball', purpose: '', start: '', commands: [command as unknown as Command] };
  return {
    code: await runProgram(program, [command.name, ...words], { terminal, version: '0.0.0' }),
    ...texts,
  };
}
