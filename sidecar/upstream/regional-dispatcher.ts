// A dispatcher for a provider with a host in each region. The path of a request names the region.

import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import { failSoon } from './keyed-dispatcher.ts';
import { UnsentError } from './upstream-error.ts';

/** More than any provider has. It is bounded because callers choose the names. */
const MAX_REGIONS = 128;

export class RegionalDispatcher implements Dispatcher {
  readonly #originOf: (target: string) => string;
  readonly #open: (url: URL) => Dispatcher;
  readonly #dispatchers = new Map<string, Dispatcher>();

  /** `open` is called once for each origin, at its first request. */
  constructor(originOf: (target: string) => string, open: (url: URL) => Dispatcher) {
    this.#originOf = originOf;
    this.#open = open;
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const origin = this.#originOf(request.target);
    const known = this.#dispatchers.get(origin);
    if (known === undefined && this.#dispatchers.size >= MAX_REGIONS)
      return failSoon(
        handler,
        new UnsentError(`Calls have named ${MAX_REGIONS} regions: check the location.`),
      );
    const dispatcher = known ?? this.#open(new URL(origin));
    if (known === undefined) this.#dispatchers.set(origin, dispatcher);
    return dispatcher.dispatch(request, handler);
  }

  async destroy(): Promise<void> {
    await Promise.all([...this.#dispatchers.values()].map((dispatcher) => dispatcher.destroy()));
  }
}
