// Records the calls of a watch callback, so that a test can await them.

export class WatchLog<Value> {
  /** The values so far, oldest first. */
  readonly all: Value[] = [];
  #next = Promise.withResolvers<void>();

  /** The callback to pass to the watch. */
  readonly record = (value: Value): void => {
    this.all.push(value);
    this.#next.resolve();
    this.#next = Promise.withResolvers();
  };

  /** Resolves when at least `count` values have arrived. */
  async received(count: number): Promise<void> {
    while (this.all.length < count) await this.#next.promise;
  }

  /** Resolves when the latest value is accepted. */
  async reached(accept: (latest: Value) => boolean): Promise<void> {
    while (!this.all.slice(-1).some(accept)) await this.#next.promise;
  }
}
