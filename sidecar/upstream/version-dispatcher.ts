// Finds out whether a model server wants `/v1` before OpenAI's paths, if its URL has none. Ollama and vLLM do, but a
// proxy in front of them may add it itself. So a path goes out as configured, and again with `/v1` if it is not found.

import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import { dispatchWithFallback } from './fallback.ts';

const OF_OPENAI = /^\/(?:chat|completions|embeddings|responses|models|audio|images)(?:[/?]|$)/;
const NOT_FOUND: ReadonlySet<number> = new Set([404]);

/** The first request that succeeds decides for all later ones. */
export class VersionDispatcher implements Dispatcher {
  readonly #inner: Dispatcher;
  readonly #base: string;
  /** Undefined while it is not known. */
  #needsVersion: boolean | undefined;

  /** `base` is the path of the server's URL, without a trailing slash. */
  constructor(inner: Dispatcher, base: string) {
    this.#inner = inner;
    this.#base = base;
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const { target, body, upgrade } = request;
    const below = target.startsWith(this.#base) ? target.slice(this.#base.length) : '';
    if (this.#needsVersion === false || !OF_OPENAI.test(below)) return this.#inner.dispatch(request, handler);
    const versioned = { ...request, target: `${this.#base}/v1${below}` };
    if (this.#needsVersion) return this.#inner.dispatch(versioned, handler);
    const isRepeatable = upgrade === undefined && (Buffer.isBuffer(body) || Array.isArray(body));
    if (!isRepeatable) return this.#inner.dispatch(request, handler);
    return dispatchWithFallback(this.#inner, request, handler, {
      statuses: NOT_FOUND,
      request: versioned,
      onAccepted: (form) => {
        this.#needsVersion = form === 'second';
      },
    });
  }

  destroy(): Promise<void> {
    return this.#inner.destroy();
  }
}
