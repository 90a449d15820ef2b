// A dispatcher for an origin whose CAs can change. Each change opens a new dispatcher; calls in flight finish on the
// old one.

import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import type { PodCas } from './pod-cas.ts';

/** How many old dispatchers are kept for their calls in flight. An older one is destroyed with its calls. */
const MAX_EARLIER = 16;

export class TrustingDispatcher implements Dispatcher {
  readonly #cas: PodCas;
  readonly #open: (certificates: readonly string[]) => Dispatcher;
  readonly #earlier: Dispatcher[] = [];
  #trusted: readonly string[] = [];
  #current: Dispatcher;

  /** The constructor calls `open` once. Only that call may throw. */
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
