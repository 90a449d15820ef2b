// The `Protocol` of Perplexity. Its Agent API is OpenAI's Responses API at another path, and it sells web searches. At
// other paths it is like any provider of the catalog.

import { UNREADABLE_MODEL } from '../../../core/call/call.ts';
import { catalogProtocol } from '../catalog/protocol.ts';
import { changeFacts } from '../changed-endpoint.ts';
import { responses } from '../openai/responses/endpoint.ts';
import type { CallFacts, Protocol, Route } from '../protocol.ts';
import { missingIfStored } from '../tool-calls/stored-tools.ts';

const AGENT = /^(?:\/v1)?\/agent(?=\/|$)/;

const AGENT_CALL: Route = {
  kind: 'metered',
  endpoint: changeFacts(responses, (facts) => ({ ...facts, calls: facts.calls.map(withPreset) })),
};

const SEARCH: Route = {
  kind: 'lazy',
  billing: 'by the request',
  load: async () => (await import('./search.ts')).search,
};

export const perplexity: Protocol = {
  ...catalogProtocol,
  route: (method, path) => {
    if (method === 'POST' && path === '/search') return SEARCH;
    const route = catalogProtocol.route(method, path.replace(AGENT, '/v1/responses'));
    return route?.kind === 'metered' && route.endpoint === responses ? AGENT_CALL : route;
  },
};

/** A preset or a profile chooses the model, and adds tools whose cost no output cap bounds. */
function withPreset(call: CallFacts): CallFacts {
  const { model, otherModels } = call;
  if (model === '' && otherModels === undefined)
    return {
      ...call,
      isUnbounded: true,
      otherModels: [{ model: UNREADABLE_MODEL, role: 'fallback' }],
      missing: missingIfStored('profile'),
    };
  return otherModels?.some((other) => other.model === UNREADABLE_MODEL)
    ? { ...call, isUnbounded: true }
    : call;
}
