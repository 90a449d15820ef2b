// Finds the programs and files on this machine that would lead calls that bypass the sidecar. No program is started.

import { join } from 'node:path';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { GEMINI_CLI, setupHintOf } from '../../../lib/agent-env/clients.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { codexHome, isChatGptSignIn, isOnPath, readText } from '../../run/client-command.ts';
import { hasSignIn } from '../../run/gemini-cli.ts';
import type { CheckFinding } from '../check.ts';
import type { LaptopCheck } from './laptop.ts';

const URL_VARIABLES = PROVIDERS.flatMap(({ baseUrlVariables }) => baseUrlVariables);

export const CLIENT_CHECKS: readonly LaptopCheck[] = [
  {
    name: 'client-bypasses',
    severity: 'risk',
    find: ({ env }) => [...ofCodex(env), ...ofClaudeCode(env), ...ofGemini(env), ...ofCline(env)],
  },
  {
    name: 'base-url-in-file',
    severity: 'risk',
    find: ({ env }) => {
      const text = readText('.env');
      const isSet = (name: string): boolean =>
        new RegExp(`^\\s*(?:export\\s+)?${name}\\s*=\\s*[^\\s#]`, 'm').test(text);
      return URL_VARIABLES.filter((name) => isSet(name) && !env[name]).map((name) => ({
        where: '.env',
        problem: `flyball run does not see its ${name}: calls go to the provider's usual address, or past Flyball`,
        fix: `export ${name} before flyball run, and remove it from .env`,
      }));
    },
  },
];

function ofCodex(env: NodeJS.ProcessEnv): CheckFinding[] {
  const [auth = '', config = ''] = ['auth.json', 'config.toml'].map((name) => join(codexHome(env), name));
  const found: CheckFinding[] = [];
  const signIn = readText(auth);
  if (signIn !== '' && !env.CODEX_API_KEY && isChatGptSignIn(signIn)) {
    const problem = 'Codex is signed in with ChatGPT, and such calls are not governed';
    found.push({ where: auth, problem, fix: 'sign in to Codex with an API key' });
  }
  const [top = ''] = readText(config).split(/^\s*\[/m);
  if (/^\s*model_provider\s*=\s*["'](?!openai["'])/m.test(top)) {
    const problem = 'Codex uses the base_url of its own model_provider';
    found.push({
      where: config,
      problem,
      fix: 'remove model_provider, and write that URL as openai_base_url',
    });
  }
  return found;
}

function ofClaudeCode(env: NodeJS.ProcessEnv): CheckFinding[] {
  const home = env.CLAUDE_CONFIG_DIR || join(env.HOME ?? '', '.claude');
  return [join(home, 'settings.json'), '.claude/settings.json', '.claude/settings.local.json'].flatMap(
    (where) =>
      Object.keys(mapOf(mapOf(parseJsonText(readText(where))).env))
        .filter((name) => URL_VARIABLES.includes(name))
        .map((name) => ({
          where,
          problem: `Claude Code takes ${name} from there, in place of the one that flyball run sets`,
          fix: `remove it there, and export ${name} before flyball run`,
        })),
  );
}

function ofGemini(env: NodeJS.ProcessEnv): CheckFinding[] {
  if (!isOnPath('gemini', env.PATH) || hasSignIn(env, process.cwd())) return [];
  return [{ where: GEMINI_CLI.name, problem: 'its calls are not governed', fix: GEMINI_CLI.lead }];
}

function ofCline(env: NodeJS.ProcessEnv): CheckFinding[] {
  if (!isOnPath('cline', env.PATH)) return [];
  return [
    {
      where: 'Cline',
      problem: 'it reads no base URL from the environment',
      fix: setupHintOf(['cline']) ?? '',
    },
  ];
}
