// The known agents as a person uses them: how each is set up, started and left.

import { resolve } from 'node:path';
import type { ClientSetup } from '../run-client.ts';

/** The folder where the Makefile installs only Claude Code and Codex, for the system tier. */
export const CI_FOLDER = resolve('.cache/ci-clients');

/** An agent with a terminal UI. `$HOME` in the text of a file stands for the home folder. */
export type TerminalAgent = ClientSetup & {
  readonly name: string;
  /** The name of its package on npm or PyPI. */
  readonly id: string;
  /** The path of its executable in the folder of the installed agents. It goes into PATH as the command's first word. */
  readonly program: string;
  readonly command: readonly [string, ...string[]];
  /** Matches the screen once the agent accepts a prompt. */
  readonly ready: RegExp;
  /** What to enter to end it. */
  readonly quit: string;
  /** A shell line that starts its background server, if using the agent does not. It ends once the server is ready. */
  readonly startServer?: string;
};

const ANTHROPIC_KEY = 'sk-ant-dummy-0123456789abcdef';

export const CLAUDE_CODE: TerminalAgent = {
  name: 'Claude Code',
  id: '@anthropic-ai/claude-code',
  program: `node_modules/@anthropic-ai/claude-code-linux-${process.arch}/claude`,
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
  quit: '/exit',
  startServer: 'claude --bg',
};

export const CODEX: TerminalAgent = {
  name: 'Codex',
  id: '@openai/codex',
  program: 'node_modules/.bin/codex',
  command: ['codex'],
  files: {
    '.codex/auth.json': JSON.stringify({ auth_mode: 'apikey', OPENAI_API_KEY: 'sk-dummy' }),
    '.codex/config.toml': '[projects."$HOME/project"]\ntrust_level = "trusted"\n',
  },
  ready: /^› /m,
  quit: '/quit',
};

export const TERMINAL_AGENTS: readonly TerminalAgent[] = [CLAUDE_CODE, CODEX];
