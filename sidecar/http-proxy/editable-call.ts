// Rewrites a model request for another model.

import { applySplices } from '../protocol/json/body-splice.ts';
import type { CallFacts, Endpoint, RequestFacts } from '../protocol/protocol.ts';
import { bodyWithModel, pathWithModel } from '../protocol/read-request/model-field.ts';
import { routeOf } from '../protocol/route.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** A request to a model. `body` is not compressed. */
export type ModelRequest = {
  readonly model: string;
  readonly target: UpstreamTarget;
  readonly endpoint: Endpoint;
  readonly body: Buffer;
};

/** A rewritten request. It was parsed again, so its facts describe the bytes that the provider gets. */
export type ChangedRequest = Pick<ModelRequest, 'target' | 'endpoint'> & {
  readonly facts: RequestFacts;
  readonly call: CallFacts;
};

/**
 * Rewrites the request for `model`, and lowers its output cap, if it has one, to `maxOutputTokens`. Returns undefined
 * if the model cannot be changed, or if the request generates no output: embeddings from two models are not compatible.
 */
export function forOtherModel(
  request: ModelRequest,
  { service }: Upstream,
  model: string,
  maxOutputTokens = Number.POSITIVE_INFINITY,
): ChangedRequest | undefined {
  const named = withModel(request, service, model);
  const changed = named && read(named);
  const output = changed?.facts.output;
  if (named === undefined || changed === undefined || output === undefined) return undefined;
  if ((changed.call.maxOutputTokens ?? 0) <= maxOutputTokens * output.answers) return changed;
  return read({ ...named, body: applySplices(named.body, output.toSplices(maxOutputTokens)) });
}

function withModel(
  request: ModelRequest,
  service: Upstream['service'],
  model: string,
): ModelRequest | undefined {
  const { target, body } = request;
  const path = pathWithModel(target.path, request.model, model);
  if (path === undefined) return { ...request, model, body: bodyWithModel(body, model) };
  const pathAndQuery = pathWithModel(target.pathAndQuery, request.model, model);
  const route = routeOf(service, 'POST', path);
  if (pathAndQuery === undefined || route.kind !== 'metered') return undefined;
  return { model, target: { ...target, path, pathAndQuery }, endpoint: route.endpoint, body };
}

/** Undefined if something else determines the model, such as a deployment name in the path. */
function read({ model, target, endpoint, body }: ModelRequest): ChangedRequest | undefined {
  const parsed = endpoint.parseRequest(body);
  if (parsed.kind === 'invalid') return undefined;
  const [call] = parsed.facts.calls;
  return call?.model === model ? { target, endpoint, facts: parsed.facts, call } : undefined;
}
