// The known agents as a person uses them: how each is set up, started and left.

import { resolve } from 'node:path';
import type { TerminalSituation } from '../../../scripts/reference/clients.ts';
import { readNpmVersions, readPythonVersions } from '../packages.ts';
import { type ClientSetup, GEMINI_SETTINGS } from '../run-client.ts';

/** The folder where the Makefile installs only Claude Code and Codex, for the system tier. */
export const CI_FOLDER = resolve('.cache/ci-clients');

/** The folder of the newest published agents, for `LATEST=1`. */
export const LATEST_FOLDER = resolve('.cache/latest-clients');

/** An agent with a terminal UI. `$HOME` in the text of a file stands for the home folder. */
export type TerminalAgent = ClientSetup & {
  readonly name: string;
  /** The name of its package on npm or PyPI. */
  readonly id: string;
  /** The optional dependencies that it needs, in the syntax of pip. */
  readonly extras?: string;
  /** The pinned version. */
  readonly version: string;
  /** The path of its executable in the folder of the installed agents. It goes into PATH as the command's first word. */
  readonly program: string;
  readonly command: readonly [string, ...string[]];
  /** Matches the screen once the agent accepts a prompt. */
  readonly ready: RegExp;
  /** Whether a run shows its messages in the agent's status line instead of a banner. */
  readonly hasStatusLine?: true;
  /** What to enter to end it. */
  readonly quit: string;
  /** A shell line that starts its background server, if using the agent does not. It ends once the server is ready. */
  readonly startServer?: string;
  /** Keys that move a conversation to that server. */
  readonly toServer?: readonly string[];
  /** Other shell lines that start it, and must be governed too. `$INSTALLED` is the folder of the installed agents. */
  readonly otherStarts?: readonly string[];
  /** Shell lines that work only through the server, and must therefore fail under a run. */
  readonly needServer?: readonly string[];
  /** The situations that the agent does not allow even without Flyball, each with the reason. */
  readonly impossible?: Readonly<Partial<Record<TerminalSituation, string>>>;
};

type InstalledAgent = Pick<TerminalAgent, 'id' | 'version' | 'program'>;

function fromNpm(id: string, program: string): InstalledAgent {
  return { id, version: readNpmVersions()[id] ?? '', program: `node_modules/${program}` };
}

/** `name` is that of its command, and of its own virtual environment. */
function fromPypi(id: string, name: string): InstalledAgent {
  return {
    id,
    version: readPythonVersions(`capture/${name}.txt`).get(id) ?? '',
    program: `.${name}/bin/${name}`,
  };
}

const ANTHROPIC_KEY = 'sk-ant-dummy-0123456789abcdef';

export const CLAUDE_CODE: TerminalAgent = {
  name: 'Claude Code',
  ...fromNpm('@anthropic-ai/claude-code', `@anthropic-ai/claude-code-linux-${process.arch}/claude`),
  command: ['claude'],
  env: { ANTHROPIC_API_KEY: ANTHROPIC_KEY },
  files: {
    '.claude.json': JSON.stringify({
      hasCompletedOnboarding: true,
      customApiKeyResponses: { approved: [ANTHROPIC_KEY.slice(-20)], rejected: [] },
      projects: { '$HOME/project': { hasTrustDialogAccepted: true } },
    }),
  },
  ready: /^❯/m,
  hasStatusLine: true,
  quit: '/exit',
  startServer: 'claude --bg',
  toServer: ['Left', 'Enter'],
  // In the other order, Claude Code would ask whether a session from another base URL may go to Anthropic.
  otherStarts: ['claude --continue', 'sh -c claude'],
  needServer: ['claude --bg hello', 'claude agents'],
};

export const CODEX: TerminalAgent = {
  name: 'Codex',
  ...fromNpm('@openai/codex', '.bin/codex'),
  command: ['codex'],
  files: {
    '.codex/auth.json': JSON.stringify({ auth_mode: 'apikey', OPENAI_API_KEY: 'sk-dummy' }),
    '.codex/config.toml': '[projects."$HOME/project"]\ntrust_level = "trusted"\n',
  },
  ready: /^› /m,
  quit: '/quit',
  otherStarts: [
    'codex resume --last',
    'codex --no-daemon',
    'sh -c codex',
    `sh -c '"$INSTALLED/node_modules/.bin/codex"'`,
    'npx --prefix="$INSTALLED" --offline --no-update-notifier @openai/codex',
  ],
  needServer: ['codex --remote unix://', `sh -c 'codex --remote unix://'`],
};

