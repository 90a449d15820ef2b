// Tracks where an upstream speaks A2A. Only its server can say so: a client could disguise a plain call as a free read.

/** The most endpoints of one upstream. The oldest is evicted. */
const MAX_CONFIRMED = 64;

const WORD = /(?<![a-z])a2a(?![a-z])/i;

/** An endpoint is the `base` of an `A2aRequest`. */
export class A2aEndpoints {
  readonly #isNamed: boolean;
  readonly #confirmed = new Set<string>();

  /** `description` is the upstream's configured name and URL. */
  constructor(description: string) {
    this.#isNamed = WORD.test(description);
  }

  /** Whether a POST to any path may be a message: the name or URL contains "a2a", or there is an endpoint. */
  get isAgent(): boolean {
    return this.#isNamed || this.#confirmed.size > 0;
  }

  has(base: string): boolean {
    return this.#confirmed.has(toKey(base));
  }

  /** Records that the server has listed this endpoint in its card, or has responded in A2A there. */
  confirm(base: string): void {
    this.#confirmed.add(toKey(base));
    const [oldest = ''] = this.#confirmed;
    if (this.#confirmed.size > MAX_CONFIRMED) this.#confirmed.delete(oldest);
  }
}

/** Clients of 0.3 add `/v1` to the URL in the card. */
function toKey(base: string): string {
  return base.replace(/(?:\/v1)?\/?$/, '');
}
