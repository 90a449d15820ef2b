// An agent that calls one tool at a steady pace, regardless of the responses.

import { sendCall } from '../send-call.ts';

/** The cap on in-flight calls. A higher cap would only measure how slow the machine is. */
const MAX_OPEN = 20;

/** Makes calls from construction until this process exits. */
export class SteadyCaller {
  readonly #url: () => string | undefined;
  /** Response counts by HTTP status, with 0 for a broken connection. */
  readonly #answers = new Map<number, number>();
  /** The calls that were neither allowed nor over a limit, since `reset`. */
  failures: string[] = [];
  #open = 0;

  /** `url` returns undefined while no sidecar is available. */
  constructor(url: () => string | undefined, perSecond: number) {
    this.#url = url;
    setInterval(() => void this.#call(), 1_000 / perSecond);
  }

  /** The number of responses with this status since `reset`. */
  count(status: number): number {
    return this.#answers.get(status) ?? 0;
  }

  /** Resets the counts. */
  reset(): void {
    this.#answers.clear();
    this.failures = [];
  }

  async #call(): Promise<void> {
    const url = this.#url();
    if (url === undefined || this.#open === MAX_OPEN) return;
    this.#open += 1;
    const sentMs = Date.now();
    const { status, body } = await post(url, sentMs).catch((error) => ({ status: 0, body: String(error) }));
    this.#open -= 1;
    // A sidecar is replaced together with its agent, whose open calls end with it.
    if (this.#url() !== url) return;
    this.#answers.set(status, this.count(status) + 1);
    if (status !== 200 && status !== 429)
      this.failures.push(
        `${new Date(sentMs).toISOString()} ${url}: ${status} after ${Date.now() - sentMs} ms: ${body}`,
      );
  }
}

async function post(
  url: string,
  sentMs: number,
): Promise<{ readonly status: number; readonly body: string }> {
  const response = await sendCall(url, '{}', { 'x-sent-ms': `${sentMs}` });
  return { status: response.status, body: await response.text() };
}
