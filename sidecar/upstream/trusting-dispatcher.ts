// The way to an origin whose CAs can change: each change opens a new one, and calls that are under way end on the old.

import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import type { PodCas } from './pod-cas.ts';

/** Earlier ways that may still carry calls. The calls of an older one are ended. */
const MAX_EARLIER = 16;

export class TrustingDispatcher implements Dispatcher {
  readonly #cas: PodCas;
  readonly #open: (certificates: readonly string[]) => Dispatcher;
  readonly #earlier: Dispatcher[] = [];
  #trusted: readonly string[] = [];
  #current: Dispatcher;

  /** `open` is called here once, and may throw only then. */
  constructor(cas: PodCas, open: (certificates: readonly string[]) => Dispatcher) {
    this.#cas = cas;
    this.#open = open;
    this.#current = open(this.#trusted);
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const { certificates } = this.#cas;
    if (certificates !== this.#trusted) {
      this.#trusted = certificates;
      if (this.#earlier.push(this.#current) > MAX_EARLIER) void this.#earlier.shift()?.destroy();
      this.#current = this.#open(certificates);
    }
    return this.#current.dispatch(request, handler);
  }

  async destroy(): Promise<void> {
    await Promise.all([...this.#earlier, this.#current].map((dispatcher) => dispatcher.destroy()));
  }
}