/** Starts a server that stays in the foreground, and ends once it has printed `text`. */
const inBackground = (line: string, text: string): string =>
  `setsid ${line} >~/server.log 2>&1 & until grep -q '${text}' ~/server.log; do sleep 0.1; done`;

const OPENAI_KEY = { OPENAI_API_KEY: 'dummy' };

export const TERMINAL_AGENTS: readonly TerminalAgent[] = [
  CLAUDE_CODE,
  CODEX,
  {
    name: 'Gemini CLI',
    ...fromNpm('@google/gemini-cli', '.bin/gemini'),
    command: ['gemini', '--model', 'gemini-3-flash'],
    env: { GEMINI_API_KEY: 'dummy' },
    files: {
      '.gemini/settings.json': JSON.stringify({
        security: { ...GEMINI_SETTINGS.security, auth: { selectedType: 'gemini-api-key' } },
      }),
    },
    ready: /Type your message/,
    quit: '/quit',
  },
  {
    name: 'opencode',
    ...fromNpm('opencode-ai', `opencode-linux-${process.arch}/bin/opencode`),
    command: ['opencode', '--model', 'openai/gpt-5-mini'],
    env: OPENAI_KEY,
    ready: /Ask anything/,
    quit: '/exit',
    startServer: inBackground('opencode serve', 'listening'),
    needServer: ['opencode attach http://127.0.0.1:4096'],
  },
  {
    name: 'Cline',
    ...fromNpm('cline', '.bin/cline'),
    command: ['cline', '--provider', 'anthropic', '--key', 'dummy', '--model', 'claude-sonnet-4-5'],
    // At some starts, an advertisement covers the prompt.
    ready: /What can I do|any other key to close/,
    quit: '/quit',
    startServer: 'cline hub start',
    needServer: ['cline --zen hello'],
  },
  {
    name: 'Copilot CLI',
    ...fromNpm('@github/copilot', '.bin/copilot'),
    command: ['copilot', '--model', 'gpt-5-mini'],
    env: { COPILOT_PROVIDER_BASE_URL: 'https://api.openai.com/v1', COPILOT_PROVIDER_API_KEY: 'dummy' },
    files: { '.copilot/config.json': JSON.stringify({ trustedFolders: ['$HOME/project'] }) },
    ready: /commands/,
    quit: '/exit',
  },
  {
    name: 'Hermes',
    ...fromPypi('hermes-agent', 'hermes'),
    extras: '[anthropic]',
    command: ['hermes', 'chat', '--provider', 'anthropic', '--model', 'claude-sonnet-4-5'],
    env: { ANTHROPIC_API_KEY: ANTHROPIC_KEY },
    ready: /❯/,
    quit: '/quit',
    startServer: inBackground('env PYTHONUNBUFFERED=1 hermes gateway run', 'Gateway'),
  },
  {
    name: 'Qwen Code',
    ...fromNpm('@qwen-code/qwen-code', '.bin/qwen'),
    command: ['qwen', '--auth-type', 'openai', '--model', 'gpt-5-mini'],
    env: OPENAI_KEY,
    ready: /Type your message/,
    quit: '/quit',
    startServer: inBackground('qwen serve', 'listening'),
  },
  {
    name: 'pi',
    ...fromNpm('@mariozechner/pi-coding-agent', '.bin/pi'),
    command: ['pi', '--model', 'openai/gpt-5-mini'],
    env: OPENAI_KEY,
    ready: /gpt-5-mini/,
    quit: '/quit',
  },
  {
    name: 'aider',
    ...fromPypi('aider-chat', 'aider'),
    command: [
      'aider',
      '--model',
      'claude-sonnet-4-5',
      '--no-git',
      '--no-show-release-notes',
      '--no-analytics',
    ],
    env: { ANTHROPIC_API_KEY: ANTHROPIC_KEY },
    ready: /^\w*> /m,
    quit: '/exit',
  },
  {
    name: 'OpenClaw',
    ...fromNpm('openclaw', '.bin/openclaw'),
    command: ['openclaw', 'chat'],
    env: { ANTHROPIC_API_KEY: ANTHROPIC_KEY },
    files: {
      '.openclaw/openclaw.json': JSON.stringify({
        gateway: { mode: 'local', auth: { mode: 'token', token: 'dummy' } },
        agents: { defaults: { model: { primary: 'anthropic/claude-sonnet-4-6' }, skipBootstrap: true } },
      }),
    },
    ready: /idle/,
    quit: '/exit',
    needServer: ['openclaw', 'openclaw tui', 'openclaw agent --agent main --message hello'],
    impossible: { runFirst: 'one local session at a time', twoRuns: 'one local session at a time' },
  },
];
