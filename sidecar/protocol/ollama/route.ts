// Maps the paths of Ollama to routes.

import { createRoute } from '../compatible/route.ts';
import type { Route } from '../protocol.ts';
import { chat, embed, generate } from './native/endpoint.ts';

const METERED: ReadonlyMap<string, Route> = new Map([
  ['/api/chat', { kind: 'metered', endpoint: chat }],
  ['/api/generate', { kind: 'metered', endpoint: generate }],
  ['/api/embed', { kind: 'metered', endpoint: embed }],
  ['/api/embeddings', { kind: 'metered', endpoint: embed }],
]);

const compatibleRoute = createRoute({});

export function route(method: string, path: string): Route | undefined {
  return (method === 'POST' ? METERED.get(path) : undefined) ?? compatibleRoute(method, path);
}
