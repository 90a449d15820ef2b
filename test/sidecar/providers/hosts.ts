// One mock for Vertex AI, Azure and the compatible servers, each under its own path prefix. It implements their paths,
// keys and quirks, and records every call. A prompt with "delete" gets a tool call, one with "stall" never ends, and
// one with "hang up" gets no response.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { mapOf } from '../../../core/common/plain-value.ts';
import {
  type Answer,
  type ChatUsage,
  chatAnswer,
  claudeAnswer,
  embeddingsAnswer,
  geminiAnswer,
  INPUT_TOKENS,
  OUTPUT_TOKENS,
  ollamaAnswer,
  predictAnswer,
  responsesAnswer,
  type Turn,
} from './answers.ts';

export const KEY = 'test-key';

/** A request, with the status and the text of its response. */
export type HostCall = {
  readonly url: string;
  readonly body: string;
  readonly status: number;
  readonly sent: string;
};

export type Hosts = {
  readonly url: string;
  readonly calls: HostCall[];
  /** The number of responses that have not ended. */
  readonly open: () => number;
  close(): Promise<void>;
};

/** `named` is the model or deployment in the request path. */
type Asked = {
  readonly json: Readonly<Record<string, unknown>>;
  readonly named: string;
  readonly turn: Turn;
};

/** Returns the response, or the status with which the request is rejected. */
type Serve = (asked: Asked) => Answer | number;

const COUNTS = { prompt_tokens: INPUT_TOKENS, completion_tokens: OUTPUT_TOKENS, total_tokens: 120 };
const COST = { cost: 0.000_777, is_byok: false, cost_details: { upstream_inference_cost: 0.000_7 } };
/** xAI counts reasoning tokens separately from completion tokens. */
const XAI = {
  ...COUNTS,
  completion_tokens: 5,
  completion_tokens_details: { reasoning_tokens: 15 },
  cost_in_usd_ticks: 5_550_000,
};

const DEPLOYMENTS: Readonly<Record<string, string>> = {
  prod: 'gpt-4o-mini-2024-07-18',
  vectors: 'text-embedding-3-small',
};

function chat(usage: object, always?: ChatUsage['place']): Serve {
  return ({ json, turn }) =>
    chatAnswer(turn, {
      usage,
      place: always ?? (mapOf(json.stream_options).include_usage ? 'extra' : 'none'),
    });
}

function deployed(serve: Serve): Serve {
  return (asked) => {
    const model = DEPLOYMENTS[asked.named || asked.turn.model];
    return model === undefined ? 404 : serve({ ...asked, turn: { ...asked.turn, model } });
  };
}

const embeddings: Serve = ({ turn }) => embeddingsAnswer(turn.model);
const mistral: Serve = (asked) => ('stream_options' in asked.json ? 422 : chat(COUNTS, 'last')(asked));
const claude: Serve = ({ json, turn }) => (json.anthropic_version && !json.model ? claudeAnswer(turn) : 400);

const openRouter: Serve = ({ turn }) => {
  const { whole, events } = chatAnswer(turn, { usage: { ...COUNTS, ...COST }, place: 'extra' });
  return { whole, events: events.flatMap((event) => [': OPENROUTER PROCESSING\n\n', event]) };
};

/** Ollama rejects arguments encoded as a string, which is OpenAI's format. */
const ollamaChat: Serve = ({ json, turn }) =>
  JSON.stringify(json.messages).includes('"arguments":"') ? 400 : ollamaAnswer(turn, true);

const VERTEX = String.raw`^/vertex/v1(?:beta1)?(?:/projects/acme/locations/[\w-]+)?`;
const DEPLOYMENT = String.raw`^/azure/openai/deployments/(\w+)`;

