// The routes of each provider, read from the code of its official SDK where that is installed.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Routes are `METHOD /path`, below the provider's base URL. `ID` and `MODEL` are placeholders. */
export type ProviderRoutes = {
  /** A sentence for the manual, in Markdown. */
  readonly note?: string;
  readonly routes: () => readonly string[];
  /** The paths of its WebSockets. */
  readonly sockets?: () => readonly string[];
};

const PACKAGES = fileURLToPath(new URL('../node_modules/', import.meta.url));

/** The code of a file, or of all modules in a folder, below node_modules. */
export function codeOf(path: string): string {
  if (/\.m?js$/.test(path)) return readFileSync(join(PACKAGES, path), 'utf8');
  const names = readdirSync(join(PACKAGES, path), { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => name.endsWith('.mjs'))
    .map((name) => codeOf(join(path, name)))
    .join('\n');
}

/** Returns the capture groups of each match. */
function found(code: string, pattern: RegExp): string[][] {
  return [...code.matchAll(pattern)].map(([, ...groups]) => groups.map((group) => group ?? ''));
}

function withIds(path: string): string {
  return path.replace(/\?.*/, '').replaceAll(/\$?\{[^}]*\}/g, 'ID');
}

function posts(prefix: string, paths: string): string[] {
  return paths.split(/\s+/).map((path) => `POST ${prefix}${path}`);
}

/**
 * Matches Stainless-generated calls: `this._client.post(path `/files/${id}`, …)`. Some lists are posted: `getAPIList(…,
 * { method: 'post' })`.
 */
const CALL = /client\s*\.(get|getAPIList|post|put|patch|delete)\(\s*(?:path\s*)?[`'](\/[^`']+)[`']([^;]*)/g;

function stainless(...paths: readonly string[]): string[] {
  return found(paths.map(codeOf).join('\n'), CALL).map(([method = '', path = '', rest = '']) => {
    const listVerb = rest.includes("method: 'post'") ? 'POST' : 'GET';
    return `${method === 'getAPIList' ? listVerb : method.toUpperCase()} ${withIds(path)}`;
  });
}

function openai(): string[] {
  return stainless('openai/resources', 'openai/lib/embeddings.mjs');
}

function openaiSockets(): string[] {
  const code = ['openai/resources', 'openai/realtime'].map(codeOf).join('\n');
  return found(
    code,
    /(?:(?:endpoint|path) =|'realtime' :) (?:path\s*)?[`'](\/(?:realtime|responses|live)[^`']*)[`']/g,
  ).map(([path = '']) => withIds(path));
}

/** Returns Azure's routes. The SDK prefixes some paths with a deployment. */
function azure(): string[] {
  const [, list = ''] = /_deployments_endpoints = new Set\(\[([^\]]+)/.exec(codeOf('openai/azure.mjs')) ?? [];
  return found(list, /'([^']+)'/g).map(([path]) => `POST /openai/deployments/MODEL${path}`);
}

const GOOGLE = '@google/genai/dist/node/index.mjs';

/**
 * Matches calls in Google's SDK: `formatMap('{model}:generateContent', …)` after the conversion for one of its two
 * APIs, or `encodePath("/{api_version}/agents")`.
 */
const GOOGLE_CALL =
  /(?:To(Vertex|Mldev)\w*\([^;]*;\s*(?:[^;]*;\s*)?(?:const |let )?\w+ = )?(?:formatMap\('|encodePath\(")([^'"]+)(?=[\s\S]{0,2500}?(?:httpMethod: '|method: ")([A-Z]+))/g;

/** Placeholders that span several path segments, in replacement order. */
const GOOGLE_NAMES: readonly (readonly [string | RegExp, string])[] = [
  [/^\/?(?:\{api_version\}\/)?/, ''],
  ['{model}:predictLongRunning', 'models/veo-MODEL:predictLongRunning'],
  ['{model}:predict', 'models/imagen-MODEL:predict'],
  [/\{(?:model|resourceName)\}/, 'models/MODEL'],
  [/^\{name\}$/, 'cachedContents/ID'],
  ['{models_url}', 'models'],
  ['{parent}/tuningJobs', 'tuningJobs'],
  [/\{(?:parent|file_search_store_name)\}/, 'fileSearchStores/ID'],
  ['{operationName}', 'models/ID/operations/ID'],
];

/** Returns the routes of one of Google's APIs, with paths that omit the version. */
function google(api: 'Vertex' | 'Mldev', tuningJob: string): (readonly [method: string, path: string])[] {
  const code = codeOf(GOOGLE);
  const calls = found(code, GOOGLE_CALL).filter(([of]) => (of || 'Mldev') === api);
  const embeddings = found(code, /endpointUrl = '([^']+)'/g).map(([path = '']) => ['', path, 'POST']);
  return [...calls, ...(api === 'Mldev' ? embeddings : [])].map(([, path = '', method = '']) => {
    const named = GOOGLE_NAMES.reduce((text, [name, resource]) => text.replace(name, resource), path);
    return [method, withIds(named.replace(/^\{name\}:/, `${tuningJob}:`).replace('{api_version}', 'v1beta'))];
  });
}

function gemini(): string[] {
  return google('Mldev', 'tunedModels/ID/operations/ID').map(
    ([method, path]) => `${method} /${path.startsWith('upload/') ? '' : 'v1beta/'}${path}`,
  );
}

const IN_PROJECT = '/projects/ID/locations/ID';

function vertex(): string[] {
  return google('Vertex', 'tuningJobs/ID').map(([method, path]) => {
    const isPublished = method === 'POST' && path.startsWith('models/');
    return `${method} /v1${IN_PROJECT}/${isPublished ? 'publishers/google/' : ''}${path}`;
  });
}

function vertexAnthropic(): string[] {
  const methods = found(codeOf('@anthropic-ai/vertex-sdk/client.mjs'), /'(\w*awPredict)'/g);
  return methods.map(([method]) => `POST ${IN_PROJECT}/publishers/anthropic/models/MODEL:${method}`);
}

function bedrock(): string[] {
  const code = codeOf('@aws-sdk/client-bedrock-runtime/dist-cjs/index.js');
  return found(code, /\["(GET|POST|PUT|DELETE)", ?"([^"]+)"/g).map(
    ([method, path = '']) => `${method} ${withIds(path.replace('{modelId}', 'MODEL'))}`,
  );
}

