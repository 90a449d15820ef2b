// Maps the paths of Ollama to routes.

import { changeFacts } from '../changed-endpoint.ts';
import { createRoute } from '../compatible/route.ts';
import { chat as openaiChat } from '../openai/chat/endpoint.ts';
import type { Route } from '../protocol.ts';
import { chat, embed, generate } from './native/endpoint.ts';

/** Ollama echoes no prompt, and always reads 0 as no cap. */
const completions = changeFacts(openaiChat, (facts) => ({
  ...facts,
  calls: facts.calls.map((call) => ({ ...call, maxOutputTokens: call.maxOutputTokens || undefined })),
}));

const METERED: ReadonlyMap<string, Route> = new Map([
  ['/completions', { kind: 'metered', endpoint: completions }],
  ['/api/chat', { kind: 'metered', endpoint: chat }],
  ['/api/generate', { kind: 'metered', endpoint: generate }],
  ['/api/embed', { kind: 'metered', endpoint: embed }],
  ['/api/embeddings', { kind: 'metered', endpoint: embed }],
]);

const compatibleRoute = createRoute({});

export function route(method: string, path: string): Route | undefined {
  return (method === 'POST' ? METERED.get(path) : undefined) ?? compatibleRoute(method, path);
}
