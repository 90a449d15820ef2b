// Which word of a command names the program that it starts.

import { basename } from 'node:path';

/** Programs that start one of a package, and the subcommands with which they do; none where they do nothing else. */
const RUNNERS: ReadonlyMap<string, readonly string[]> = new Map([
  ['npx', []],
  ['bunx', []],
  ['pnpx', []],
  ['npm', ['exec', 'x']],
  ['pnpm', ['dlx', 'exec']],
  ['yarn', ['dlx', 'exec']],
  ['bun', ['x']],
]);

/** Their options whose value is the next word. */
const WITH_VALUE = /^(-p|--package|-c|--call)$/;

/** Its position: behind `npx` and the like that of the package; undefined where such a program starts none, as in `npm install`. */
export function programAt(words: readonly string[]): number | undefined {
  const subcommands = RUNNERS.get(basename(words[0] ?? ''));
  if (subcommands === undefined) return 0;
  const at = plainWordAt(words, 1);
  if (subcommands.length === 0 || at === undefined) return at;
  return subcommands.includes(words[at] ?? '') ? plainWordAt(words, at + 1) : undefined;
}

/** The command with these options for the program at this position. */
export function withOptions(
  words: readonly string[],
  at: number,
  options: readonly string[],
): readonly string[] {
  const end = words.indexOf('--');
  // npm takes options for its own up to `--`, behind the package too.
  const isTaken = basename(words[0] ?? '') === 'npm' && (end < 0 || end > at);
  if (isTaken && end < 0) return [...words, '--', ...options];
  const before = (isTaken ? end : at) + 1;
  return [...words.slice(0, before), ...options, ...words.slice(before)];
}

/** The first word from there on that is neither an option nor its value. */
function plainWordAt(words: readonly string[], from: number): number | undefined {
  const at = words.findIndex(
    (word, position) =>
      position >= from &&
      !word.startsWith('-') &&
      !(position > from && WITH_VALUE.test(words[position - 1] ?? '')),
  );
  return at < 0 ? undefined : at;
}
