// Reports the traffic that the sidecar sees in its pod to every control replica.

import { type PodTraffic, toTrafficMessage } from '../../lib/wire/pod-traffic.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Stream = Pick<ReplicaStream, 'isFull' | 'send'>;

/** Sends each change in the observed traffic once per stream. */
export class TrafficReporter {
  readonly #streams: () => readonly Stream[];
  /** For each stream, `changedAtMs` of the last report sent on it. */
  readonly #sent = new WeakMap<Stream, number>();
  #traffic: PodTraffic | undefined;

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly Stream[]) {
    this.#streams = streams;
  }

  report(traffic: PodTraffic): void {
    this.#traffic = traffic;
    this.connect();
  }

  /** Call this when the streams may have changed. A new stream gets the report immediately. */
  connect(): void {
    const traffic = this.#traffic;
    if (traffic === undefined) return;
    for (const stream of this.#streams()) {
      if (stream.isFull || this.#sent.get(stream) === traffic.changedAtMs) continue;
      stream.send({ message: { case: 'podTraffic', value: toTrafficMessage(traffic) } });
      this.#sent.set(stream, traffic.changedAtMs);
    }
  }
}
