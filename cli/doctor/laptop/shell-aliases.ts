// Finds the aliases and functions that start an agent without searching PATH. A child cannot see those of its shell, so
// this reads the shell's usual startup files. It does not run them, because they may do anything.

import { basename, join } from 'node:path';
import { CLIENTS, clientOfWord } from '../../../lib/agent-env/clients.ts';
import { readText } from '../../command/local-files.ts';

/** Each captures a name and its definition: an alias, a function on one line, and a longer function. */
const DEFINITIONS = [
  /^[ \t]*(?:alias|abbr)(?: +-\S+)* +(\w+)[= ](.*)/gm,
  /^(?:function +)?(\w+) *(?:\(\) *)?\{(.*)\}$/gm,
  /^(?:function +|(?=\w+ *\(\)))(\w+)(?![\w-]).*((?:\n(?:[ \t{].*)?)*)/gm,
];

/** Maps the name of each such alias or function to its file. */
export function readBypassingAliases(env: NodeJS.ProcessEnv): ReadonlyMap<string, string> {
  return new Map(
    listStartupFiles(env).flatMap((file) => {
      const text = readText(file).replaceAll(/(?:^| )#.*/gm, '');
      return DEFINITIONS.flatMap((pattern) => [...text.matchAll(pattern)])
        .filter(([, name = '', code = '']) => skipsWrapper(name, code))
        .map(([, name = '']) => [name, file] as const);
    }),
  );
}

function skipsWrapper(name: string, code: string): boolean {
  const agent = clientOfWord(name);
  if (agent === undefined || /flyball["']? run |flyball\/bin\//.test(code)) return false;
  return (
    /\b(?:npx|bunx|uvx|pipx|dlx|uv run|python3? -m|FLYBALL_ALWAYS_ON=false) /.test(code) ||
    code.split(/[\s;"']+/).some((word) => word.includes('/') && clientOfWord(word) === agent)
  );
}

function listStartupFiles({
  HOME,
  SHELL = '',
  ZDOTDIR,
  XDG_CONFIG_HOME,
}: NodeJS.ProcessEnv): readonly string[] {
  if (!HOME) return [];
  const config = XDG_CONFIG_HOME || join(HOME, '.config');
  switch (basename(SHELL)) {
    case 'zsh': {
      const folder = ZDOTDIR || readZshFolder(HOME, config);
      return [join(HOME, '.zshenv'), ...['.zshenv', '.zprofile', '.zshrc'].map((name) => join(folder, name))];
    }
    case 'fish':
      return ['config', ...CLIENTS.flatMap(({ commands: [name] }) => (name ? `functions/${name}` : []))].map(
        (name) => join(config, 'fish', `${name}.fish`),
      );
    default:
      return ['.profile', '.bash_login', '.bash_profile', '.bashrc', '.bash_aliases'].map((name) =>
        join(HOME, name),
      );
  }
}

/** Returns the folder of zsh's startup files, which ~/.zshenv may set without exporting ZDOTDIR. */
function readZshFolder(home: string, config: string): string {
  const value = /^[ \t]*(?:export +)?ZDOTDIR=([^\n#;]+)/m.exec(readText(join(home, '.zshenv')))?.[1] ?? '~';
  return value
    .trim()
    .replaceAll(/["']/g, '')
    .replace(/^\$(?:XDG_CONFIG_HOME|\{XDG_CONFIG_HOME.*\})/, () => config)
    .replace(/^(?:~|\$HOME|\$\{HOME\})/, () => home);
}
