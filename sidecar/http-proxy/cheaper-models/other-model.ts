// A request to a model, as it is for another model.

import type { UpstreamTarget } from '../../upstream/target.ts';
import { applySplices } from '../../protocol/json/body-splice.ts';
import { bodyWithModel, pathWithModel } from '../../protocol/read-request/model-field.ts';
import type { CallFacts, Endpoint, RequestFacts } from '../../protocol/protocol.ts';
import { routeOf } from '../../protocol/route.ts';
import type { Upstream } from '../../upstream/upstream.ts';

/** `body` is not compressed. */
export type ModelRequest = {
  readonly model: string;
  readonly target: UpstreamTarget;
  readonly endpoint: Endpoint;
  readonly body: Buffer;
};

/** It was read again: its facts are those of the bytes that the provider gets. */
export type ChangedRequest = Pick<ModelRequest, 'target' | 'endpoint'> & {
  readonly facts: RequestFacts;
  readonly call: CallFacts;
};

/**
 * The request for `model`, with a cap of at most `maxOutputTokens` where it has one. Undefined where it cannot be made to say so, and for
 * requests that write nothing: embeddings of two models do not go together.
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

/** Undefined where something else names its model, such as the deployment in the path of a host. */
function read({ model, target, endpoint, body }: ModelRequest): ChangedRequest | undefined {
  const parsed = endpoint.parseRequest(body);
  if (parsed.kind === 'invalid') return undefined;
  const [call] = parsed.facts.calls;
  return call?.model === model ? { target, endpoint, facts: parsed.facts, call } : undefined;
}