const ROUTES: readonly (readonly [path: string, serve: Serve])[] = [
  [`${VERTEX}/publishers/google/models/(.+):(?:streamG|g)enerateContent`, ({ turn }) => geminiAnswer(turn)],
  [`${VERTEX}/publishers/google/models/(.+):predict$`, predictAnswer],
  [
    `${VERTEX}/publishers/anthropic/models/count-tokens:rawPredict$`,
    () => ({ whole: { input_tokens: 3 }, events: [] }),
  ],
  [`${VERTEX}/publishers/anthropic/models/(.+):(?:streamR|r)awPredict$`, claude],
  [`${VERTEX}/endpoints/openapi/chat/completions$`, chat(COUNTS, 'last')],
  [`${DEPLOYMENT}/(?:chat/)?completions[?]api-version=`, deployed(chat(COUNTS))],
  [`${DEPLOYMENT}/embeddings[?]api-version=`, deployed(embeddings)],
  ['^/azure/openai/v1/chat/completions', deployed(chat(COUNTS))],
  [
    '^/azure/openai/(?:v1/responses|responses[?]api-version=)',
    deployed(({ turn }) => responsesAnswer(turn.model)),
  ],
  ['^/groq/openai/v1/chat/completions$', chat(COUNTS, 'x_groq')],
  ['^/mistral/v1/(?:chat|fim)/completions$', mistral],
  ['^/openrouter/api/v1/chat/completions$', openRouter],
  ['^/openrouter/api/v1/embeddings$', ({ turn }) => embeddingsAnswer(turn.model, COST)],
  ['^/xai/v1/chat/completions$', chat(XAI)],
  ['^/(?:vllm|ollama)/v1/chat/completions$', chat(COUNTS)],
  ['^/ollama/v1/messages', ({ turn }) => claudeAnswer(turn)],
  ['^/ollama/api/chat$', ollamaChat],
  ['^/ollama/api/generate$', ({ turn }) => ollamaAnswer(turn, false)],
  [
    '^/ollama/api/embed$',
    () => ({ whole: { embeddings: [[0.5]], prompt_eval_count: INPUT_TOKENS }, events: [] }),
  ],
];
const PATTERNS = ROUTES.map(([path, serve]) => [new RegExp(path), serve] as const);

function hasKey({ url = '', headers }: IncomingMessage): boolean {
  const own = { azure: headers['api-key'], vertex: headers['x-goog-api-key'], ollama: KEY, vllm: KEY };
  return mapOf(own)[url.split('/')[1] ?? ''] === KEY || headers.authorization === `Bearer ${KEY}`;
}

function answerTo(request: IncomingMessage, body: string): Answer | number {
  const url = request.url ?? '';
  const [pattern, serve] = PATTERNS.find(([each]) => each.test(url)) ?? [];
  if (pattern === undefined || serve === undefined) return 404;
  if (!hasKey(request)) return 401;
  const json = mapOf(JSON.parse(body));
  const named = pattern.exec(url)?.[1] ?? '';
  const callsTool = body.includes('please delete') && !body.includes('was not run');
  return serve({ json, named, turn: { model: named || String(json.model), callsTool } });
}

function asksForStream(url: string, body: string): boolean {
  if (url.startsWith('/ollama/api/')) return !/"stream": ?false/.test(body);
  return url.includes(':stream') || /"stream": ?true/.test(body);
}

function respond(request: IncomingMessage, body: string, response: ServerResponse): HostCall {
  const url = request.url ?? '';
  const answer = answerTo(request, body);
  const isNative = url.startsWith('/ollama/api/');
  if (typeof answer === 'number' || !asksForStream(url, body) || answer.events.length === 0) {
    const status = typeof answer === 'number' ? answer : 200;
    const sent = JSON.stringify(
      typeof answer === 'number' ? { error: { message: 'rejected' } } : answer.whole,
    );
    response.writeHead(status, { 'content-type': 'application/json' }).end(sent);
    return { url, body, status, sent };
  }
  const stalls = body.includes('please stall');
  const events = stalls ? answer.events.slice(0, 1) : answer.events;
  response.writeHead(200, { 'content-type': isNative ? 'application/x-ndjson' : 'text/event-stream' });
  for (const event of events) response.write(event);
  if (!stalls) response.end();
  return { url, body, status: 200, sent: events.join('') };
}

export async function startHosts(): Promise<Hosts> {
  const calls: HostCall[] = [];
  let open = 0;
  const server = createServer((request, response) => {
    open += 1;
    response.on('close', () => open--);
    buffer(request).then(
      (body) =>
        body.includes('please hang up')
          ? response.destroy()
          : calls.push(respond(request, body.toString(), response)),
      () => response.destroy(),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    calls,
    open: () => open,
    close: () => new Promise((resolve) => server.close(() => resolve()).closeAllConnections()),
  };
}
