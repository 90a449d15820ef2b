// Reads the user's Codex configuration.

import { homedir } from 'node:os';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { readConfigValues } from '../../command/config-values.ts';
import { readText } from '../../command/local-files.ts';

/** `value` is the content of a string, or else the value as it is written. */
type CodexSetting = { readonly value: string; readonly isTopLevel: boolean };

/** The folder of the user's Codex configuration. */
export function codexHome(env: NodeJS.ProcessEnv): string {
  return env.CODEX_HOME || join(env.HOME || homedir(), '.codex');
}

/** The path of the configuration file, whether or not it exists. */
export function codexConfigFile(env: NodeJS.ProcessEnv): string {
  return join(codexHome(env), 'config.toml');
}

/** Returns the settings with this key in all tables, or undefined if a syntax error may hide one. */
export function findCodexSettings(env: NodeJS.ProcessEnv, key: string): CodexSetting[] | undefined {
  const config = readText(codexConfigFile(env));
  // Few files have these keys, so most runs start without loading the parser.
  if (!config.includes(key)) return [];
  return attempt(() => readConfigValues(config, 'toml'))
    ?.filter(({ path }) => path.at(-1) === key)
    .map(({ path, text, start, end }) => ({
      value: text ?? config.slice(start, end),
      isTopLevel: path.length === 1,
    }));
}
