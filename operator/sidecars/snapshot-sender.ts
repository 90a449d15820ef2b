// Sends sidecars the newest version of a value. Nothing is queued for a sidecar that is not reading: its stream is only
// marked as behind, and gets the version that is current when it drains.

import type { ConnectResponse } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { SidecarStream, StreamObserver } from './sidecar-stream.ts';

type Subscription<T> = { readonly subscriber: T; readonly topic: string; isBehind: boolean };

/**
 * Keeps streams up to date until they end. `T` is what determines a stream's snapshot, such as its namespace. The
 * streams of one `topic` change together; the default topic suits a value that all streams share.
 *
 * @example
 * const sender = new SnapshotSender((namespace: string) => toMessages(recordsIn(namespace)));
 * sender.start(stream, 'team-a', 'team-a');
 * sender.changed('team-a');
 */
export class SnapshotSender<T = undefined> implements StreamObserver {
  readonly #snapshotFor: (subscriber: T) => readonly ConnectResponse[];
  readonly #onLeave: ((topic: string) => void) | undefined;
  readonly #subscriptions = new Map<SidecarStream, Subscription<T>>();
  readonly #topics = new Map<string, Map<SidecarStream, T>>();

  /**
   * `snapshotFor` returns the messages that bring a subscriber up to date, or none if there is nothing to send. It is
   * called only when they can be sent. `onLeave` is called after a stream has left a topic.
   */
  constructor(snapshotFor: (subscriber: T) => readonly ConnectResponse[], onLeave?: (topic: string) => void) {
    this.#snapshotFor = snapshotFor;
    this.#onLeave = onLeave;
  }

  subscribersOf(topic: string): ReadonlyMap<SidecarStream, T> {
    return this.#topics.get(topic) ?? new Map();
  }

  /** Adds a stream, which gets its first snapshot at the next change. The stream must not be subscribed already. */
  subscribe(stream: SidecarStream, subscriber: T, topic = ''): void {
    this.#subscriptions.set(stream, { subscriber, topic, isBehind: false });
    this.#topics.getOrInsertComputed(topic, () => new Map()).set(stream, subscriber);
    stream.observe(this);
  }

  /** Like `subscribe`, but sends a snapshot at once, even to a full stream, so that first messages keep their order. */
  start(stream: SidecarStream, subscriber: T, topic = ''): void {
    this.subscribe(stream, subscriber, topic);
    this.#send(stream, subscriber);
  }

  unsubscribe(stream: SidecarStream): void {
    const topic = this.#subscriptions.get(stream)?.topic;
    if (topic === undefined) return;
    this.#subscriptions.delete(stream);
    this.#topics.get(topic)?.delete(stream);
    if (this.#topics.get(topic)?.size === 0) this.#topics.delete(topic);
    this.#onLeave?.(topic);
  }

  /** Updates the streams of a topic, or all streams. */
  changed(topic?: string): void {
    const streams = topic === undefined ? this.#subscriptions : this.subscribersOf(topic);
    for (const stream of streams.keys()) this.update(stream);
  }

  /** Sends a stream its snapshot, now or when it has room. Does nothing unless it is subscribed. */
  update(stream: SidecarStream): void {
    const subscription = this.#subscriptions.get(stream);
    if (subscription === undefined) return;
    subscription.isBehind = stream.isFull;
    if (!subscription.isBehind) this.#send(stream, subscription.subscriber);
  }

  drained(stream: SidecarStream): void {
    if (this.#subscriptions.get(stream)?.isBehind) this.update(stream);
  }

  #send(stream: SidecarStream, subscriber: T): void {
    for (const message of this.#snapshotFor(subscriber)) stream.send(message);
  }
}
