// The way to a provider whose key the sidecar holds: the key goes out where the caller has put the placeholder, and does not come back.

import { KEY_PLACEHOLDER } from '../../wire/key-placeholder.ts';
import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import { type Fields, withoutFields } from '../http1/fields.ts';
import type { Service } from '../protocol/protocol.ts';
import { MaskedResponse } from './masked-response.ts';
import type { ProviderKey } from './provider-key.ts';
import { UnsentError } from './upstream-error.ts';

type KeyPlaces = Pick<Service, 'keyHeaders' | 'keyParameter'>;

const PLACEHOLDER = new RegExp(`^(?:[Bb]earer +)?${KEY_PLACEHOLDER}$`);

/** A request without the placeholder passes as it is. */
export class KeyedDispatcher implements Dispatcher {
  readonly #inner: Dispatcher;
  readonly #places: KeyPlaces;
  readonly #key: ProviderKey;

  constructor(inner: Dispatcher, places: KeyPlaces, key: ProviderKey) {
    this.#inner = inner;
    this.#places = places;
    this.#key = key;
  }

  dispatch(given: OutgoingRequest, handler: ResponseHandler): Transfer {
    const request = withoutKeyParameter(given, this.#places);
    if (!request.fields.some((_, at) => this.#isPlaceholder(request.fields, at)))
      return this.#inner.dispatch(given, handler);
    const read = this.#key.read();
    if (read.kind === 'missing') return failSoon(handler, new UnsentError(read.problem));
    const keyed = request.fields.map((text, at) =>
      this.#isPlaceholder(request.fields, at) ? text.slice(0, -KEY_PLACEHOLDER.length) + read.key : text,
    );
    // A key in a compressed answer could not be found.
    const fields = [...withoutFields(keyed, ['accept-encoding']), 'accept-encoding', 'identity'];
    return this.#inner.dispatch({ ...request, fields }, new MaskedResponse(handler, read.key));
  }

  destroy(): Promise<void> {
    return this.#inner.destroy();
  }

  /** Only where the provider takes a key: what stands elsewhere it may store, or show to a model. */
  #isPlaceholder(fields: Fields, at: number): boolean {
    return (
      at % 2 === 1 &&
      PLACEHOLDER.test(fields[at] ?? '') &&
      this.#places.keyHeaders.includes(fields[at - 1]?.toLowerCase() ?? '')
    );
  }
}

/** A placeholder in the query moves to a header: servers on the way log queries. */
function withoutKeyParameter(
  request: OutgoingRequest,
  { keyHeaders: [header], keyParameter }: KeyPlaces,
): OutgoingRequest {
  const queryAt = request.target.indexOf('?');
  if (keyParameter === undefined || header === undefined || queryAt < 0) return request;
  const all = request.target.slice(queryAt + 1).split('&');
  const others = all.filter((pair) => pair !== `${keyParameter}=${KEY_PLACEHOLDER}`);
  if (others.length === all.length) return request;
  const path = request.target.slice(0, queryAt);
  return {
    ...request,
    target: others.length === 0 ? path : `${path}?${others.join('&')}`,
    fields: [...withoutFields(request.fields, [header]), header, KEY_PLACEHOLDER],
  };
}

/** Not at once: the caller records its call after it has dispatched it. */
function failSoon(handler: ResponseHandler, error: Error): Transfer {
  const failing = setImmediate(() => handler.onError(error));
  return { pause: () => undefined, resume: () => undefined, abort: () => clearImmediate(failing) };
}
