// The request headers that belong to an API. A test fails if an official SDK names one that is missing, and
// `make clients TABLE=differences` if a real agent or library sends one.

import { SUBAGENT_HEADERS } from '../../../identity/subagent-tree.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../protocol/providers.ts';

/** The namespaces of providers, protocols and agents. No ingress or access proxy uses them. */
const PREFIXES = [
  'a2a-',
  'ai-',
  'amz-sdk-',
  'anthropic-',
  'cf-aig-',
  'chatgpt-',
  'flyball-',
  'mcp-',
  'openai-',
  'sec-websocket-',
  'x-a2a-',
  'x-amzn-bedrock-',
  'x-claude-',
  'x-codex-',
  'x-dashscope-',
  'x-gemini-',
  'x-goog-upload-',
  'x-openai-',
  'x-openclaw-',
  'x-opencode-',
  'x-openrouter-',
  'x-stainless-',
  'x-vertex-ai-',
];

/** The standard headers that describe a request and its body (RFC 9110), or its trace. */
const STANDARD = [
  'accept',
  'accept-encoding',
  'accept-language',
  'baggage',
  'cache-control',
  'content-digest',
  'content-disposition',
  'content-encoding',
  'content-md5',
  'content-range',
  'content-type',
  'idempotency-key',
  'if-match',
  'if-modified-since',
  'if-none-match',
  'if-range',
  'if-unmodified-since',
  'last-event-id',
  'prefer',
  'range',
  'traceparent',
  'tracestate',
  'user-agent',
];

const OF_CLIENTS = [
  'api-revision',
  'conversation_id',
  'copilot-integration-id',
  'editor-version',
  'git-protocol',
  'http-referer',
  'originator',
  'version',
  'x-amz-content-sha256',
  'x-amz-date',
  'x-amz-security-token',
  'x-amz-user-agent',
  'x-app',
  'x-client-request-id',
  'x-client-type',
  'x-client-version',
  'x-core-version',
  'x-goog-api-client',
  'x-goog-user-project',
  'x-initiator',
  'x-interaction-type',
  'x-is-multiroot',
  'x-parent-session-id',
  'x-platform',
  'x-platform-version',
  'x-session-affinity',
  'x-task-id',
  'x-title',
];

/** Providers document these, and users add them to a client themselves, so no SDK names them. */
const DOCUMENTED = [
  'extra-parameters', // Azure AI
  'groq-model-version',
  'x-affinity', // Mistral
  'x-anthropic-beta', // OpenRouter
  'x-client-name', // Cohere
  'x-grok-conv-id',
  'x-ms-client-request-id',
  'x-ms-oai-image-generation-deployment',
  'x-ms-useragent',
  'x-session-id', // OpenRouter
];

const READ_BY_SIDECAR = [...PROVIDERS, OTHER_SERVICE].flatMap((service) => [
  ...service.keyHeaders,
  ...service.sessionNames,
  ...service.timeoutHeaders,
  ...(service.tierHeaders ?? []),
  ...(service.modelHeaders ?? []),
]);

const NAMES = new Set([...STANDARD, ...OF_CLIENTS, ...DOCUMENTED, ...READ_BY_SIDECAR, ...SUBAGENT_HEADERS]);

/** Whether a client of an API sends this header itself. `name` is in lower case. */
export function isApiHeader(name: string): boolean {
  return NAMES.has(name) || PREFIXES.some((prefix) => name.startsWith(prefix));
}
