// Finds the program that a command line starts, also behind `npx` and similar runners.

import { basename } from 'node:path';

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
]);

/** Runner options whose value is the next word. */
const WITH_VALUE = /^(-p|--package|-c|--call)$/;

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
