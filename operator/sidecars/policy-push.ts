// Sends the newest policies to every connected sidecar. Policies may be large and readers slow, so the bytes in flight
// are bounded. The stream of a sidecar that stops reading is closed. Unlike with a `SnapshotSender`, streams wait for
// each other, and a full one is not skipped.

import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { type PolicyRevision, toPoliciesMessage } from '../../lib/wire/policies-message.ts';
import type { ConnectResponse } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { type SidecarStream, type StreamObserver, toSharedResponse } from './sidecar-stream.ts';

/** The maximum total bytes of policies in flight to all sidecars. One copy is always allowed, whatever its size. */
const MAX_IN_FLIGHT_BYTES = 64 * 2 ** 20;

/** A sidecar that takes longer than this to read the policies is considered stuck. */
const READ_TIMEOUT_MS = 10_000;

/** Tracks which sidecars still need the newest policies. */
export class PolicyPush implements StreamObserver {
  readonly #clock: Clock;
  /** Streams that lack the newest policies, in the order in which they will get them. */
  readonly #behind = new Set<SidecarStream>();
  readonly #all = new Set<SidecarStream>();
  readonly #inFlight = new Map<SidecarStream, Timer>();
  #policies: ConnectResponse | undefined;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sends these policies to all connected sidecars, and to those that connect later. */
  set(policies: PolicyRevision): void {
    this.#policies = toSharedResponse({ case: 'policies', value: toPoliciesMessage(policies) });
    this.#bytes = policies.documents.reduce((sum, document) => sum + document.length, 0);
    for (const stream of this.#all) this.#behind.add(stream);
    this.#push();
  }

  /** Adds the stream of a sidecar that has connected. */
  add(stream: SidecarStream, hasNewest: boolean): void {
    stream.observe(this);
    this.#all.add(stream);
    if (!hasNewest) this.#behind.add(stream);
    this.#push();
  }

  unsubscribe(stream: SidecarStream): void {
    this.#all.delete(stream);
    this.#behind.delete(stream);
    this.#arrived(stream);
  }

  #push(): void {
    const policies = this.#policies;
    if (policies === undefined) return;
    for (const stream of this.#behind) {
      if (this.#inFlight.size > 0 && (this.#inFlight.size + 1) * this.#bytes > MAX_IN_FLIGHT_BYTES) return;
      // This stream gets the newest policies after it has read the previous ones.
      if (this.#inFlight.has(stream)) continue;
      this.#behind.delete(stream);
      this.#inFlight.set(
        stream,
        this.#clock.after(READ_TIMEOUT_MS, () =>
          stream.end('timed out waiting for the sidecar to read the policies'),
        ),
      );
      stream.send(policies, () => this.#arrived(stream));
    }
  }

  #arrived(stream: SidecarStream): void {
    this.#inFlight.get(stream)?.cancel();
    if (this.#inFlight.delete(stream)) this.#push();
  }
}
