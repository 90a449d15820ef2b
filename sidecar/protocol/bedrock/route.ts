// Maps the paths of Bedrock's runtime API to routes. The path names the model.

import { route as anthropicRoute } from '../anthropic/route.ts';
import { route as openaiRoute } from '../openai/route.ts';
import type { Endpoint, Route } from '../protocol.ts';
import { converse } from './converse/endpoint.ts';
import { invoke } from './invoke/endpoint.ts';
import { modelOf } from './model-id.ts';

const FREE: Route = { kind: 'free' };
const NO_MODEL: Route = {
  kind: 'invalid',
  problem: 'The path must name a model by its id or ARN, in at most 256 characters.',
};
const BOTH_WAYS: Route = {
  kind: 'invalid',
  problem: 'Bidirectional streams are not forwarded: give this client the endpoint of Bedrock itself.',
};

const MODEL_CALL = /^\/model\/(.+)\/([a-z-]+)$/;

/** The paths in which an ARN stands for a model or a guardrail. SDKs encode its slashes. */
export const PATH_WITH_ARN = /^\/(?:model|guardrail)\/arn(?::|%3A)aws[^/]+(?:\/version\/\w+)?\/[a-z-]+$/i;

const ENDPOINTS: ReadonlyMap<string, (model: string) => Endpoint> = new Map([
  ['converse', (model) => converse(model, false)],
  ['converse-stream', (model) => converse(model, true)],
  ['invoke', (model) => invoke(model, false)],
  ['invoke-with-response-stream', (model) => invoke(model, true)],
]);

/** Models that are paid by the image, the second or the query. */
const NOT_BY_TOKENS = /(?:^|\.)(?:stability|luma|twelvelabs)\.|nova-(?:canvas|reel)|-image-|\.rerank/;

/** The prefixes under which Bedrock serves the APIs of OpenAI and Anthropic. */
const OF_OPENAI = /^(?:\/openai)?\/v1(?=\/)/;
const OF_ANTHROPIC = /^\/anthropic\/v1(?=\/)/;

export function route(method: string, path: string): Route | undefined {
  if (OF_OPENAI.test(path)) return openaiRoute(method, path.replace(OF_OPENAI, ''));
  if (OF_ANTHROPIC.test(path))
    return path === '/anthropic/v1/messages/count_tokens'
      ? FREE
      : anthropicRoute(method, path.replace(OF_ANTHROPIC, ''));
  const [, written, action = ''] = (method === 'POST' && MODEL_CALL.exec(path)) || [];
  return written === undefined ? undefined : modelRoute(modelOf(written), action);
}

function modelRoute(model: string | undefined, action: string): Route | undefined {
  if (model === undefined) return NO_MODEL;
  if (action === 'count-tokens') return FREE;
  if (action === 'invoke-with-bidirectional-stream') return BOTH_WAYS;
  const endpoint = NOT_BY_TOKENS.test(model) ? undefined : ENDPOINTS.get(action)?.(model);
  return endpoint && { kind: 'metered', endpoint };
}

/** Whether clients of this path are those of OpenAI. */
export function isOfOpenai(path: string): boolean {
  return OF_OPENAI.test(path);
}
