// Derives shell completion data from each command's usage lines and settings table.

import { boolean } from '../../lib/runtime/setting-parsers.ts';
import type { SettingRow } from '../../lib/runtime/settings.ts';
import type { Command } from '../command/command.ts';

/** Completion data for a flag and its value. */
export type FlagWords = {
  /** The long name, then the short name if any, including the dashes. */
  readonly names: readonly string[];
  /** The first sentence of the flag's help text. */
  readonly summary: string;
  /** The kind of value. `word` means one of `choices`, or any string if `choices` is empty. */
  readonly value: 'none' | 'file' | 'word';
  readonly choices: readonly string[];
};

/** Completion data for a command. */
export type CommandWords = {
  readonly name: string;
  readonly summary: string;
  /** Subcommands, such as `save` and `restore`. */
  readonly verbs: readonly string[];
  readonly takesFiles: boolean;
  readonly flags: readonly FlagWords[];
};

const FILE_FORM = /\b(?:FILE|PATH|DIR|LOG|POLICY)\b/;
const LITERAL = /^[a-z][a-z0-9-]*$/;
const BOOLEAN_FORM = boolean().form;

const HELP_FLAGS: readonly FlagWords[] = [
  { names: ['--help'], summary: 'Show the help', value: 'none', choices: [] },
  { names: ['--help-all'], summary: 'Show the help with all settings', value: 'none', choices: [] },
];

/** Returns completion data for the commands and for the built-in `help`. */
export function toCommandWords(commands: readonly Command[]): CommandWords[] {
  const own = commands.map(({ name, summary, usage, table }) => ({
    name,
    summary,
    verbs: [...new Set(usage.map((line) => line.split(' ')[1] ?? '').filter((word) => LITERAL.test(word)))],
    takesFiles: usage.some((line) => FILE_FORM.test(line.replace(/--[a-z-]+ \S+/g, ''))),
    flags: [...Object.values(table).flatMap(toFlagWords), ...HELP_FLAGS],
  }));
  const verbs = commands.map(({ name }) => name);
  return [...own, { name: 'help', summary: 'show help for a command', verbs, takesFiles: false, flags: [] }];
}

function toFlagWords({ flag, short, parser: { form }, doc }: SettingRow<unknown>): FlagWords[] {
  if (flag === undefined) return [];
  const value = form === BOOLEAN_FORM ? 'none' : FILE_FORM.test(form) ? 'file' : 'word';
  const names = short === undefined ? [flag] : [flag, short];
  const choices = form.split('|').filter((word) => LITERAL.test(word));
  return [{ names, summary: doc.replace(/\.(?: .*)?$/s, ''), value, choices }];
}
