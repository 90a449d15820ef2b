// Finds local settings that would make an agent bypass the sidecar. Does not execute any program.

import { codexConfigFile, findCodexSettings } from '../../run/clients/codex-config.ts';
import { readEnvFiles } from '../../run/env-files.ts';
import { findOwnAddresses } from '../../run/own-addresses.ts';
import type { CheckFinding } from '../check.ts';
import type { LaptopCheck } from './laptop.ts';

export const CLIENT_CHECKS: readonly LaptopCheck[] = [
  {
    name: 'client-bypasses',
    severity: 'risk',
    find: ({ env }) => [...checkCodex(env), ...checkClaudeCode(env)],
  },
  {
    name: 'base-url-in-file',
    severity: 'risk',
    find: ({ env }) =>
      findOwnAddresses(readEnvFiles([], env), { env })
        .filter(({ variable, url }) => url === undefined && !env[variable])
        .map(({ variable, file = '' }) => ({
          where: file,
          problem: `${variable} in this file is not a plain URL, so calls to that address are not captured`,
          fix: `export ${variable} before flyball run`,
        })),
  },
];

function checkCodex(env: NodeJS.ProcessEnv): CheckFinding[] {
  const where = codexConfigFile(env);
  const settings = findCodexSettings(env, 'model_provider');
  if (settings === undefined)
    return [{ where, problem: "failed to parse Codex's configuration", fix: "check the file's TOML syntax" }];
  const problem = 'Codex uses the base_url of the custom model_provider';
  return settings.some(({ value, isTopLevel }) => isTopLevel && value !== 'openai')
    ? [{ where, problem, fix: 'remove model_provider, and set openai_base_url to its URL' }]
    : [];
}

/** Checks Claude Code's settings. It is a native program, so only its HTTPS traffic can be captured. */
function checkClaudeCode(env: NodeJS.ProcessEnv): CheckFinding[] {
  return findOwnAddresses(readEnvFiles(['claude'], env), { env })
    .filter(({ file, url }) => file?.endsWith('.json') && url?.protocol !== 'https:')
    .map(({ variable, file = '' }) => ({
      where: file,
      problem: `Claude Code reads ${variable} from this file, and its calls without TLS are not captured`,
      fix: `remove the setting from the file, and export ${variable} before flyball run`,
    }));
}
