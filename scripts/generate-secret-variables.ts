// Lists the variables of all settings that are marked as secret. A process then removes them from its environment
// without loading the settings of the other commands.
// Run: node scripts/generate-secret-variables.ts

import { writeFileSync } from 'node:fs';
import { loadCommands } from '../cli/commands.ts';
import type { SettingParser } from '../lib/runtime/setting-parsers.ts';

const rows = (await loadCommands(undefined)).flatMap(({ table }) => Object.values(table));

function variablesWhere(isMarked: (parser: SettingParser<unknown>) => boolean): string[] {
  const names = rows.filter(({ parser }) => isMarked(parser)).flatMap(({ env }) => env ?? []);
  return [...new Set(names)].sort();
}

const marked = {
  secrets: variablesWhere(({ secret }) => secret),
  urls: variablesWhere(({ secret, urls }) => !secret && urls === 'credential'),
};
writeFileSync(
  new URL('../lib/agent-env/secret-variables.json', import.meta.url),
  `${JSON.stringify(marked, undefined, 2)}\n`,
);
