// Reads Claude Code's `--settings`, which takes precedence over its environment and the user's settings files.

import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { readText } from '../command/local-files.ts';
import { findOptions } from './started-program.ts';

type SettingsArgument = {
  /** The file's path, or `--settings` for inline JSON, which may contain a key and must not be shown. */
  readonly source: string;
  /** The parsed settings, or undefined if the file is missing, invalid or a pipe. */
  readonly settings: Readonly<Record<string, unknown>> | undefined;
};

/** Returns the `--settings` that Claude Code applies, which is the last one, or undefined if there is none. */
export function readSettingsArgument(words: readonly string[]): SettingsArgument | undefined {
  const value = findOptions(words, '--settings').at(-1);
  if (value === undefined) return undefined;
  const isInline = value.trimStart().startsWith('{');
  const parsed = parseJsonText(isInline ? value : readText(value));
  return {
    source: isInline ? '--settings' : value,
    settings: parsed === undefined ? undefined : mapOf(parsed),
  };
}
