// A bounded queue of ended spans that are waiting to be sent to the collector. No call waits for it. The SDK's batch
// processor is not used, because it reports dropped spans only to a MeterProvider, and a sidecar has none.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import type { SendToCollector } from '../../../lib/runtime/otlp/collector.ts';

export const MAX_QUEUED = 2_048;
/** The batch size. It is small because encoding a batch blocks the event loop. */
export const BATCH = 128;
const DELAY_MS = 1_000;

export type DropCause = 'queue_full' | 'export_failed';

/** Sends one batch at a time: immediately if it is full, otherwise after a second. A batch that fails is dropped. */
export class SpanQueue<Span> {
  readonly #clock: Clock;
  readonly #send: SendToCollector<Span[]>;
  readonly #dropped: (cause: DropCause, spans: number) => void;
  readonly #spans: Span[] = [];
  #timer: Timer | undefined;
  #sending: Promise<void> | undefined;
  #isFlushing = false;

  constructor(
    send: SendToCollector<Span[]>,
    dropped: (cause: DropCause, spans: number) => void,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#send = send;
    this.#dropped = dropped;
  }

  add(span: Span): void {
    if (this.#spans.length >= MAX_QUEUED) this.#dropped('queue_full', 1);
    else if (this.#spans.push(span) === 1 || this.#spans.length === BATCH) this.#plan();
  }

  /** Resolves when all spans are sent or dropped. After one failure the rest is dropped, as the process is exiting. */
  async flush(): Promise<void> {
    this.#isFlushing = true;
    while (this.#sending !== undefined || this.#spans.length > 0) await this.#start();
  }

  #plan(): void {
    if (this.#sending !== undefined || this.#spans.length === 0) return;
    this.#timer?.cancel();
    this.#timer = this.#clock
      .after(this.#spans.length < BATCH ? DELAY_MS : 0, () => void this.#start())
      .unref();
  }

  #start(): Promise<void> {
    this.#timer?.cancel();
    this.#sending ??= this.#sendBatch();
    return this.#sending;
  }

  async #sendBatch(): Promise<void> {
    const batch = this.#spans.splice(0, BATCH);
    if (!(await this.#send(batch))) {
      const rest = this.#isFlushing ? this.#spans.splice(0).length : 0;
      this.#dropped('export_failed', batch.length + rest);
    }
    this.#sending = undefined;
    this.#plan();
  }
}
