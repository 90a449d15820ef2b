// The agents of the terminal table, signed in to a made-up subscription account instead of using an API key.

import { CHATGPT_SIGN_IN } from '../../cli/capture/chatgpt.ts';
import { CLAUDE_CODE, CODEX, type TerminalAgent } from './agents.ts';

/** `command` and `env` replace those of the agent, and `files` are added to its files. */
export type SignIn = Partial<Pick<TerminalAgent, 'command' | 'env' | 'files' | 'ready'>> & {
  readonly plan: 'Claude' | 'ChatGPT';
  /** Whether the provider refuses WebSockets, so that the agent falls back to HTTP. */
  readonly refusesSockets?: true;
  /** A glob in the home folder: the JSON files in which the agent records the plan's windows. */
  readonly readings?: string;
  /** A shell line that runs the agent without its UI, on the prompt that is appended. */
  readonly headless?: string;
  /** Whether the agent sends its token as an API key. Flyball never reports such a call as covered by a plan. */
  readonly sendsTokenAsKey?: boolean;
};

const CLAUDE_TOKEN = 'sk-ant-oat01-dummy';
const EXPIRES_MS = Date.UTC(2100, 0);

const CLAUDE_CODE_SIGN_IN: SignIn = {
  plan: 'Claude',
  files: {
    '.claude.json': JSON.stringify({
      ...JSON.parse(CLAUDE_CODE.files?.['.claude.json'] ?? ''),
      oauthAccount: {
        accountUuid: 'aaaaaaaa-1111-4111-8111-111111111111',
        organizationUuid: 'bbbbbbbb-1111-4111-8111-111111111111',
        emailAddress: 'user@example.com',
      },
    }),
    '.claude/.credentials.json': JSON.stringify({
      claudeAiOauth: {
        accessToken: CLAUDE_TOKEN,
        refreshToken: 'dummy',
        expiresAt: EXPIRES_MS,
        scopes: ['user:inference', 'user:profile'],
        subscriptionType: 'max',
      },
    }),
    '.claude/settings.json': JSON.stringify({
      statusLine: { type: 'command', command: 'cat >>~/status-line' },
    }),
  },
  readings: 'status-line',
  headless: 'claude -p',
};

const CODEX_SIGN_IN: SignIn = {
  plan: 'ChatGPT',
  files: { '.codex/auth.json': JSON.stringify(CHATGPT_SIGN_IN) },
  readings: '.codex/sessions/*/*/*/*.jsonl',
  headless: 'codex exec --skip-git-repo-check',
};

const CHATGPT_OAUTH = {
  type: 'oauth',
  access: CHATGPT_SIGN_IN.tokens.access_token,
  refresh: 'dummy',
  expires: EXPIRES_MS,
  accountId: CHATGPT_SIGN_IN.tokens.account_id,
};

/** By the agent's name. */
export const SIGN_INS: Readonly<Record<string, readonly SignIn[]>> = {
  [CLAUDE_CODE.name]: [CLAUDE_CODE_SIGN_IN],
  [CODEX.name]: [CODEX_SIGN_IN, { ...CODEX_SIGN_IN, refusesSockets: true }],
  opencode: [
    {
      plan: 'ChatGPT',
      command: ['opencode', '--model', 'openai/gpt-5.5'],
      files: { '.local/share/opencode/auth.json': JSON.stringify({ openai: CHATGPT_OAUTH }) },
    },
  ],
  Hermes: [{ plan: 'Claude', env: { ANTHROPIC_TOKEN: CLAUDE_TOKEN } }],
  pi: [
    {
      plan: 'ChatGPT',
      command: ['pi', '--model', 'openai-codex/gpt-5.5'],
      ready: /gpt-5\.5/,
      files: { '.pi/agent/auth.json': JSON.stringify({ 'openai-codex': CHATGPT_OAUTH }) },
    },
    {
      plan: 'Claude',
      command: ['pi', '--model', 'anthropic/claude-sonnet-4-5'],
      ready: /claude-sonnet/,
      env: { ANTHROPIC_OAUTH_TOKEN: CLAUDE_TOKEN },
    },
  ],
  aider: [{ plan: 'Claude', env: { ANTHROPIC_API_KEY: CLAUDE_TOKEN }, sendsTokenAsKey: true }],
  OpenClaw: [{ plan: 'Claude', env: { ANTHROPIC_OAUTH_TOKEN: CLAUDE_TOKEN } }],
};