function ollama(): string[] {
  const code = codeOf('ollama/dist/browser.mjs');
  return found(
    code,
    /(?:processStreamableRequest\("|post\(this\.fetch, `\$\{this\.config\.host\}\/api\/)(\w+)/g,
  ).map(([name]) => `POST /api/${name}`);
}

const OF_OPENAI = '/chat/completions /completions /embeddings /responses';

/** The routes of each provider, keyed by its name in `PROVIDERS`. */
export const SDK_ROUTES: Readonly<Record<string, ProviderRoutes>> = {
  openai: { routes: openai, sockets: openaiSockets },
  anthropic: {
    // From the package `@anthropic-ai/sdk` and Anthropic's OpenAI-compatible API.
    routes: () => [...stainless('@anthropic-ai/sdk/resources'), 'POST /v1/chat/completions'],
  },
  gemini: {
    // From the package `@google/genai`, the Imagen and Veo APIs, and Gemini's OpenAI-compatible API.
    routes: () => [
      ...gemini(),
      ...posts(
        '/v1beta',
        '/openai/chat/completions /models/imagen-MODEL:predict /models/veo-MODEL:predictLongRunning',
      ),
    ],
    sockets: () =>
      ['BidiGenerateContent', 'BidiGenerateContentConstrained', 'BidiGenerateMusic'].map(
        (method) => `/ws/google.ai.generativelanguage.v1beta.GenerativeService.${method}`,
      ),
  },
  vertex: {
    // From the package `@google/genai`, plus Vertex AI's embeddings and OpenAI-compatible APIs.
    routes: () => [
      ...vertex(),
      ...posts(
        `/v1${IN_PROJECT}/publishers/google/models`,
        '/text-embedding-MODEL:predict /MODEL:embedContent',
      ),
      `POST /v1${IN_PROJECT}/endpoints/ID/chat/completions`,
    ],
    sockets: () => ['/ws/google.cloud.aiplatform.v1.LlmBidiService/BidiGenerateContent'],
  },
  'vertex-anthropic': { routes: vertexAnthropic },
  azure: {
    note: "Azure also serves [OpenAI's routes](#openai), prefixed with `/openai` or `/openai/v1`.",
    routes: () => [...azure(), 'POST /openai/v1/responses', 'POST /anthropic/v1/messages'],
    sockets: () => ['/openai/v1/responses', '/openai/v1/realtime'],
  },
  bedrock: {
    // From `@aws-sdk/client-bedrock-runtime`, plus Bedrock's OpenAI- and Anthropic-compatible APIs.
    routes: () => [
      ...bedrock(),
      'POST /model/stability.MODEL/invoke',
      ...posts('', '/openai/v1/chat/completions /openai/v1/responses /anthropic/v1/messages'),
    ],
  },
  'bedrock-openai': {
    routes: () => posts('/v1', '/chat/completions /responses'),
  },
  'bedrock-anthropic': { routes: () => ['POST /v1/messages'] },
  'aws-anthropic': {
    note: "The provider also has [Anthropic's other routes](#anthropic).",
    routes: () => ['POST /v1/messages'],
  },
  'azure-anthropic': { routes: () => ['POST /v1/messages'] },
  groq: {
    // From the package `groq-sdk` and Groq's Responses API.
    routes: () => [...stainless('groq-sdk/resources'), 'POST /openai/v1/responses'],
  },
  ollama: {
    // From the package `ollama`, plus Ollama's OpenAI- and Anthropic-compatible APIs.
    routes: () => [...ollama(), ...posts('/v1', `${OF_OPENAI} /messages`)],
  },
  mistral: {
    // From the package `@mistralai/mistralai` 2.7.0.
    note: 'Only routes that run a model are listed.',
    routes: () =>
      posts(
        '/v1',
        `/chat/completions /fim/completions /agents/completions /embeddings /audio/speech /audio/transcriptions
         /audio/voices /batch/jobs /ocr /moderations /chat/moderations /classifications /chat/classifications
         /conversations /conversations/ID /conversations/ID/restart /libraries/ID/documents /workflows/ID/execute
         /observability/judges/ID/live-judging /client/sessions`,
      ),
  },
  openrouter: {
    // From the package `@openrouter/sdk` 1.3.19.
    note: 'Only routes that run a model are listed.',
    routes: () =>
      posts(
        '/v1',
        `/chat/completions /responses /messages /embeddings /audio/speech /audio/transcriptions /images /videos /rerank
         /presets/ID/chat/completions /presets/ID/messages /presets/ID/responses /interns/ID/chat/completions`,
      ),
  },
  xai: {
    // From xAI's HTTP API, not on xAI's SDK, which uses gRPC.
    routes: () =>
      posts(
        '/v1',
        `/chat/completions /responses /messages /images/generations /images/edits /videos/generations /videos/edits
         /videos/extensions /batches`,
      ),
  },
  vllm: {
    routes: () =>
      posts('/v1', `${OF_OPENAI} /messages /audio/transcriptions /audio/translations /rerank /score`),
  },
  chatgpt: {
    note: 'Codex calls these routes when you sign in with ChatGPT.',
    routes: () =>
      posts(
        '',
        '/responses /responses/compact /images/generations /images/edits /realtime/calls /alpha/search',
      ),
    sockets: () => ['/responses'],
  },
  llamacpp: {
    // From llama.cpp's `llama-server`.
    routes: () => [
      ...posts(
        '/v1',
        `${OF_OPENAI} /messages /messages/count_tokens /audio/transcriptions /rerank /reranking`,
      ),
      ...posts(
        '',
        `${OF_OPENAI} /completion /embedding /infill /audio/transcriptions /rerank /reranking /tokenize /detokenize
         /apply-template /props /lora-adapters /slots/ID /models/load /models/unload`,
      ),
    ],
  },
};
