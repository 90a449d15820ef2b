// `flyball completion SHELL`: prints a script that completes commands, flags and their values.
// The script starts no process, so completion does not wait for Node to start.

import { type Command, EXIT } from '../command/command.ts';
import { bashScript } from './bash.ts';
import { type CommandWords, toCommandWords } from './command-words.ts';
import { fishScript } from './fish.ts';
import { zshScript } from './zsh.ts';

const SCRIPTS: ReadonlyMap<string, (commands: readonly CommandWords[]) => string> = new Map([
  ['bash', bashScript],
  ['zsh', zshScript],
  ['fish', fishScript],
]);

/** Creates the `completion` command. `loadCommands` must resolve to all commands, including this one. */
export function createCompletion(loadCommands: () => Promise<readonly Command[]>): Command {
  return {
    name: 'completion',
    summary: 'print a shell completion script',
    group: 'other',
    usage: [...SCRIPTS.keys()].map((shell) => `completion ${shell}`),
    description:
      'Prints a script that completes flyball commands, flags and flag values. Load it when the\n' +
      'shell starts, so that it matches the installed version.',
    examples: [
      ['eval "$(flyball completion bash)"', 'in ~/.bashrc'],
      ['eval "$(flyball completion zsh)"', 'in ~/.zshrc, after compinit'],
      ['flyball completion fish | source', 'in ~/.config/fish/config.fish'],
    ],
    table: {},
    run: async ({ words, terminal, fail }) => {
      const script = words.length === 1 ? SCRIPTS.get(words[0] ?? '') : undefined;
      if (script === undefined) return fail('specify one shell: bash, zsh or fish', EXIT.usage);
      terminal.out(script(toCommandWords(await loadCommands())));
      return EXIT.ok;
    },
  };
}
