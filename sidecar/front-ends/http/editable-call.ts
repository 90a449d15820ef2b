// A model call that admission steps can edit, by adding a note or switching the model.

import type { Price } from '../../../core/prices/price.ts';
import type { EditableModelCall, ModelVariant } from '../../call/admission-step.ts';
import { applySplices } from '../../protocol/json/body-splice.ts';
import type { Prices } from '../../protocol/meter/prices.ts';
import type { CallFacts, Endpoint, RequestFacts } from '../../protocol/protocol.ts';
import { bodyWithModel, pathWithModel } from '../../protocol/read-request/model-field.ts';
import { routeOf } from '../../protocol/route.ts';
import type { PlacedNote } from '../../protocol/turns/note-writer.ts';
import type { ReadTurn } from '../../protocol/turns/turn-reader.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { type ProxiedRequest, withTier } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { MeteredCalls } from './read-request.ts';

/** A request to a model. `body` is not compressed. */
type ModelRequest = {
  readonly model: string;
  readonly target: UpstreamTarget;
  readonly endpoint: Endpoint;
  readonly body: Buffer;
};

/** A rewritten request. It has been parsed again, so its facts describe the bytes that are sent to the provider. */
type ChangedRequest = Pick<ModelRequest, 'target' | 'endpoint'> & {
  readonly facts: RequestFacts;
  readonly call: CallFacts;
};

/** A parsed model call. `body` is not compressed. */
type ParsedCall = Pick<ModelRequest, 'endpoint' | 'body'> & {
  readonly facts: RequestFacts;
  readonly turn: ReadTurn | undefined;
  /** The notes already present in `body`. */
  readonly notes: readonly PlacedNote[];
};

export class EditableCall implements EditableModelCall {
  /** The notes to include when the request is parsed again. */
  notes: readonly PlacedNote[];
  runawayNote: string | undefined;
  /** The replacement call; undefined unless the model was switched. */
  changed: MeteredCalls | undefined;
  readonly #prices: Prices;
  readonly #request: ProxiedRequest;
  readonly #parsed: ParsedCall;
  readonly #target: UpstreamTarget;
  readonly #mayCopy: (bodyBytes: number) => boolean;

  constructor(
    { prices }: ProxyContext,
    request: ProxiedRequest,
    parsed: ParsedCall,
    mayCopy: (bodyBytes: number) => boolean,
  ) {
    this.#mayCopy = mayCopy;
    this.#prices = prices;
    this.#request = request;
    this.#parsed = parsed;
    this.notes = parsed.notes;
    this.#target = request.target;
  }

  get turn(): ReadTurn | undefined {
    return this.#parsed.turn;
  }

  get leastOutputTokens(): number | undefined {
    const { output } = this.#parsed.facts;
    return output && output.least * output.answers;
  }

  get previousResponseId(): string | undefined {
    return this.#parsed.facts.calls[0]?.previousResponseId;
  }

  priceOf(model: string): Price | undefined {
    return this.#prices.of(model, { seller: this.#request.upstream.seller });
  }

  withModel(from: string, model: string, maxOutputTokens: number | undefined): ModelVariant | undefined {
    const proxied = this.#request;
    // When memory is too short for a copy of the body, the call keeps its model.
    if (this.#parsed.facts.isTiedToModel || !this.#mayCopy(this.#parsed.body.length)) return undefined;
    const original = { ...this.#parsed, model: from, target: this.#target };
    const changed = forOtherModel(original, proxied.upstream, model, maxOutputTokens);
    if (changed === undefined) return undefined;
    const { target, endpoint, facts, call } = changed;
    const metered = proxied.meter(call, { facts, endpoint });
    return {
      request: { ...metered.request, call: { ...metered.request.call, path: target.path } },
      leastOutputTokens: facts.output?.least ?? 1,
      tier: withTier(proxied, call).tier,
      select: () => {
        this.changed = { read: { facts, endpoint }, calls: [metered] };
        proxied.changeModel(model, target);
      },
    };
  }
}

/**
 * Rewrites the request for `model`. If the request has an output cap, it is lowered to `maxOutputTokens`. Returns
 * undefined if the model cannot be changed. Also returns undefined if the request generates no output, because
 * embeddings from two models are not compatible.
 */
function forOtherModel(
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

/**
 * Parses the rewritten request. Returns undefined if something else determines the model, such as a deployment name in
 * the path.
 */
function read({ model, target, endpoint, body }: ModelRequest): ChangedRequest | undefined {
  const parsed = endpoint.parseRequest(body);
  if (parsed.kind === 'invalid') return undefined;
  const [call] = parsed.facts.calls;
  return call?.model === model ? { target, endpoint, facts: parsed.facts, call } : undefined;
}
