// The model providers. One that speaks OpenAI's or Anthropic's API is a row of the generated catalog, and needs no code:
// see "Add a provider" in CONTRIBUTING.md.
//
// To add a provider NAME with an API of its own:
// 1. Write the folder sidecar/protocol/NAME/, which exports a `Protocol` (see protocol.ts for the file names):
//    - `route` maps each paid path to an `Endpoint`.
//    - `toDenialResponse` renders a denial in the API's error format.
//    - Each `Endpoint` has `parseRequest` (model, output cap, input size) and `createUsageReader` (tokens used).
//    - Optional: `tools` for rules on the model's tool calls, and `turns` to detect runaways in a conversation.
//    test/sidecar/protocol/parrot/protocol.ts is a complete example in one file.
// 2. Add a row to `BUILT_IN_PROVIDERS`. The sidecar's routes, and the variables that `flyball run` and pod injection set,
//    come from this row. Give it `usedIfSet`, so that agents that do not use it keep their environment. With steps 1 and
//    2, request and token limits work.
// 3. Add its hosts and its name to core/providers/.
// 4. Add prices: list the provider in `LISTS` in scripts/catalogs/renew_prices.py, run `make prices`, and set `sellerAt`.
// 5. Add these, and then run `make generate`:
//    - its error format, to `renderDialects` in scripts/reference/errors.ts
//    - its rate limit headers, if it has its own, to sidecar/steps/adaptive/target-response.ts
//    - its routes, to scripts/sdk-routes.ts
// 6. Test it as test/sidecar/protocol/new-provider.test.ts does.

import type { CatalogProvider } from '../../core/providers/catalog.ts';
import { GOVERNED_CATALOG } from '../../core/providers/names.ts';
import { GOOGLE_ENDING, type ProviderAddress } from '../../lib/agent-env/base-urls.ts';
import { FREE_POSTS as anthropicFreePosts } from './anthropic/free-posts.ts';
import { anthropic } from './anthropic/protocol.ts';
import { azure } from './azure/protocol.ts';
import { bedrock } from './bedrock/protocol.ts';
import { catalogProtocol } from './catalog/protocol.ts';
import { compatible } from './compatible/protocol.ts';
import { FREE_POSTS as geminiFreePosts } from './gemini/free-posts.ts';
import { gemini } from './gemini/protocol.ts';
import { http } from './http/protocol.ts';
import { completeHost } from './ollama/host.ts';
import { ollama } from './ollama/protocol.ts';
import { FREE_POSTS as openaiFreePosts } from './openai/free-posts.ts';
import { openai } from './openai/protocol.ts';
import { perplexity } from './perplexity/protocol.ts';
import type { Service } from './protocol.ts';
import { routePatterns } from './route-patterns.ts';
import { BEDROCK_TIER_HEADERS } from './tier.ts';
import { LANGUAGE_MODEL_HEADER, MODEL_HEADER, STREAM_HEADER } from './vercel/headers.ts';
import { vercel } from './vercel/protocol.ts';
import { vertex } from './vertex/protocol.ts';
import { REGIONS } from './vertex/regions.ts';

