// Finds the program that a command line starts, also behind `npx` and similar runners.

import { basename } from 'node:path';
import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { type Client, clientOfWord } from '../../lib/agent-env/clients.ts';
import { readText } from '../command/local-files.ts';

/**
 * Package runners, each with its subcommands that run a package. The list is empty if the runner needs no subcommand.
 */
const RUNNERS: ReadonlyMap<string, readonly string[]> = new Map([
  ['npx', []],
  ['bunx', []],
  ['pnpx', []],
  ['npm', ['exec', 'x']],
  ['pnpm', ['dlx', 'exec']],
  ['yarn', ['dlx', 'exec']],
  ['bun', ['x']],
  ['uvx', []],
  ['uv', ['run']],
  ['pipx', ['run']],
]);

/** Programs that run the command in their arguments. */
const WRAPPER = /^(?:env|cross-env|exec|nice|nohup|setsid|stdbuf|time|timeout|caffeinate)$/;

/** What a wrapper has before that command: an option, an assignment or a number. */
const OF_WRAPPER = /^(?:-|\w+=|[\d.]+[smhd]?$)/;

/** Runner options whose value is the next word. */
const WITH_VALUE = /^(-p|--package|-c|--call|--from|--with|--python|--spec|--env-file)$/;

/**
 * The position of the program, or of the package behind a runner. Undefined if the runner starts none, as in `npm
 * install`.
 */
export function programAt(words: readonly string[]): number | undefined {
  const subcommands = RUNNERS.get(basename(words[0] ?? ''));
  if (subcommands === undefined) return 0;
  const at = plainWordAt(words, 1);
  if (subcommands.length === 0 || at === undefined) return at;
  return subcommands.includes(words[at] ?? '') ? plainWordAt(words, at + 1) : undefined;
}

/** The words from the program on, without wrappers such as `env NAME=VALUE` or `timeout 10`. */
export function withoutWrappers(words: readonly string[]): readonly string[] {
  const at = words.findIndex(
    (word, position) =>
      !WRAPPER.test(basename(word)) && !OF_WRAPPER.test(word) && !/^-[uCsk]$/.test(words[position - 1] ?? ''),
  );
  return words.slice(Math.max(at, 0));
}

/** The known agent that the words start, also behind wrappers, runners and `python -m`; undefined if there is none. */
export function findAgent(given: readonly string[]): Client | undefined {
  const words = withoutWrappers(given);
  const isModule = /^python[\d.]*$/.test(basename(words[0] ?? '')) && words[1] === '-m';
  return clientOfWord(words[isModule ? 2 : (programAt(words) ?? -1)] ?? '');
}

/** The words of the script in ./package.json that a package manager is told to run; none if there is no such script. */
export function packageScriptOf(given: readonly string[]): readonly string[] {
  const [program = '', ...args] = withoutWrappers(given);
  if (!/^(?:npm|pnpm|yarn|bun)$/.test(basename(program))) return [];
  const name = args.find((word) => !/^(?:-|run$|run-script$)/.test(word)) ?? '';
  const script = mapOf(mapOf(parseJsonText(readText('package.json'))).scripts)[name];
  return typeof script === 'string' ? script.trim().split(/\s+/) : [];
}

/** Inserts options for the program at position `at`. */
export function withOptions(
  words: readonly string[],
  at: number,
  options: readonly string[],
): readonly string[] {
  const end = words.indexOf('--');
  // npm consumes all options before `--`, even those after the package.
  const isTaken = basename(words[0] ?? '') === 'npm' && (end < 0 || end > at);
  if (isTaken && end < 0) return [...words, '--', ...options];
  const before = (isTaken ? end : at) + 1;
  return [...words.slice(0, before), ...options, ...words.slice(before)];
}

/** The position of the first word at or after `from` that is neither an option nor the value of one. */
function plainWordAt(words: readonly string[], from: number): number | undefined {
  const at = words.findIndex(
    (word, position) =>
      position >= from &&
      !word.startsWith('-') &&
      !(position > from && WITH_VALUE.test(words[position - 1] ?? '')),
  );
  return at < 0 ? undefined : at;
}
