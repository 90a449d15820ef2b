// Parses a command line according to the settings table of a command.

import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';
import { didYouMean } from '../../core/policy/did-you-mean.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsSource, SettingsTable } from '../../lib/runtime/settings.ts';
import type { Command } from './command.ts';

export type ParsedArguments =
  | {
      readonly kind: 'parsed';
      readonly flag: SettingsSource['flag'];
      readonly words: readonly string[];
      readonly rest: readonly string[];
      /** Set if the user asks for `--help` or `--help-all`. */
      readonly help: 'short' | 'all' | undefined;
    }
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

type Row = SettingsTable[string];

const BOOLEAN_FORM = boolean().form;

/** The flags that ask for help, in order of precedence. */
const HELP = new Map<string, 'short' | 'all'>([
  ['--help-all', 'all'],
  ['--help', 'short'],
  ['-h', 'short'],
]);

/** Matches what is a flag rather than a value. A PEM block is a value: the unknown-flag error would print it. */
const LONG_FLAG = /^--(?!---BEGIN )/;

/**
 * Parses `--flag value`, `--flag=value`, positional arguments, and everything after `--`. If a flag is repeated, its
 * values are joined with its parser's separator. A value that begins with two dashes must use the `--flag=value` form,
 * so that a flag with a missing value does not consume the next flag.
 */
export function parseArguments(
  table: SettingsTable,
  args: readonly string[],
  explainFlag?: Command['explainFlag'],
): ParsedArguments {
  const rows = Object.values(table).filter(({ flag }) => flag !== undefined);
  const { given, words, rest } = splitArguments(args, rows);
  const flags = new Map<string, string>();
  const problems: string[] = [];
  for (const each of given.filter(({ typed }) => !HELP.has(typed))) {
    const row = rows.find(({ flag, short }) => flag === each.typed || short === each.typed);
    const value = row && valueOfFlag(each, row);
    if (row?.flag === undefined)
      problems.push(explainFlag?.(each.typed) ?? describeUnknown(each.typed, rows));
    else if (value === undefined) problems.push(describeMissing(row.flag, row, each));
    else flags.set(row.flag, [flags.get(row.flag) ?? [], value].flat().join(row.parser.separator ?? ','));
  }
  if (problems.length > 0) return { kind: 'invalid', problems };
  const [, help] = [...HELP].find(([name]) => given.some(({ typed }) => typed === name)) ?? [];
  return { kind: 'parsed', flag: { get: (name) => flags.get(name) }, words, rest, help };
}

/** A flag as it was typed, with the value after its `=`, or else the next argument if the flag consumes it. */
type GivenFlag = {
  readonly typed: string;
  readonly inline: string | undefined;
  readonly next: string | undefined;
};

function splitArguments(
  all: readonly string[],
  rows: readonly Row[],
): { given: GivenFlag[]; words: string[]; rest: string[] } {
  // Node would take `--` for the value of a flag before it.
  const args = all.includes('--') ? all.slice(0, all.indexOf('--')) : all;
  const { tokens, positionals } = parseArgs({ args, options: toOptions(rows), strict: false, tokens: true });
  const given = tokens.flatMap((token, at) => {
    // Node reads `-namespace` as `-n amespace`, and `-ab` as two flags. Here each is one flag, which is unknown.
    if (token.kind !== 'option' || token.index === tokens[at - 1]?.index) return [];
    const [typed = '', inline] = (args[token.index] ?? '').split(/=(.*)/s);
    return { typed, inline, next: token.value };
  });
  return { given, words: positionals, rest: all.slice(args.length + 1) };
}

/** Tells Node which flags take the next argument as their value. A flag such as `-f` has only a short form. */
function toOptions(rows: readonly Row[]): ParseArgsOptionsConfig {
  return Object.fromEntries(
    rows
      .filter(({ parser }) => parser.form !== BOOLEAN_FORM)
      .map(({ flag = '', short = flag.startsWith('--') ? undefined : flag }) => [
        flag.replace(/^--?/, ''),
        { type: 'string', ...(short && { short: short.slice(1) }) },
      ]),
  );
}

/** Returns the value of a flag, or undefined if it is missing. */
function valueOfFlag({ inline, next }: GivenFlag, { parser }: Row): string | undefined {
  if (inline !== undefined) return inline;
  if (parser.form === BOOLEAN_FORM) return 'true';
  return LONG_FLAG.test(next ?? '') ? undefined : next;
}

function describeMissing(flag: string, { parser }: Row, { next }: GivenFlag): string {
  const hint = next?.includes(' ') ? `; if it begins with --, write ${flag}=VALUE` : '';
  return `${flag} requires a value: ${parser.hint}${hint}`;
}

function describeUnknown(typed: string, rows: readonly Row[]): string {
  const names = rows.map(({ flag = '' }) => flag);
  return `unknown flag ${typed}${names.length === 0 ? ': this command accepts no flags' : suggestion(typed, names)}`;
}

/** Returns ` (did you mean X?)`, or '' if no candidate is close. */
export function suggestion(word: string, candidates: readonly string[]): string {
  const nearest = didYouMean(word, candidates) ?? otherEnding(word, candidates);
  return nearest === undefined ? '' : ` (did you mean ${nearest}?)`;
}

/**
 * Finds the candidate that differs from the word only in its ending, such as `--policies` for `--policy`. The match
 * must be unique.
 */
function otherEnding(word: string, candidates: readonly string[]): string | undefined {
  const stem = word.slice(0, -1);
  const alike = stem.length < 5 ? [] : candidates.filter((candidate) => candidate.startsWith(stem));
  return alike.length === 1 ? alike[0] : undefined;
}
