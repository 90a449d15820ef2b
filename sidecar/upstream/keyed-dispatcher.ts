// A dispatcher for a provider whose API key the sidecar holds. It replaces the client's placeholder with the key, and
// masks the key in the response.

import { KEY_PLACEHOLDER } from '../../wire/key-placeholder.ts';
import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import { type Fields, withoutFields } from '../http1/fields.ts';
import type { Service } from '../protocol/protocol.ts';
import { MaskedResponse } from './masked-response.ts';
import type { ProviderKey } from './provider-key.ts';
import { UnsentError } from './upstream-error.ts';

type KeyPlaces = Pick<Service, 'keyHeaders' | 'keyParameter'>;

const PLACEHOLDER = new RegExp(`^(?:[Bb]earer +)?${KEY_PLACEHOLDER}$`);

/** A request without the placeholder passes unchanged. */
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
    // The key could not be masked in a compressed response.
    const fields = [...withoutFields(keyed, ['accept-encoding']), 'accept-encoding', 'identity'];
    return this.#inner.dispatch({ ...request, fields }, new MaskedResponse(handler, read.key));
  }

  destroy(): Promise<void> {
    return this.#inner.destroy();
  }

  /** Matches only in the provider's key headers. The provider may store other headers, or show them to a model. */
  #isPlaceholder(fields: Fields, at: number): boolean {
    return (
      at % 2 === 1 &&
      PLACEHOLDER.test(fields[at] ?? '') &&
      this.#places.keyHeaders.includes(fields[at - 1]?.toLowerCase() ?? '')
    );
  }
}

/** Moves a placeholder from the query to a header, because intermediate servers log queries. */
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

/** Fails asynchronously, because the caller records its call after dispatching it. */
export function failSoon(handler: ResponseHandler, error: Error): Transfer {
  const failing = setImmediate(() => handler.onError(error));
  return { pause: () => undefined, resume: () => undefined, abort: () => clearImmediate(failing) };
}
