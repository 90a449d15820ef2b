// Streams that send a state whenever it changes. Each message is a complete state, so a slow reader skips to the latest
// one. At most one message is buffered per reader.

import { type DescMessage, equals, type MessageShape } from '@bufbuild/protobuf';
import { type ServerWritableStream, status } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import type { RecordCapacityDenial } from '../../call/capacity-denials.ts';
import { toGrpcCapacityDenial, toGrpcError } from './grpc-denial.ts';
import { remainingMsOf } from './remaining-time.ts';

/** Maximum number of concurrent watchers. */
export const MAX_WATCHERS = 32;

/** The interval for checking states for changes. */
const TICK_MS = 1_000;

type Watcher = { sendChanges(): void; end(): void };

/** Tracks the clients that are watching a state, and sends them updates. */
export class Watchers {
  readonly #clock: Clock;
  readonly #recordDenial: RecordCapacityDenial;
  readonly #watchers = new Set<Watcher>();
  #ticker: Timer | undefined;

  constructor(clock: Clock, recordDenial: RecordCapacityDenial) {
    this.#clock = clock;
    this.#recordDenial = recordDenial;
  }

  get size(): number {
    return this.#watchers.size;
  }

  /** Sends the state now and whenever it changes. `read` is called once a second. */
  add<Schema extends DescMessage>(
    schema: Schema,
    stream: ServerWritableStream<unknown, MessageShape<Schema>>,
    read: () => MessageShape<Schema>,
  ): void {
    if (this.#watchers.size === MAX_WATCHERS) {
      this.#recordDenial('TOO_MANY_WATCHERS');
      const text = `At most ${MAX_WATCHERS} watch streams may be open concurrently.`;
      stream.emit('error', toGrpcCapacityDenial('TOO_MANY_WATCHERS', text, remainingMsOf(stream)));
      return;
    }
    let last: MessageShape<Schema> | undefined;
    let isWaiting = false;
    const watcher: Watcher = {
      sendChanges: () => {
        if (isWaiting) return;
        const state = read();
        if (last !== undefined && equals(schema, last, state)) return;
        last = state;
        isWaiting = true;
        stream.write(state, () => {
          isWaiting = false;
        });
      },
      end: () =>
        stream.emit('error', toGrpcError(status.UNAVAILABLE, 'The sidecar is stopping.', 'SHUTTING_DOWN')),
    };
    this.#watchers.add(watcher);
    this.#ticker ??= this.#clock.every(TICK_MS, () => this.sendChanges());
    stream.on('cancelled', () => this.#remove(watcher));
    watcher.sendChanges();
  }

  /** Checks all states now, and sends those that changed. */
  sendChanges(): void {
    for (const watcher of this.#watchers) watcher.sendChanges();
  }

  /** Ends all streams. */
  close(): void {
    for (const watcher of this.#watchers) {
      watcher.end();
      this.#remove(watcher);
    }
  }

  #remove(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    if (this.#watchers.size > 0) return;
    this.#ticker?.cancel();
    this.#ticker = undefined;
  }
}
