// Holds results that do not fit in the store. They stay in the worker's memory until they expire or are evicted.

const MAX_BYTES = 32 * 2 ** 20;

export class Spool {
  /** By task id, the oldest first. */
  readonly #kept = new Map<string, { readonly body: Buffer; readonly expiry: NodeJS.Timeout }>();
  #bytes = 0;

  get(id: string): Buffer | undefined {
    return this.#kept.get(id)?.body;
  }

  keep(id: string, body: Buffer, ttlMs: number): void {
    this.#drop(id);
    const expiry = setTimeout(() => this.#drop(id), ttlMs).unref();
    // A copy: the body may be a small part of its buffer.
    this.#kept.set(id, { body: Buffer.from(body), expiry });
    this.#bytes += body.length;
    for (const oldest of this.#kept.keys()) {
      if (this.#bytes <= MAX_BYTES) return;
      this.#drop(oldest);
    }
  }

  #drop(id: string): void {
    const kept = this.#kept.get(id);
    clearTimeout(kept?.expiry);
    this.#bytes -= kept?.body.length ?? 0;
    this.#kept.delete(id);
  }
}
