// The agent programs and SDKs that need special handling. Any other client gets the default behavior: it finds its
// sidecar through the base URL variables, its calls are held as its limits allow, and denials use its provider's
// format.
//
// A client with `commands` is a known agent. Such agents enable features based on their provider's address, so `flyball
// run` leaves the address unchanged and captures their calls instead.

import { rememberLast } from '../../core/common/remember-last.ts';
import { DENY_CLASSES, type DenyClass } from '../../core/denial/denial.ts';
import type { LongDenials } from './call-settings.ts';
import { OWN_HOSTS } from './own-hosts.ts';

/** One program or SDK. */
export type Client = {
  readonly name: string;
  /** The commands and package names that start it. Empty for a library. */
  readonly commands: readonly string[];
  /** Matches the `User-Agent` of its calls. Omitted if its calls need no special handling. */
  readonly userAgent?: RegExp;
  /**
   * Identifies a client that sends the `User-Agent` of a library. Both that header and a snippet of the system prompt
   * must match.
   */
  readonly instructions?: { readonly userAgent: RegExp; readonly text: Buffer };
  /**
   * The files that the client loads variables from, in dotenv format or under `env` in JSON. A path may start with `~`
   * or `$VARIABLE`.
   */
  readonly envFiles?: readonly string[];
  /** Maps the client's own base URL variables to their providers. */
  readonly baseUrlVariables?: Readonly<Record<string, string>>;
  /** Maps each supported cloud to two variables: one that selects the cloud, and one that sets its base URL. */
  readonly clouds?: Readonly<Record<string, readonly [selector: string, baseUrl: string]>>;
  /**
   * Instructions for pointing the client to the sidecar if environment variables do not work. They are shown when a
   * command made no calls through the sidecar.
   */
  readonly lead?: string;
  /**
   * The weaker of `hooks` and `all` that governs the agent in a pod, if the base URL variables do not. A test compares
   * it with the results of `make clients TABLE=pods`.
   */
  readonly needsCapture?: 'hooks' | 'all';
  /** The agent's own variable for its CA file, if it ignores SSL_CERT_DIR. */
  readonly caVariable?: string;
  /** Variables that locate the agent's own files, and so identify a container that runs it. */
  readonly homeVariables?: readonly string[];
  /** Maximum hold time for calls that declare no deadline. If omitted, the default applies. */
  readonly holdMs?: number;
  /** The client's default timeout, if it does not declare it and it is shorter than that of Node's `fetch`. */
  readonly timeoutMs?: number;
  /**
   * Set if the client drops a denied call or sleeps silently. `holdMs` then applies to every wait, not only to waits
   * for in-flight calls.
   */
  readonly prefersHold?: true;
  /** A provider that the client also contacts directly for non-model traffic, regardless of its base URL. */
  readonly alsoConnectsTo?: string;
  /**
   * The hosts that the agent contacts for its own updates, plugins and telemetry. The text summary of a run does not
   * advise governing them.
   */
  readonly ownHosts?: readonly string[];
  /** Set if Ctrl-Z does not suspend the agent while it shows a denial, so that a run must not suggest it. */
  readonly ignoresCtrlZ?: true;
  /** Overrides the format of denials where the client would otherwise hide the message. */
  readonly denials?: Readonly<Partial<Record<DenyClass, DenialForm>>>;
  /** Set if `--long-denials retry` turns `denials` off. */
  readonly hasOptionalDenials?: true;
};

/** Overrides or extends the default denial format. */
export type DenialForm = {
  readonly status?: number;
  /** Overrides the status code for Bedrock only. */
  readonly statusAtBedrock?: number;
  /** The `type` of the error. */
  readonly type?: string;
  /** The `code` of the error, in an API where that is a string. */
  readonly code?: string;
  /** Whether the message begins with a plain sentence, because a person reads it. */
  readonly hasLead?: true;
  /** A sentence to prepend to the default message. */
  readonly firstWords?: string;
  /** Maximum message length when `firstWords` is set, for a client that drops longer messages. */
  readonly maxLength?: number;
  /** Whether the error's `code` is the numeric HTTP status. */
  readonly hasNumericCode?: true;
  /** Whether to omit the `Retry-After` header. The message and body still include the wait time. */
  readonly omitsRetryAfter?: true;
  /** Additional headers. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The name of the error field that carries the retry time, in Unix seconds. */
  readonly resetField?: string;
  /** The name of a header that the client displays as part of its error message. */
  readonly textHeader?: string;
};

