// Finds the program that a command line starts, looking through `npx` and similar runners.

import { basename } from 'node:path';
import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { type Client, clientOfWord } from '../../lib/agent-env/clients.ts';
import { readText } from '../command/local-files.ts';

/**
 * Maps each package runner to the subcommands that run a package. The list is empty if the runner needs no subcommand.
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

/** Matches wrapper programs, which run the command that is given in their arguments. */
const WRAPPER = /^(?:env|cross-env|exec|nice|nohup|setsid|stdbuf|time|timeout|caffeinate)$/;

/** Matches a wrapper's own arguments: an option, a variable assignment or a number. */
const WRAPPER_ARGUMENT = /^(?:-|\w+=|[\d.]+[smhd]?$)/;

/** Runner options whose value is the next argument. */
const WITH_VALUE = /^(-p|--package|-c|--call|--from|--with|--python|--spec|--env-file)$/;

/**
 * Returns the index of the program in the command line. For a package runner, returns the index of the package. Returns
 * undefined if the runner starts nothing, as in `npm install`.
 */
export function programAt(words: readonly string[]): number | undefined {
  const subcommands = RUNNERS.get(basename(words[0] ?? ''));
  if (subcommands === undefined) return 0;
  const at = plainWordAt(words, 1);
  if (subcommands.length === 0 || at === undefined) return at;
  return subcommands.includes(words[at] ?? '') ? plainWordAt(words, at + 1) : undefined;
}

/** Strips leading wrappers such as `env NAME=VALUE` or `timeout 10` from a command line. */
export function withoutWrappers(words: readonly string[]): readonly string[] {
  const at = words.findIndex(
    (word, position) =>
      !WRAPPER.test(basename(word)) &&
      !WRAPPER_ARGUMENT.test(word) &&
      !/^-[uCsk]$/.test(words[position - 1] ?? ''),
  );
  return words.slice(Math.max(at, 0));
}

/** Returns the known agent that the command starts, if any, looking through wrappers, runners and `python -m`. */
export function findAgent(given: readonly string[]): Client | undefined {
  return clientOfWord(fromProgram(given)[0] ?? '');
}

/** Returns the program that the command starts and its arguments, without wrappers, runners and `python -m`. */
export function fromProgram(given: readonly string[]): readonly string[] {
  const words = withoutWrappers(given);
  const isModule = /^python[\d.]*$/.test(basename(words[0] ?? '')) && words[1] === '-m';
  return words.slice(isModule ? 2 : (programAt(words) ?? words.length));
}

/**
 * If the command runs a script from ./package.json, returns that script's command line. Otherwise returns an empty
 * list.
 */
export function packageScriptOf(given: readonly string[]): readonly string[] {
  const [program = '', ...args] = withoutWrappers(given);
  if (!/^(?:npm|pnpm|yarn|bun)$/.test(basename(program))) return [];
  const name = args.find((word) => !/^(?:-|run$|run-script$)/.test(word)) ?? '';
  const script = mapOf(mapOf(parseJsonText(readText('package.json'))).scripts)[name];
  return typeof script === 'string' ? script.trim().split(/\s+/) : [];
}

/** Bounds the file lookups for a long command line. */
const MAX_NAMED_PATHS = 50;

/** Returns the words of a command line that may be paths, including those of an inline shell script. */
export function namedPaths(words: readonly string[]): readonly string[] {
  const parts = words.flatMap((word, at) =>
    /^-\w*c$/.test(words[at - 1] ?? '') ? word.split(/[\s;&|"'()]+/) : word.replace(/^--[\w-]+=/, ''),
  );
  return [...new Set(parts)].filter((part) => /^[^-]/.test(part)).slice(0, MAX_NAMED_PATHS);
}

/** Returns the values of these options in order, whether written as `--name VALUE`, `--name=VALUE` or `-nVALUE`. */
export function findOptions(words: readonly string[], ...names: readonly string[]): readonly string[] {
  return words.flatMap((word, at) => {
    const [, name = '', value = words[at + 1]] = /^(--[^=]+|-\w)(?:=?(.+))?$/s.exec(word) ?? [];
    return names.includes(name) ? (value ?? []) : [];
  });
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

/** Returns the index of the first positional argument at or after `from`. */
function plainWordAt(words: readonly string[], from: number): number | undefined {
  const at = words.findIndex(
    (word, position) =>
      position >= from &&
      !word.startsWith('-') &&
      !(position > from && WITH_VALUE.test(words[position - 1] ?? '')),
  );
  return at < 0 ? undefined : at;
}