/** A model provider. The sidecar overrides its base URL, so that SDKs send their calls to the sidecar. */
export type Provider = ProviderAddress &
  Service & {
    /**
     * The networks that belong exclusively to this provider, in CIDR notation. Absent if the provider publishes none.
     */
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
 * The headers that name a session, in order of precedence:
 * - two Codex headers
 * - the parent session of an opencode subagent
 * - the header that many clients use
 * - Flyball's own header
 *
 * The parent session takes precedence so that a subagent counts towards its parent's session.
 */
const SESSION_HEADERS = [
  'session-id',
  'session_id',
  'x-opencode-parent-session-id',
  'x-session-id',
  'flyball-session',
] as const;

/** Settings shared by Amazon Bedrock endpoints. Endpoints are regional, so there is no default URL. */
const AT_AWS = {
  usedIfSet: [],
  isSigned: true,
  keyVariable: 'AWS_BEARER_TOKEN_BEDROCK',
  sessionNames: [CLAUDE_CODE, ...SESSION_HEADERS, IN_BODY, MCP],
  keyHeaders: ['authorization', 'x-api-key'],
  feeHeader: 'x-amzn-bedrock-guardrailidentifier',
  genAiName: 'aws.bedrock',
  ...STAINLESS,
} as const;

/** Settings shared by OpenAI-compatible servers. */
const COMPATIBLE = {
  isVersionInBaseUrl: false,
  version: '/v1',
  sessionNames: [CLAUDE_CODE, ...SESSION_HEADERS, IN_BODY, MCP],
  keyHeaders: ['authorization', 'x-api-key'],
  ...STAINLESS,
} as const;

const BELOW_V1 = /^\/v1\//;

/** Settings shared by the two Vertex AI entries. */
const VERTEX = {
  isVersionInBaseUrl: false,
  version: '/v1',
  freePosts: [],
  regions: REGIONS,
  tierHeaders: ['x-vertex-ai-llm-shared-request-type'],
  sellerAt: () => ({ name: 'vertex', billing: 'list' }) as const,
  genAiName: 'gcp.vertex_ai',
  protocol: vertex,
} as const;

/** The providers with a dedicated implementation. */
export const BUILT_IN_PROVIDERS: readonly Provider[] = [
  {
    name: 'openai',
    url: new URL('https://api.openai.com/v1'),
    baseUrlVariables: ['OPENAI_BASE_URL', 'OPENAI_API_BASE'],
    keyVariable: 'OPENAI_API_KEY',
    isVersionInBaseUrl: true,
    version: '/v1',
    freePosts: openaiFreePosts,
    batchApi: 'openai',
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
    batchApi: 'anthropic',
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
    // No fixed version, because clients choose among several.
    version: '',
    // Users configured this host as a named upstream before Flyball supported its API.
    isKnownByHost: true,
    freePosts: geminiFreePosts,
    sessionNames: [...SESSION_HEADERS, MCP],
    keyHeaders: ['x-goog-api-key', 'authorization'],
    keyParameter: 'key',
    timeoutHeaders: ['x-server-timeout'],
    retryCountHeader: STAINLESS.retryCountHeader,
    sellerAt: () => ({ name: 'gemini', billing: 'list' }),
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
    usedIfSet: ['AWS_BEARER_TOKEN_BEDROCK', 'CLAUDE_CODE_USE_BEDROCK'],
    tierHeaders: BEDROCK_TIER_HEADERS,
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
  {
    name: 'aws-anthropic',
    baseUrlVariables: ['ANTHROPIC_AWS_BASE_URL'],
    isVersionInBaseUrl: false,
    version: '/v1',
    freePosts: anthropicFreePosts,
    ...AT_AWS,
    keyVariable: 'ANTHROPIC_AWS_API_KEY',
    keyHeaders: ['x-api-key', 'authorization'],
    genAiName: 'anthropic',
    protocol: anthropic,
  },
  {
    name: 'vertex',
    ...VERTEX,
    url: new URL(REGIONS.globalOrigin),
    baseUrlVariables: ['GOOGLE_VERTEX_BASE_URL'],
    // Setting a base URL stops the Python SDK from reading the project from the default credentials.
    usedIfSet: [
      'GOOGLE_CLOUD_PROJECT',
      ['GOOGLE_GENAI_USE_VERTEXAI', 'GOOGLE_API_KEY'],
      ['GOOGLE_GENAI_USE_ENTERPRISE', 'GOOGLE_API_KEY'],
    ],
    looseUrls: { rootPaths: BELOW_V1, endings: { GOOGLE_VERTEX_BASE_URL: GOOGLE_ENDING } },
    keyVariable: 'GOOGLE_API_KEY',
    sessionNames: [...SESSION_HEADERS, IN_BODY, MCP],
    keyHeaders: ['x-goog-api-key', 'authorization'],
    keyParameter: 'key',
    timeoutHeaders: ['x-server-timeout', ...STAINLESS.timeoutHeaders],
    retryCountHeader: STAINLESS.retryCountHeader,
  },
  {
    name: 'vertex-anthropic',
    ...VERTEX,
    url: new URL(`${REGIONS.globalOrigin}/v1`),
    baseUrlVariables: ['ANTHROPIC_VERTEX_BASE_URL'],
    isCapturedAsOther: true,
    usedIfSet: ['ANTHROPIC_VERTEX_PROJECT_ID', 'CLOUD_ML_REGION', 'CLAUDE_CODE_USE_VERTEX'],
    looseUrls: { rootPaths: BELOW_V1, endings: { ANTHROPIC_VERTEX_BASE_URL: '/v1' } },
    sessionNames: [CLAUDE_CODE, IN_BODY, ...SESSION_HEADERS, MCP],
    keyHeaders: ['authorization'],
    ...STAINLESS,
  },
  {
    name: 'azure',
    ...COMPATIBLE,
    baseUrlVariables: ['AZURE_OPENAI_ENDPOINT', 'AZURE_API_BASE'],
    usedIfSet: [],
    looseUrls: { rootPaths: /^\/(?:openai|anthropic)\// },
    keyVariable: 'AZURE_OPENAI_API_KEY',
    version: '/openai/v1',
    freePosts: [],
    keyHeaders: ['api-key', ...COMPATIBLE.keyHeaders],
    sellerAt: () => ({ name: 'azure', billing: 'deployment' }),
    genAiName: 'azure.ai.openai',
    protocol: azure,
  },
  {
    name: 'azure-anthropic',
    baseUrlVariables: ['ANTHROPIC_FOUNDRY_BASE_URL'],
    // Its SDKs reject a base URL combined with ANTHROPIC_FOUNDRY_RESOURCE.
    usedIfSet: [],
    keyVariable: 'ANTHROPIC_FOUNDRY_API_KEY',
    isVersionInBaseUrl: false,
    version: '/v1',
    freePosts: anthropicFreePosts,
    sessionNames: [CLAUDE_CODE, IN_BODY, ...SESSION_HEADERS, MCP],
    keyHeaders: ['x-api-key', 'api-key', 'authorization'],
    ...STAINLESS,
    sellerAt: () => ({ name: 'azure', billing: 'deployment' }),
    genAiName: 'anthropic',
    protocol: anthropic,
  },
  {
    // Codex uses this provider when signed in with ChatGPT. It has no base URL variable, so its calls must be captured.
    name: 'chatgpt',
    url: new URL('https://chatgpt.com/backend-api/codex'),
    baseUrlVariables: [],
    usedIfSet: [],
    isSubscription: true,
    isVersionInBaseUrl: false,
    version: '',
    // The subscription includes web search.
    freePosts: routePatterns('/alpha/search'),
    sessionNames: [...SESSION_HEADERS, IN_BODY, MCP],
    keyHeaders: ['authorization'],
    ...STAINLESS,
    genAiName: 'openai',
    protocol: openai,
  },
  {
    name: 'groq',
    ...COMPATIBLE,
    url: new URL('https://api.groq.com/openai/v1'),
    baseUrlVariables: ['GROQ_BASE_URL', 'GROQ_API_BASE'],
    usedIfSet: ['GROQ_API_KEY'],
    looseUrls: { rootPaths: /^\/(?:openai\/)?v1\// },
    keyVariable: 'GROQ_API_KEY',
    version: '/openai/v1',
    freePosts: routePatterns('/files', '/batches/ID/cancel'),
    sellerAt: () => ({ name: 'groq', billing: 'list' }),
    alwaysReportsUsage: true,
    protocol: compatible({ hasOtherVersion: true }),
  },
  {
    name: 'mistral',
    ...COMPATIBLE,
    url: new URL('https://api.mistral.ai/v1'),
    baseUrlVariables: ['MISTRAL_BASE_URL', 'MISTRAL_API_BASE'],
    usedIfSet: ['MISTRAL_API_KEY'],
    looseUrls: { rootPaths: BELOW_V1, endings: { MISTRAL_BASE_URL: '/v1', MISTRAL_API_BASE: '/v1' } },
    keyVariable: 'MISTRAL_API_KEY',
    freePosts: routePatterns(
      '/agents',
      '/files',
      '/batch/jobs/ID/cancel',
      '/fine_tuning/jobs/ID/cancel',
      '/connectors/ID/ID/(?:activate|deactivate|credentials)',
      '/connectors-gateway/ID/mcp',
      '/observability/(?:logs|spans|traces)/(?:search|aggregate)',
    ),
    sellerAt: () => ({ name: 'mistral', billing: 'list' }),
    genAiName: 'mistral_ai',
    alwaysReportsUsage: true,
    protocol: compatible({ chatPaths: ['/fim/completions', '/agents/completions'] }),
  },
  {
    name: 'openrouter',
    ...COMPATIBLE,
    url: new URL('https://openrouter.ai/api/v1'),
    baseUrlVariables: ['OPENROUTER_API_BASE'],
    usedIfSet: ['OPENROUTER_API_KEY'],
    looseUrls: { rootPaths: BELOW_V1, endings: { OPENROUTER_API_BASE: '/v1' } },
    keyVariable: 'OPENROUTER_API_KEY',
    freePosts: routePatterns('/files', '/batches/ID/cancel', '/generation/feedback', '/analytics/query'),
    sellerAt: () => ({ name: 'openrouter', billing: 'reported' }),
    alwaysReportsUsage: true,
    protocol: compatible(),
  },
  {
    name: 'xai',
    ...COMPATIBLE,
    url: new URL('https://api.x.ai/v1'),
    baseUrlVariables: ['XAI_API_BASE'],
    usedIfSet: ['XAI_API_KEY'],
    looseUrls: { rootPaths: BELOW_V1, endings: { XAI_API_BASE: '/v1' } },
    keyVariable: 'XAI_API_KEY',
    freePosts: routePatterns('/files', '/tokenize-text'),
    sellerAt: () => ({ name: 'xai', billing: 'reported' }),
    genAiName: 'x_ai',
    protocol: compatible(),
  },
  {
    name: 'ollama',
    ...COMPATIBLE,
    url: new URL('http://127.0.0.1:11434/v1'),
    baseUrlVariables: ['OLLAMA_HOST', 'OLLAMA_API_BASE', 'OLLAMA_BASE_URL'],
    usedIfSet: [],
    looseUrls: {
      rootPaths: /^\/(?:v1|api)\/|^\/?$/,
      endings: { OLLAMA_BASE_URL: '/v1' },
      complete: completeHost,
    },
    keyVariable: 'OLLAMA_API_KEY',
    serverImage: /(?:^|\/)ollama(?:[:@]|$)/,
    freePosts: routePatterns('/api/(?:show|pull|push|me)', '/api/blobs/sha256[:-]ID'),
    sellerAt: ({ hostname }) => ({
      name: 'ollama',
      billing: hostname === 'ollama.com' ? 'list' : 'time',
      paidModels: /[:-]cloud$/,
    }),
    protocol: ollama,
  },
  {
    name: 'vllm',
    ...COMPATIBLE,
    baseUrlVariables: ['VLLM_BASE_URL', 'HOSTED_VLLM_API_BASE'],
    usedIfSet: [],
    looseUrls: { rootPaths: BELOW_V1, endings: { VLLM_BASE_URL: '/v1', HOSTED_VLLM_API_BASE: '/v1' } },
    keyVariable: 'VLLM_API_KEY',
    freePosts: routePatterns('/tokenize', '/detokenize'),
    sellerAt: () => ({ name: 'vllm', billing: 'time' }),
    protocol: compatible({ poolingPaths: ['/rerank', '/v2/rerank', '/score', '/classify', '/pooling'] }),
  },
  {
    name: 'llamacpp',
    ...COMPATIBLE,
    // There is no standard base URL variable: clients use OpenAI's and Anthropic's.
    baseUrlVariables: [],
    usedIfSet: [],
    looseUrls: { rootPaths: BELOW_V1 },
    keyVariable: 'LLAMA_API_KEY',
    freePosts: routePatterns(
      '/(?:tokenize|detokenize|apply-template|props|lora-adapters)',
      '/chat/completions/input_tokens',
      '/slots/ID',
      '/models/(?:load|unload)',
    ),
    nativePosts: /^\/(?:completions|embeddings)$/,
    sellerAt: () => ({ name: 'llamacpp', billing: 'time' }),
    protocol: compatible({ poolingPaths: ['/rerank', '/reranking'] }),
  },
];

/**
 * Settings shared by catalog providers. No SDK reads a base URL variable for them, and their paths are forwarded in
 * full.
 */
const FROM_CATALOG = {
  ...COMPATIBLE,
  baseUrlVariables: [],
  usedIfSet: [],
  version: '',
  freePosts: [],
  keyHeaders: [...COMPATIBLE.keyHeaders, 'api-key', 'x-goog-api-key'],
  protocol: catalogProtocol,
} as const;

/** What catalog providers with endpoints of their own change in `FROM_CATALOG`. */
const BY_PROTOCOL: { readonly [Name in NonNullable<CatalogProvider['protocol']>]?: Partial<Service> } = {
  perplexity: { protocol: perplexity },
  vercel: { protocol: vercel, modelHeaders: [LANGUAGE_MODEL_HEADER, MODEL_HEADER, STREAM_HEADER] },
};

function fromCatalog(catalog: CatalogProvider): Provider {
  const { name, keys, protocol, reportsCost, isSubscription = false } = catalog;
  return {
    ...FROM_CATALOG,
    ...(protocol && BY_PROTOCOL[protocol]),
    name,
    catalog,
    isSubscription,
    keyVariable: keys?.[0],
    sellerAt: () => ({ name, billing: reportsCost ? 'reported' : 'list' }),
  };
}

/** Every provider whose calls the sidecar can read. */
export const PROVIDERS: readonly Provider[] = [...BUILT_IN_PROVIDERS, ...GOVERNED_CATALOG.map(fromCatalog)];

/** Any other HTTP service, under the upstream name that the user gave it. */
export const OTHER_SERVICE: Service = {
  version: '',
  freePosts: [],
  sessionNames: [CLAUDE_CODE, ...SESSION_HEADERS, MCP, IN_BODY],
  keyHeaders: [],
  ...STAINLESS,
  protocol: http,
};
