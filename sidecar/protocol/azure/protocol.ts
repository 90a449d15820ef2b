// The `Protocol` of Azure OpenAI.

import { route as anthropicRoute } from '../anthropic/route.ts';
import { changeFacts, routeToModel } from '../changed-endpoint.ts';
import { COMPATIBLE_ERRORS } from '../compatible/protocol.ts';
import { chat } from '../openai/chat/endpoint.ts';
import { FREE_POSTS } from '../openai/free-posts.ts';
import { route as openaiRoute } from '../openai/route.ts';
import type { Protocol, Route } from '../protocol.ts';
import { OutputFields } from '../read-request/output-field.ts';

const FREE: Route = { kind: 'free' };

/** `/models` is the prefix of the other models in a Foundry resource. */
const PATH =
  /^(?:\/openai|\/models(?=\/(?:chat|embeddings)))?(?:\/v1|\/deployments\/([\w.-]{1,256}))?(\/.+)$/;

/** A Foundry project endpoint serves the same APIs as the endpoint of its parent resource. */
const PROJECT = /^\/api\/projects\/[^/]+(?=\/)/;

const ANTHROPIC = '/anthropic/v1';

/**
 * The chat route always uses the newer output cap field, which all models accept. `max_tokens` is not safe, because the
 * deployment name does not reveal whether the model rejects it.
 */
const CHAT: Route = {
  kind: 'metered',
  endpoint: changeFacts(chat, (facts) => {
    const { output } = facts;
    if (output instanceof OutputFields && output.tokens === undefined) output.name = 'max_completion_tokens';
    return facts;
  }),
};

export const azure: Protocol = { route, ...COMPATIBLE_ERRORS };

// Maps Azure OpenAI paths to routes. Azure uses OpenAI's paths, prefixed with `/openai`, `/openai/v1` or a deployment.

/** A deployment in the path overrides the model in the body. */
function route(method: string, written: string): Route | undefined {
  const given = written.replace(PROJECT, '');
  if (given.startsWith(`${ANTHROPIC}/`)) return anthropicRoute(method, given.slice(ANTHROPIC.length));
  const [, deployment, path = ''] = PATH.exec(given) ?? [];
  const found = method === 'POST' && path === '/chat/completions' ? CHAT : openaiRoute(method, path);
  if (found === undefined)
    return method === 'POST' && FREE_POSTS.some((free) => free.test(path)) ? FREE : undefined;
  return deployment === undefined ? found : routeToModel(found, deployment);
}