/** With its default settings, every client in the table waits longer than this for a response. */
const LONG_HOLD_MS = 60_000;

/**
 * The maximum hold time for libraries. It is shorter, because a program may set a short deadline without declaring it.
 */
const LIBRARY_HOLD_MS = 20_000;

const USAGE_LIMIT: DenialForm = {
  type: 'usage_limit_reached',
  resetField: 'resets_at',
  textHeader: 'x-codex-promo-message',
};

/** Headers that Claude Code reads behind a gateway. Without them, it tells the user that the limit is not their own. */
const OWN_LIMIT: DenialForm = {
  // Use 429 for Bedrock too, where Claude Code treats a 400 as an unavailable model and tries older ones.
  status: 429,
  headers: {
    'anthropic-ratelimit-unified-status': 'rejected',
    'anthropic-ratelimit-unified-overage-disabled-reason': 'org_spend_cap_reached',
  },
};

/** After a 401 or 403 from Bedrock, Claude Code refreshes its credentials and silently retries for minutes. */
const NOT_OF_CREDENTIALS: DenialForm = { statusAtBedrock: 400 };

const STOPS: DenialForm = { status: 403, type: 'insufficient_quota' };

/**
 * opencode retries five times if the body contains digits such as 429 or 500, and amounts and IDs can contain them.
 * This header keeps it from sleeping between those retries, so every class that must not be retried needs it.
 */
const NO_SLEEP: DenialForm = { headers: { 'retry-after-ms': '1' } };

/**
 * After a 429, OpenClaw sleeps for the full wait unless the message contains "usage limit", and shows the message if it
 * contains "quota". For Gemini it reads only the first 220 characters.
 */
const LONG_WINDOW: DenialForm = { firstWords: 'Usage limit: quota exceeded.' };

/**
 * For `insufficient_quota`, OpenClaw tells the user to top up the provider account. If a message exceeds 300
 * characters, it shows only "API rate limit reached". For Gemini, it adds 90 characters that count toward this limit.
 * It also hides an Anthropic message that has a `Retry-After` header, because it appends the header to the JSON before
 * parsing.
 */
const NOT_OF_BILLING: DenialForm = {
  ...LONG_WINDOW,
  type: 'rate_limit_error',
  code: 'rate_limit_exceeded',
  maxLength: 210,
  omitsRetryAfter: true,
};

/** After a 403, OpenClaw reports an authentication failure and drops the message. */
const NOT_OF_AUTHENTICATION: DenialForm = {
  ...NOT_OF_BILLING,
  status: 429,
  firstWords: 'Usage limit: no quota for this call.',
};

/**
 * After a 429 Hermes sleeps for up to ten minutes, three times. After a 402 or 403 it assumes the key is bad and stops
 * using it.
 */
const NOT_RETRIED: DenialForm = { status: 422, type: 'invalid_request_error', code: 'limit_reached' };

const BAD_REQUEST: DenialForm = { ...NOT_RETRIED, status: 400 };

/** OpenClaw is recognized by its system prompt. */
export const OPENCLAW: Client = {
  name: 'OpenClaw',
  commands: ['openclaw'],
  needsCapture: 'hooks',
  homeVariables: ['OPENCLAW_HOME', 'OPENCLAW_STATE_DIR', 'OPENCLAW_CONFIG_DIR', 'OPENCLAW_CONFIG_PATH'],
  ignoresCtrlZ: true,
  ownHosts: OWN_HOSTS.openclaw,
  envFiles: ['.env', '~/.openclaw/.env'],
  denials: { DEFERRED: NOT_OF_BILLING, EXHAUSTED: NOT_OF_BILLING, FORBIDDEN: NOT_OF_AUTHENTICATION },
};

