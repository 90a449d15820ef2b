// The model providers. Each has a row in `PROVIDERS` and a folder that implements its API.
//
// To add a provider NAME:
// 1. Write the folder sidecar/protocol/NAME/, which exports a `Protocol` (see protocol.ts for the file names):
//    - `route` maps each paid path to an `Endpoint`.
//    - `toDenialResponse` renders a denial in the API's error format.
//    - Each `Endpoint` has `parseRequest` (model, output cap, input size) and `createUsageReader` (tokens used).
//    - Optional: `tools` for rules on the model's tool calls, and `turns` to detect runaways in a conversation.
//    test/sidecar/protocol/parrot/protocol.ts is a complete example in one file.
// 2. Add a row to `PROVIDERS`. The sidecar's routes, and the variables that `flyball run` and pod injection set, come
//    from this row. Give it `usedIfSet`, so that agents that do not use it keep their environment. With steps 1 and 2,
//    request and token limits work.
// 3. Add prices: list the provider in `OWN_MODELS` in scripts/renew-prices.py, and run `make prices`. Under a USD
//    limit, a model without a price is denied (MODEL_WITHOUT_PRICE).
// 4. Add its error format to `renderDialects` and `renderExamples` in signals-reference.ts, for docs/signals.md.
// 5. Add its name where providers are listed by hand, and then run `make generate`:
//    - `PROVIDER_VARIABLE` in operator/kube/pods/pod-role.ts, which recognizes agent pods by their variables
//    - texts in sidecar/settings/settings.ts, sidecar/http-proxy/http-proxy.ts, operator/inject/pod-keys.ts,
//      cli/run/run.ts and scripts/generate-injection-docs.ts
//    - its rate limit headers, if it has its own, in sidecar/adaptive/target-answer.ts
// 6. Test it as test/sidecar/protocol/new-provider.test.ts does.

import type { ProviderAddress } from '../../wire/base-urls.ts';
import { FREE_POSTS as anthropicFreePosts } from './anthropic/free-posts.ts';
import { anthropic } from './anthropic/protocol.ts';
import { bedrock } from './bedrock/protocol.ts';
import { FREE_POSTS as geminiFreePosts } from './gemini/free-posts.ts';
import { gemini } from './gemini/protocol.ts';
import { http } from './http/protocol.ts';
import { FREE_POSTS as openaiFreePosts } from './openai/free-posts.ts';
import { openai } from './openai/protocol.ts';
import type { Service } from './protocol.ts';

/** A model provider. The sidecar overrides its base URL, so that SDKs send their calls to the sidecar. */
export type Provider = ProviderAddress &
  Service & {
    /** The networks, in CIDR notation, in which only this provider receives calls. Absent if it publishes none. */
    readonly ownNetworks?: readonly string[];
  };

/** In `sessionNames`, stands for the session field of the body. */
export const IN_BODY = 'body';

/** The headers of SDKs that Stainless generates, including OpenAI's and Anthropic's. */
const STAINLESS = {
  timeoutHeaders: ['x-stainless-timeout', 'x-stainless-read-timeout'],
  retryCountHeader: 'x-stainless-retry-count',
} as const;

const CLAUDE_CODE = 'x-claude-code-session-id';
const MCP = 'mcp-session-id';
/**
 * The first one that is present wins. In order: two of Codex, the parent session of an opencode subagent, the header that
 * many clients use, and Flyball's own. The parent comes first, so that a subagent counts in its parent's session.
 */
const SESSION_HEADERS = [
  'session-id',
  'session_id',
  'x-opencode-parent-session-id',
  'x-session-id',
  'flyball-session',
] as const;

/** What the endpoints of Amazon Bedrock share. Each region has its own, so the user names it. */
const AT_AWS = {
  usedIfSet: [],
  isSigned: true,
  keyVariable: 'AWS_BEARER_TOKEN_BEDROCK',
  sessionNames: [CLAUDE_CODE, ...SESSION_HEADERS, IN_BODY, MCP],
  keyHeaders: ['authorization', 'x-api-key'],
  genAiName: 'aws.bedrock',
  ...STAINLESS,
} as const;

export const PROVIDERS: readonly Provider[] = [
  {
    name: 'openai',
    url: new URL('https://api.openai.com/v1'),
    baseUrlVariables: ['OPENAI_BASE_URL', 'OPENAI_API_BASE'],
    keyVariable: 'OPENAI_API_KEY',
    isVersionInBaseUrl: true,
    version: '/v1',
    freePosts: openaiFreePosts,
    sessionNames: [CLAUDE_CODE, ...SESSION_HEADERS, IN_BODY, MCP],
    keyHeaders: ['authorization'],
    regionalHosts: /^[a-z]{2}\.api\.openai\.com$/,
    ...STAINLESS,
    protocol: openai,
  },
  {
    name: 'anthropic',
    url: new URL('https://api.anthropic.com'),
    // The inbound addresses of https://platform.claude.com/docs/en/api/ip-addresses
    ownNetworks: ['160.79.104.0/23', '2607:6bc0::/48'],
    baseUrlVariables: ['ANTHROPIC_BASE_URL'],
    keyVariable: 'ANTHROPIC_API_KEY',
    isVersionInBaseUrl: false,
    version: '/v1',
    freePosts: anthropicFreePosts,
    sessionNames: [CLAUDE_CODE, IN_BODY, ...SESSION_HEADERS, MCP],
    keyHeaders: ['x-api-key', 'authorization'],
    ...STAINLESS,
    protocol: anthropic,
  },
  {
    name: 'gemini',
    url: new URL('https://generativelanguage.googleapis.com'),
    baseUrlVariables: ['GOOGLE_GEMINI_BASE_URL'],
    keyVariable: 'GEMINI_API_KEY',
    isVersionInBaseUrl: false,
    // Clients choose among several versions.
    version: '',
    // Users configured this host as a named upstream before Flyball supported its API.
    isKnownByHost: true,
    freePosts: geminiFreePosts,
    sessionNames: [...SESSION_HEADERS, MCP],
    keyHeaders: ['x-goog-api-key', 'authorization'],
    keyParameter: 'key',
    timeoutHeaders: ['x-server-timeout'],
    retryCountHeader: STAINLESS.retryCountHeader,
    genAiName: 'gcp.gemini',
    protocol: gemini,
  },
  {
    name: 'bedrock',
    baseUrlVariables: ['AWS_ENDPOINT_URL_BEDROCK_RUNTIME', 'ANTHROPIC_BEDROCK_BASE_URL'],
    isVersionInBaseUrl: false,
    version: '',
    freePosts: [],
    ...AT_AWS,
    protocol: bedrock,
  },
  {
    name: 'bedrock-openai',
    baseUrlVariables: ['AWS_BEDROCK_BASE_URL'],
    isVersionInBaseUrl: true,
    version: '/v1',
    freePosts: openaiFreePosts,
    ...AT_AWS,
    protocol: openai,
  },
  {
    name: 'bedrock-anthropic',
    baseUrlVariables: ['ANTHROPIC_BEDROCK_MANTLE_BASE_URL'],
    isVersionInBaseUrl: false,
    version: '/v1',
    freePosts: anthropicFreePosts,
    ...AT_AWS,
    protocol: anthropic,
  },
];

/** Any other HTTP service, under the upstream name that the user gave it. */
export const OTHER_SERVICE: Service = {
  version: '',
  freePosts: [],
  sessionNames: [CLAUDE_CODE, ...SESSION_HEADERS, MCP],
  keyHeaders: [],
  ...STAINLESS,
  protocol: http,
};
