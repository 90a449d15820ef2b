// An agent that calls one tool at a steady pace, whatever the answers are.

/** More would only measure a slow machine. */
const MAX_OPEN = 20;

/** Calls from its making until this process ends. */
export class SteadyCaller {
  readonly #url: () => string | undefined;
  /** By HTTP status; 0 for a broken connection. */
  readonly #answers = new Map<number, number>();
  #open = 0;

  /** `url`: undefined while there is nowhere to call. */
  constructor(url: () => string | undefined, perSecond: number) {
    this.#url = url;
    setInterval(() => void this.#call(), 1_000 / perSecond);
  }

  /** Answers of this status since `reset`. */
  count(status: number): number {
    return this.#answers.get(status) ?? 0;
  }

  /** Counts from 0 again. */
  reset(): void {
    this.#answers.clear();
  }

  async #call(): Promise<void> {
    const url = this.#url();
    if (url === undefined || this.#open === MAX_OPEN) return;
    this.#open += 1;
    const status = await post(url).catch(() => 0);
    this.#open -= 1;
    this.#answers.set(status, this.count(status) + 1);
  }
}

async function post(url: string): Promise<number> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'x-sent-ms': `${Date.now()}` },
    body: '{}',
  });
  await response.arrayBuffer();
  return response.status;
}