/** Codex reads its base URL only from a configuration key, which arguments can set. */
export const CODEX = {
  name: 'Codex',
  commands: ['codex', '@openai/codex'],
  needsCapture: 'all',
  userAgent: /^codex/i,
  envFiles: ['~/.codex/.env', '$CODEX_HOME/.env'],
  ownHosts: OWN_HOSTS.codex,
  key: 'openai_base_url',
  lead: 'Codex reads its base URL from its own configuration: start it with -c openai_base_url=$OPENAI_BASE_URL',
  holdMs: LONG_HOLD_MS,
  // For `insufficient_quota`, Codex shows "Quota exceeded" and drops the error message.
  denials: { DEFERRED: USAGE_LIMIT, EXHAUSTED: USAGE_LIMIT },
} as const satisfies Client & { readonly key: string };

/**
 * If no sign-in method is configured, setting a base URL makes Gemini CLI select a method that it does not recognize.
 * It then exits (seen with 0.72).
 */
export const GEMINI_CLI = {
  name: 'Gemini CLI',
  commands: ['gemini', '@google/gemini-cli'],
  ignoresCtrlZ: true,
  ownHosts: OWN_HOSTS.gemini,
  envFiles: ['.env', '.gemini/.env', '~/.gemini/.env', '~/.env'],
  lead:
    'Gemini CLI uses a base URL only if its settings select API key authentication: ' +
    'add {"security":{"auth":{"selectedType":"gemini-api-key"}}} to ~/.gemini/settings.json',
} as const satisfies Client;

export const CLAUDE_CODE: Client = {
  name: 'Claude Code, Claude Agent SDK',
  commands: ['claude', '@anthropic-ai/claude-code'],
  userAgent: /^claude-cli\//,
  envFiles: [
    '~/.claude.json',
    '$CLAUDE_CONFIG_DIR/.claude.json',
    '~/.claude/settings.json',
    '$CLAUDE_CONFIG_DIR/settings.json',
    '.claude/settings.json',
    '.claude/settings.local.json',
    '/etc/claude-code/managed-settings.json',
    '/Library/Application Support/ClaudeCode/managed-settings.json',
  ],
  clouds: {
    Bedrock: ['CLAUDE_CODE_USE_BEDROCK', 'ANTHROPIC_BEDROCK_BASE_URL'],
    Foundry: ['CLAUDE_CODE_USE_FOUNDRY', 'ANTHROPIC_FOUNDRY_BASE_URL'],
  },
  // Claude Code connects directly for feature flags, telemetry and WebFetch checks: see "Enterprise network
  // configuration" in its manual.
  alsoConnectsTo: 'anthropic',
  ownHosts: OWN_HOSTS.claude,
  // Claude Code replaces the message of a 413 with one about images.
  denials: {
    TOO_LARGE: { type: 'billing_error', ...OWN_LIMIT },
    DEFERRED: OWN_LIMIT,
    EXHAUSTED: OWN_LIMIT,
    FORBIDDEN: NOT_OF_CREDENTIALS,
    UNAUTHENTICATED: NOT_OF_CREDENTIALS,
  },
};

