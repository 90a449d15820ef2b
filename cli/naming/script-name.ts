// Finds the script or program that a command line runs in the end, behind interpreters, runners such as `uv run` and
// `npx`, and wrappers such as `timeout` and `sh -c`.

import { basename, dirname, resolve } from 'node:path';
import { readShellLine } from '../../core/action/shell-line.ts';
import { commandWordsOf } from '../../core/action/started-commands.ts';
import { clientOfWord } from '../../lib/agent-env/clients.ts';
import { type Launcher, launcherOf, skipOptions } from './launchers.ts';

/** Commands that prepare or accompany the agent in a shell script. */
const HELPERS =
  /^(?:|\.|:|\[\[?|\}|cat|cd|date|done|echo|esac|exit|export|fi|for|mkdir|printf|pushd|read|set|sleep|source|tee|test|trap|true|ulimit|umask|unset|wait)$/;

/** Bounds the nesting of shell scripts, which parameters could make endless. */
const MAX_SHELLS = 4;

/**
 * `name` may not be a valid agent name. `launchers` are the other names in the command line under which the agent's
 * usage may have been saved: those of wrappers, and of its package.
 */
export type NameSource = { readonly name: string; readonly launchers: readonly string[] };

/** Sanitizes a string into a valid agent name. */
export function toAgentName(text: string): string {
  const name = text.replace(/[^A-Za-z0-9._-]/g, '-').slice(0, 63);
  return /^[A-Za-z0-9]/.test(name) ? name : 'agent';
}

/** Returns the path of a program or script without its folder and extension. */
export function commandName(path: string): string {
  return basename(path).replace(/\.[A-Za-z0-9]+$/, '');
}

/** Returns the name of the script that the command runs, or else of its program. `shells` counts enclosing scripts. */
export function findNameSource([program = '', ...args]: readonly string[], shells = 0): NameSource {
  const own = commandName(program);
  const launcher = launcherOf(program);
  const launched = launcher && skipOptions(launcher, args);
  if (launcher === undefined || launched === undefined) return { name: own, launchers: [] };
  const { kind, words } = launched;
  if (kind === 'module') return { name: words[0]?.replace(/\.__main__$/, '') ?? own, launchers: [] };
  if (kind === 'command' && !launcher.isWrapper) return findInTarget(own, launcher, words, shells);
  return behind(own, kind === 'line' ? findInShellLine(words, shells + 1) : findNameSource(words, shells));
}

function behind(launcher: string, inner: NameSource | undefined): NameSource {
  return inner ? { ...inner, launchers: [launcher, ...inner.launchers] } : { name: launcher, launchers: [] };
}

/** Names what the interpreter or runner `own` starts: a script, a package, or another launcher. */
function findInTarget(
  own: string,
  { startsCommand }: Launcher,
  [target = '', ...args]: readonly string[],
  shells: number,
): NameSource {
  const bare = target.replace(/(?<=[^/:])(?:@|==)[^/]*$/, '');
  if (startsCommand && launcherOf(bare)) {
    const inner = findNameSource([bare, ...args], shells);
    return inner.name === commandName(bare) ? behind(own, inner) : inner;
  }
  const name = nameOfFile(bare) ?? own;
  const command = startsCommand && clientOfWord(bare)?.commands[0];
  return command && command !== name ? { name: command, launchers: [name] } : { name, launchers: [] };
}

/** Returns the known agent that an inline script runs, or else its only script, or else its only program. */
function findInShellLine(
  [line = '', ...parameters]: readonly string[],
  shells: number,
): NameSource | undefined {
  if (shells > MAX_SHELLS) return undefined;
  const expand = (word: string): readonly string[] => {
    if (word === '$@') return parameters.slice(1);
    return [/^\$\d$/.test(word) ? (parameters[Number(word[1])] ?? '') : word];
  };
  const commands = (readShellLine(line) ?? [])
    .filter(({ isSubstituted }) => !isSubstituted)
    .map(({ words }) => commandWordsOf(words.flatMap(expand)))
    .map((words) => ({
      ...findNameSource(words, shells),
      isLaunched: launcherOf(words[0] ?? '') !== undefined,
    }))
    .filter(({ name }) => !HELPERS.test(name));
  const main =
    commands.find(({ name }) => clientOfWord(name)) ??
    onlyOf(commands.filter(({ isLaunched }) => isLaunched)) ??
    onlyOf(commands);
  return main === undefined || main.name.includes('$')
    ? undefined
    : { name: main.name, launchers: main.launchers };
}

function onlyOf(sources: readonly NameSource[]): NameSource | undefined {
  return new Set(sources.map(({ name }) => name)).size === 1 ? sources[0] : undefined;
}

function nameOfFile(path: string): string | undefined {
  // These paths change on every start, or do not identify a script.
  if (/^\/(?:dev\/(?:fd\/|stdin$)|proc\/)/.test(path)) return undefined;
  const file = basename(path) === '__main__.py' ? dirname(path) : path.replace(/^(?:npm|jsr):/, '');
  return commandName(basename(resolve(file)).replace(/^[._]+/, ''));
}
