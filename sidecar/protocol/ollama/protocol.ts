// The `Protocol` of Ollama: its own API below `/api`, and those of OpenAI and Anthropic below `/v1`.

import { changeFacts } from '../changed-endpoint.ts';
import { COMPATIBLE_ERRORS } from '../compatible/protocol.ts';
import { createRoute } from '../compatible/route.ts';
import { chat as openaiChat } from '../openai/chat/endpoint.ts';
import type { Protocol, Route } from '../protocol.ts';
import { toDenialResponse } from './denial-response.ts';
import { chat, embed, generate } from './native/endpoint.ts';

const NATIVE = '/api/';

/** Ollama never echoes the prompt, and always treats 0 as no cap. */
const completions = changeFacts(openaiChat, (facts) => ({
  ...facts,
  calls: facts.calls.map((call) => ({ ...call, maxOutputTokens: call.maxOutputTokens || undefined })),
}));

/** Gives a model a second name. */
const COPY: Route = {
  kind: 'free',
  missing: {
    facts: ['modelNames'],
    why: 'A copy of a model would escape the limits on its name: run ollama cp or ollama create outside Flyball.',
  },
};

const POSTS: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/completions', { kind: 'metered', endpoint: completions }],
  ['/api/chat', { kind: 'metered', endpoint: chat }],
  ['/api/generate', { kind: 'metered', endpoint: generate }],
  ['/api/embed', { kind: 'metered', endpoint: embed }],
  ['/api/embeddings', { kind: 'metered', endpoint: embed }],
  ['/api/copy', COPY],
  ['/api/create', COPY],
]);

const compatibleRoute = createRoute({});

export const ollama: Protocol = {
  route,
  toDenialResponse: (denial, context) =>
    context.path?.startsWith(NATIVE)
      ? toDenialResponse(denial, context)
      : COMPATIBLE_ERRORS.toDenialResponse(denial, context),
  toErrorEvent: (body, path) =>
    path.startsWith(NATIVE) ? `${body}\n` : COMPATIBLE_ERRORS.toErrorEvent(body, path),
};

function route(method: string, path: string): Route | undefined {
  return (method === 'POST' ? POSTS.get(path) : undefined) ?? compatibleRoute(method, path);
}