export const CLIENTS: readonly Client[] = [
  CODEX,
  GEMINI_CLI,
  CLAUDE_CODE,
  {
    name: 'Cline',
    commands: ['cline'],
    needsCapture: 'all',
    ignoresCtrlZ: true,
    ownHosts: OWN_HOSTS.cline,
    lead: 'Cline ignores base URL variables: use capture mode all to govern its calls',
  },
  {
    name: 'Copilot CLI',
    commands: ['copilot', '@github/copilot'],
    needsCapture: 'all',
    ownHosts: OWN_HOSTS.copilot,
    instructions: {
      userAgent: /^(?:OpenAI|Anthropic)\/JS|copilot/i,
      text: Buffer.from('You are the GitHub Copilot CLI'),
    },
    // After a 403, the client reports an authentication failure and drops the message.
    denials: { FORBIDDEN: { status: 400 } },
    baseUrlVariables: { COPILOT_PROVIDER_BASE_URL: 'openai' },
    lead: 'Copilot CLI ignores the base URL variables of SDKs: use capture mode all to govern its calls',
  },
  {
    name: 'Hermes Agent',
    commands: ['hermes', 'hermes-agent'],
    needsCapture: 'hooks',
    caVariable: 'HERMES_CA_BUNDLE',
    ownHosts: OWN_HOSTS.hermes,
    instructions: {
      // On a Claude subscription, it replaces "Hermes Agent" with "Claude Code".
      userAgent: /^(?:OpenAI|Anthropic)\/Python|^claude-code\/|^hermes|Hermes Agent/i,
      text: Buffer.from('When the user needs help with Hermes itself'),
    },
    envFiles: ['.env', '~/.hermes/.env'],
    denials: { DEFERRED: NOT_RETRIED, EXHAUSTED: NOT_RETRIED, FORBIDDEN: NOT_RETRIED },
  },
  {
    name: "smolagents' agents",
    commands: [],
    instructions: {
      userAgent: /^OpenAI\/Python/,
      text: Buffer.from('You are an expert assistant who can solve any task using'),
    },
    // The client silently sleeps for minutes if the text of an error contains "429" or "rate_limit".
    denials: { DEFERRED: NOT_RETRIED, EXHAUSTED: NOT_RETRIED },
    hasOptionalDenials: true,
  },
  {
    name: 'pi',
    commands: ['pi', '@mariozechner/pi-coding-agent'],
    needsCapture: 'hooks',
    userAgent: /^pi \(/,
    instructions: {
      // On a Claude subscription, it sends the `User-Agent` of Claude Code, but without the part in parentheses.
      userAgent: /^(?:OpenAI|Anthropic)\/JS|^claude-cli\/\S+$/,
      text: Buffer.from('You are an expert coding assistant operating inside pi,'),
    },
    // The client retries three times if the text of an error contains "429" or "rate_limit".
    denials: { DEFERRED: NOT_RETRIED, EXHAUSTED: NOT_RETRIED },
    hasOptionalDenials: true,
    ownHosts: OWN_HOSTS.pi,
  },
  {
    name: 'opencode',
    commands: ['opencode', 'opencode-ai'],
    needsCapture: 'all',
    ownHosts: OWN_HOSTS.opencode,
    userAgent: /^opencode\//,
    holdMs: LONG_HOLD_MS,
    prefersHold: true,
    // After a 429, the client silently sleeps for the full wait, however long.
    denials: {
      DEFERRED: { ...STOPS, ...NO_SLEEP },
      EXHAUSTED: { ...STOPS, ...NO_SLEEP },
      TOO_LARGE: NO_SLEEP,
      FORBIDDEN: NO_SLEEP,
      INVALID: NO_SLEEP,
      UNAUTHENTICATED: NO_SLEEP,
    },
  },
  {
    name: 'Qwen Code',
    commands: ['qwen', '@qwen-code/qwen-code'],
    ignoresCtrlZ: true,
    ownHosts: OWN_HOSTS.qwen,
    userAgent: /^QwenCode\//,
    envFiles: ['.env', '.qwen/.env', '~/.qwen/.env', '~/.env'],
    // After a 429, the client silently sleeps for the full wait, however long.
    denials: { DEFERRED: STOPS, EXHAUSTED: STOPS },
  },
  OPENCLAW,
  {
    name: 'Programs that use undici, including OpenClaw when it omits its system prompt',
    commands: [],
    userAgent: /^undici$/,
    denials: { DEFERRED: LONG_WINDOW, EXHAUSTED: LONG_WINDOW },
  },
  {
    name: 'google-genai',
    commands: [],
    userAgent: /^google-genai-sdk\//,
    holdMs: LONG_HOLD_MS,
    prefersHold: true,
  },
  {
    name: 'aider',
    commands: ['aider', 'aider-chat'],
    needsCapture: 'hooks',
    caVariable: 'SSL_VERIFY',
    ownHosts: OWN_HOSTS.aider,
    envFiles: ['.env', '~/.env'],
    baseUrlVariables: { GEMINI_API_BASE: 'gemini' },
    instructions: {
      userAgent: /^litellm\/|^OpenAI\/Python/,
      text: Buffer.from('Respect and use existing conventions, libraries, etc that are already present'),
    },
    holdMs: LONG_HOLD_MS,
    prefersHold: true,
    // The client retries for a minute after any error but a bad request.
    denials: { DEFERRED: BAD_REQUEST, EXHAUSTED: BAD_REQUEST },
    hasOptionalDenials: true,
  },
  {
    // LiteLLM retries only for OpenAI, where it uses the SDK. It times out after 600 s.
    name: 'LiteLLM',
    commands: [],
    userAgent: /^litellm\//,
    holdMs: LONG_HOLD_MS,
    prefersHold: true,
  },
  {
    name: 'Ollama SDKs',
    commands: [],
    userAgent: /^ollama-(js|python)\//,
    holdMs: LONG_HOLD_MS,
    prefersHold: true,
  },
  {
    name: 'Mistral SDKs',
    commands: [],
    userAgent: /^mistral-client-/,
    holdMs: LIBRARY_HOLD_MS,
    prefersHold: true,
  },
  {
    name: 'OpenRouter SDKs',
    commands: [],
    userAgent: /^speakeasy-sdk\/.* @?openrouter/,
    // These SDKs validate errors, and drop the message if the code is not a number.
    denials: Object.fromEntries(DENY_CLASSES.map((denyClass) => [denyClass, { hasNumericCode: true }])),
  },
  {
    // These SDKs wait a few seconds at most before a retry, regardless of the requested delay.
    name: 'AWS SDKs: boto3, JavaScript',
    commands: [],
    userAgent: /^(Boto3|Botocore|aws-sdk-js)\//,
    timeoutMs: 60_000,
    holdMs: LIBRARY_HOLD_MS,
    prefersHold: true,
  },
  {
    name: 'Mastra, and other programs that call Vercel AI SDK models directly',
    commands: [],
    userAgent: /^ai-sdk-/,
    holdMs: LONG_HOLD_MS,
    prefersHold: true,
  },
  {
    // LangChain4j retries twice within two seconds, regardless of the requested delay.
    name: 'LangChain4j',
    commands: [],
    userAgent: /^langchain4j/i,
    timeoutMs: 60_000,
    holdMs: LIBRARY_HOLD_MS,
    prefersHold: true,
  },
  { name: 'Vercel AI SDK', commands: [], userAgent: /^ai\//, holdMs: LIBRARY_HOLD_MS },
  {
    name: 'OpenAI SDK for JavaScript, also when used by LangChain or the OpenAI Agents SDK',
    commands: [],
    userAgent: /^(OpenAI\/JS|Agents\/JavaScript|langchainjs-openai)/,
    holdMs: LIBRARY_HOLD_MS,
  },
];

/**
 * Returns the client that a command-line word refers to, such as `/usr/bin/codex` or `@openai/codex@latest`. Returns
 * undefined for an unknown program.
 */
export function clientOfWord(word: string): Client | undefined {
  if (/[=:]/.test(word)) return undefined; // Options and URLs are never commands, regardless of their suffix.
  const name = word.replace(/(?<=.)@[^@/]*$/, '');
  return CLIENTS.find(
    ({ commands }) => commands.includes(name) || commands.includes(name.replace(/^.*\//, '')),
  );
}

/**
 * Returns a hint on how to point the command's agent to the sidecar. Returns undefined if no client on the command line
 * needs such a hint.
 */
export function setupHintOf(words: readonly string[]): string | undefined {
  return clientsOfCommand(words).find(({ lead }) => lead !== undefined)?.lead;
}

/** Returns the clients that a command line names, also inside a shell script. */
export function clientsOfCommand(words: readonly string[]): Client[] {
  // Separators are kept, so that a command is not taken for the value of the previous command's last option.
  const parts = words.flatMap((word) => word.match(/[;&|\n]|[^\s;&|()'"]+/g) ?? []);
  // Skip option values, because a provider can have the same name as a client, as in `--provider gemini`.
  // npx's `--yes` takes no value.
  const programs = parts.filter((_, at) => !/^--(?!yes$)\w/.test(parts[at - 1] ?? ''));
  return programs.flatMap((word) => clientOfWord(word) ?? []);
}

/** The client that makes a call, by its `User-Agent`; undefined if unknown. */
export const clientOfCall = rememberLast((userAgent: string | undefined): Client | undefined =>
  userAgent === undefined ? undefined : CLIENTS.find((client) => client.userAgent?.test(userAgent)),
);

/** Returns the client's format for this class of denials, or undefined if it gets the default format. */
export function denialFormOf(
  client: Client | undefined,
  denyClass: DenyClass,
  longDenials: LongDenials | undefined,
): DenialForm | undefined {
  const form =
    longDenials === 'retry' && client?.hasOptionalDenials ? undefined : client?.denials?.[denyClass];
  // A client with a maximum length has no room for another sentence.
  return client?.commands.length && form?.maxLength === undefined ? { ...form, hasLead: true } : form;
}
