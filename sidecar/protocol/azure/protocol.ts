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

/** The endpoint of a Foundry project serves the same APIs as that of its resource. */
const PROJECT = /^\/api\/projects\/[^/]+(?=\/)/;

const ANTHROPIC = '/anthropic/v1';

/**
 * The chat route always uses the newer cap field, which all models accept. A deployment's name does not reveal whether
 * its model rejects `max_tokens`.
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

// Maps the paths of Azure OpenAI to routes. They are OpenAI's, below `/openai`, `/openai/v1` or a deployment.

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
