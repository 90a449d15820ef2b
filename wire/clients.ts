// The table of clients: programs and SDKs that people run agents with, where they differ from the default. Any other finds its sidecar
// through the base URL variables of its provider, is held as its limits say, and is denied in the words of its provider.

import { rememberLast } from '../core/common/remember-last.ts';
import type { DenyClass } from '../core/denial/denial.ts';

/** One program or SDK. */
export type Client = {
  readonly name: string;
  /** Names of the command that starts it, its package among them; none where it is a library. */
  readonly commands: readonly string[];
  /** What its calls have in `User-Agent`; left out where that does not matter. */
  readonly userAgent?: RegExp;
  /** What leads it to the sidecar where variables do not; for a user whose command made no governed call. */
  readonly lead?: string;
  /** For how long its calls may be held where they announce no deadline, in milliseconds. Left out: a client like any other. */
  readonly holdMs?: number;
  /** A denied call is lost, or the client sleeps without a word: it is held as long for whatever it waits for, not for open calls alone. */
  readonly isHeldFirst?: true;
  /** The provider to which it connects directly for other things than models, whatever its base URL is. */
  readonly alsoConnectsTo?: string;
  /** Denials whose usual form loses our text. */
  readonly denials?: Readonly<Partial<Record<DenyClass, DenialForm>>>;
};

/** What a denial has in place of, or beside, its usual form. */
export type DenialForm = {
  readonly status?: number;
  /** `type` of the error. */
  readonly type?: string;
  /** Further headers. */
  readonly headers?: Readonly<Record<string, string>>;
  /** A field of the error that says when the call fits again, in Unix seconds. */
  readonly resetField?: string;
  /** The header whose text the client shows, within a sentence of its own. */
  readonly textHeader?: string;
};

/** Every client in the table has waited longer for an answer, as it comes. */
const LONG_HOLD_MS = 60_000;

/** For libraries: programs may set a shorter deadline, which is not announced. */
const LIBRARY_HOLD_MS = 20_000;

const USAGE_LIMIT: DenialForm = {
  type: 'usage_limit_reached',
  resetField: 'resets_at',
  textHeader: 'x-codex-promo-message',
};

/** What Claude Code reads behind a gateway; without them it says there that a limit is not the user's. */
const OWN_LIMIT: DenialForm = {
  headers: {
    'anthropic-ratelimit-unified-status': 'rejected',
    'anthropic-ratelimit-unified-overage-disabled-reason': 'org_spend_cap_reached',
  },
};

const STOPS: DenialForm = { status: 403, type: 'insufficient_quota' };

/** Codex reads its address from a configuration key alone, which arguments can set. */
export const CODEX = {
  name: 'Codex',
  commands: ['codex', '@openai/codex'],
  userAgent: /^codex/i,
  key: 'openai_base_url',
  lead: 'Codex reads its address from its own configuration: start it with -c openai_base_url=$OPENAI_BASE_URL',
  holdMs: LONG_HOLD_MS,
  // It shows "Quota exceeded" for `insufficient_quota`, and nothing of the error.
  denials: { DEFERRED: USAGE_LIMIT, EXHAUSTED: USAGE_LIMIT },
} as const satisfies Client & { readonly key: string };

/** Without a sign-in in its settings it takes a base URL for one of a kind that it does not know, and ends at once (seen with 0.72). */
export const GEMINI_CLI = {
  name: 'Gemini CLI',
  commands: ['gemini', '@google/gemini-cli'],
  lead:
    'Gemini CLI takes a base URL only where its settings choose an API key: ' +
    'write {"security":{"auth":{"selectedType":"gemini-api-key"}}} into ~/.gemini/settings.json',
} as const satisfies Client;

export const CLIENTS: readonly Client[] = [
  CODEX,
  GEMINI_CLI,
  {
    name: 'Claude Code, Claude Agent SDK',
    commands: ['claude', '@anthropic-ai/claude-code'],
    userAgent: /^claude-cli\//,
    // For feature flags, telemetry and checks of WebFetch, says "Enterprise network configuration" in its manual.
    alsoConnectsTo: 'anthropic',
    // It replaces the text of a 413 by one about images.
    denials: {
      TOO_LARGE: { status: 429, type: 'billing_error', ...OWN_LIMIT },
      DEFERRED: OWN_LIMIT,
      EXHAUSTED: OWN_LIMIT,
    },
  },
  {
    name: 'Cline',
    commands: ['cline'],
    lead:
      'Cline keeps its address in a configuration of its own: begin with ' +
      'cline auth -p openai -k KEY -m MODEL -b $OPENAI_BASE_URL --data-dir DIR, and start it with --data-dir DIR',
  },
  {
    name: 'opencode',
    commands: ['opencode', 'opencode-ai'],
    userAgent: /^opencode\//,
    holdMs: LONG_HOLD_MS,
    isHeldFirst: true,
    // It sleeps through any wait of a 429, and says nothing.
    denials: { DEFERRED: STOPS, EXHAUSTED: STOPS },
  },
  {
    name: 'google-genai',
    commands: [],
    userAgent: /^google-genai-sdk\//,
    holdMs: LONG_HOLD_MS,
    isHeldFirst: true,
  },
  {
    name: 'Mastra, and other programs that call the models of the Vercel AI SDK by themselves',
    commands: [],
    userAgent: /^ai-sdk-/,
    holdMs: LONG_HOLD_MS,
    isHeldFirst: true,
  },
  { name: 'Vercel AI SDK', commands: [], userAgent: /^ai\//, holdMs: LIBRARY_HOLD_MS },
  {
    name: 'OpenAI SDK for JavaScript, OpenAI Agents SDK and LangChain on it',
    commands: [],
    userAgent: /^(OpenAI\/JS|Agents\/JavaScript|langchainjs-openai)/,
    holdMs: LIBRARY_HOLD_MS,
  },
];

/** Who is started by a word of a command: `/usr/bin/codex`, `@openai/codex@latest`; undefined where the table does not say. */
export function clientOfWord(word: string): Client | undefined {
  if (/[=:]/.test(word)) return undefined; // An option or a URL, whatever it ends with.
  const name = word.replace(/(?<=.)@[^@/]*$/, '');
  return CLIENTS.find(
    ({ commands }) => commands.includes(name) || commands.includes(name.replace(/^.*\//, '')),
  );
}

/** What the user of a command must do to lead its agent to the sidecar; undefined where variables do it, as far as its words show. */
export function leadOfCommand(words: readonly string[]): string | undefined {
  const parts = words.flatMap((word) => word.split(/[\s;&|()'"]+/));
  // Providers and back ends have the same names: `--provider gemini`.
  const programs = parts.filter((_, at) => !/^--\w/.test(parts[at - 1] ?? ''));
  return programs.map(clientOfWord).find((client) => client?.lead !== undefined)?.lead;
}

/** Who makes a call, by its `User-Agent`; undefined where the table does not say. */
export const clientOfCall = rememberLast((userAgent: string | undefined): Client | undefined =>
  userAgent === undefined ? undefined : CLIENTS.find((client) => client.userAgent?.test(userAgent)),
);
