// The `Protocol` of Vercel's AI Gateway. Below `/vN/ai` it speaks the AI SDK's own protocol, in which headers name the
// model. At other paths it is like any provider of the catalog.

import { catalogProtocol } from '../catalog/protocol.ts';
import type { Protocol, Route } from '../protocol.ts';
import { toDenialResponse, toErrorEvent } from './denial-response.ts';

const NATIVE = /^(?:\/v\d+\/ai)?(\/[a-z]+-model)$/;

const ROUTES: ReadonlyMap<string, Route> = new Map<string, Route>([
  [
    '/language-model',
    {
      kind: 'lazy',
      billing: 'tokens',
      load: async (headers) => (await import('./language-model/endpoint.ts')).languageModel(headers),
    },
  ],
  [
    '/embedding-model',
    {
      kind: 'lazy',
      billing: 'tokens',
      load: async (headers) => (await import('./embedding-model.ts')).embeddingModel(headers),
    },
  ],
]);

export const vercel: Protocol = {
  route: (method, path) =>
    (method === 'POST' ? ROUTES.get(NATIVE.exec(path)?.[1] ?? '') : undefined) ??
    catalogProtocol.route(method, path),
  toDenialResponse: (denial, context) =>
    NATIVE.test(context.path ?? '')
      ? toDenialResponse(denial, context)
      : catalogProtocol.toDenialResponse(denial, context),
  toErrorEvent: (body, path) =>
    NATIVE.test(path) ? toErrorEvent(body) : catalogProtocol.toErrorEvent(body, path),
};
