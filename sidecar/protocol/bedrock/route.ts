// Maps the paths of Bedrock's runtime API to routes. The path names the model.

import { route as anthropicRoute } from '../anthropic/route.ts';
import { route as openaiRoute } from '../openai/route.ts';
import type { Route } from '../protocol.ts';
import { modelOf } from './model-id.ts';

const FREE: Route = { kind: 'free' };
const NO_MODEL: Route = {
  kind: 'invalid',
  problem: 'The path must specify a model id or ARN of at most 256 characters.',
};
const BOTH_WAYS: Route = {
  kind: 'invalid',
  problem:
    'Bidirectional streams are not forwarded: configure this client to use the Bedrock endpoint directly.',
};

const MODEL_CALL = /^\/model\/(.+)\/([a-z-]+)$/;

/** Matches paths that identify a model or a guardrail by ARN. SDKs percent-encode the slashes in the ARN. */
export const PATH_WITH_ARN = /^\/(?:model|guardrail)\/arn(?::|%3A)aws[^/]+(?:\/version\/\w+)?\/[a-z-]+$/i;

const METERED = /^(?:converse|converse-stream|invoke|invoke-with-response-stream)$/;

/**
 * The endpoints module, loaded on the first model call. Once it is loaded, routes have the kind `metered`. Only such
 * routes support switching to a cheaper model.
 */
let loaded: typeof import('./endpoints.ts') | undefined;

/** Models billed per image, second or query. */
const NOT_BY_TOKENS = /(?:^|\.)(?:stability|luma|twelvelabs)\.|nova-(?:canvas|reel)|-image-|\.rerank/;

/** The prefixes under which Bedrock serves the APIs of OpenAI and Anthropic. */
const OPENAI_PREFIX = /^(?:\/openai)?\/v1(?=\/)/;
const ANTHROPIC_PREFIX = /^\/anthropic\/v1(?=\/)/;

export function route(method: string, path: string): Route | undefined {
  if (OPENAI_PREFIX.test(path)) return openaiRoute(method, path.replace(OPENAI_PREFIX, ''));
  if (ANTHROPIC_PREFIX.test(path))
    return path === '/anthropic/v1/messages/count_tokens'
      ? FREE
      : anthropicRoute(method, path.replace(ANTHROPIC_PREFIX, ''));
  const [, written, action = ''] = (method === 'POST' && MODEL_CALL.exec(path)) || [];
  return written === undefined ? undefined : modelRoute(modelOf(written), action);
}

function modelRoute(model: string | undefined, action: string): Route | undefined {
  if (model === undefined) return NO_MODEL;
  if (action === 'count-tokens') return FREE;
  if (action === 'invoke-with-bidirectional-stream') return BOTH_WAYS;
  if (!METERED.test(action) || NOT_BY_TOKENS.test(model)) return undefined;
  if (loaded !== undefined) return { kind: 'metered', endpoint: loaded.endpointOf(model, action) };
  const load = async () => {
    loaded ??= await import('./endpoints.ts');
    return loaded.endpointOf(model, action);
  };
  return { kind: 'lazy', billing: 'tokens', load };
}

/** Whether this path belongs to the OpenAI-compatible API. */
export function isOfOpenai(path: string): boolean {
  return OPENAI_PREFIX.test(path);
}
