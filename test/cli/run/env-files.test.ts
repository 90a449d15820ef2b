// Which env files `flyball run` finds for a command.

import { expect, it, onTestFinished } from 'vitest';
import { readEnvFiles } from '../../../cli/run/env-files.ts';
import { folderOf } from '../../temporary-folder.ts';

const GATEWAY = 'OPENAI_BASE_URL=https://gateway.test\n';
const SETTINGS = '{"env":{"OPENAI_BASE_URL":"https://gateway.test"}}';

/** Returns the base URLs that are found for a command that starts in the folder `app`. */
function findUrls(line: string, files: Record<string, string>, env = {}): readonly unknown[] {
  const [before, folder] = [process.cwd(), folderOf({ 'app/main.py': '', ...files })];
  process.chdir(folder.pathOf('app'));
  onTestFinished(() => process.chdir(before));
  return readEnvFiles(line.split(' '), env).flatMap(({ variables }) => variables.OPENAI_BASE_URL ?? []);
}

it.each<[string, string, Record<string, string>, object?]>([
  ['in a parent folder', 'python main.py', { '.env': GATEWAY }],
  [
    'above a virtual environment named .env',
    'python main.py',
    { '.env': GATEWAY, 'app/.env/pyvenv.cfg': '' },
  ],
  ['above the script', 'python ../bot/src/a.py', { 'bot/src/a.py': '', 'bot/.env': GATEWAY }],
  ['in the package of -m', 'python -m bot', { 'app/bot/__main__.py': '', 'app/bot/.env': GATEWAY }],
  ['beside the module of a server', 'uvicorn bot.api:app', { 'app/bot/api.py': '', 'app/bot/.env': GATEWAY }],
  [
    'that an imported Python module names',
    'python main.py',
    {
      'app/main.py': 'from bot import api',
      'app/bot/api.py': 'from .config import settings',
      'app/bot/config.py': 'SettingsConfigDict(env_file="prod.env", env_file_depth=1)',
      'prod.env': GATEWAY,
    },
  ],
  [
    'that an imported JavaScript module names',
    'node main.js',
    {
      'app/main.js': "require('./config')",
      'app/config.js': "config({ path: 'etc/.env.prod' })",
      'app/etc/.env.prod': GATEWAY,
    },
  ],
  ['in DOTENV_CONFIG_PATH', 'node main.js', { 'app/vars': GATEWAY }, { DOTENV_CONFIG_PATH: 'vars' }],
  ['in DOTENV_PATH on the command line', 'env DOTENV_PATH=vars node main.js', { 'app/vars': GATEWAY }],
  ['that the dotenv command loads', 'dotenv -f .env.prod run bot', { 'app/.env.prod': GATEWAY }],
  [
    'with colons',
    'node main.js',
    { 'app/.env': 'KEY: a=b\r\nexport OPENAI_BASE_URL:\t"https://gateway.test" # c' },
  ],
  ['with a colon in another line', 'node main.js', { 'app/.env': `KEY: a\n${GATEWAY}` }],
  ['in the last --settings', 'claude --settings a --settings=b', { 'app/b': SETTINGS }],
  ["in Claude Code's global configuration", 'claude', { '.claude.json': SETTINGS }, { HOME: '..' }],
  ['in 5 MB of configuration', 'claude', { '.claude.json': SETTINGS.padEnd(5e6) }, { HOME: '..' }],
  ['once in the home folder', 'claude', { 'app/.claude/settings.json': SETTINGS }, { HOME: '../app' }],
  ['inside --settings', `npx @anthropic-ai/claude-code --settings ${SETTINGS}`, {}],
  ['with names in lower case', 'python main.py', { 'app/.env': GATEWAY.toLowerCase() }],
  [
    'with references',
    'python main.py',
    { 'app/.env': `HOST=gateway\nOPENAI_BASE_URL=https://\${HOST}.\${ZONE:-test}` },
  ],
])('finds an env file %s', (_, line, files, env = {}) => {
  expect(findUrls(line, files, env)).toEqual(['https://gateway.test']);
});

it('the nearest .env hides those above it', () => {
  expect(findUrls('python main.py', { '.env': GATEWAY, 'app/.env': '' })).toEqual([]);
});

it('parent folders are not searched for an agent that reads no .env', () => {
  expect(findUrls('claude', { '.env': GATEWAY })).toEqual([]);
});
