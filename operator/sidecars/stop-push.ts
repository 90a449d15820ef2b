// Sends stops to sidecars. While a sidecar's own list is being recovered, it receives no updates until that list has
// been merged.

import { formatStopList, type StopList } from '../../core/stops/stop-list.ts';
import type { ConnectResponse } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { type SidecarStream, toSharedResponse } from './sidecar-stream.ts';

/**
 * The state of one stream. `minRevision` is the lowest revision that it may receive. `isBehind` is true if it has not
 * received the current list.
 */
type Receiver = { minRevision: number; isBehind: boolean };

export class StopPush {
  readonly #receivers = new Map<SidecarStream, Receiver>();
  #current: { readonly revision: number; readonly message: ConnectResponse } | undefined;

  /** Whether the stop list is known. False before the first `set`. */
  get isKnown(): boolean {
    return this.#current !== undefined;
  }

  /** Sends a new list to all streams. A stream whose write buffer is full gets the newest list when it drains. */
  set(list: StopList): void {
    const message = toSharedResponse({ case: 'stops', value: { list: formatStopList(list) } });
    this.#current = { revision: list.revision, message };
    for (const [stream, receiver] of this.#receivers) {
      receiver.isBehind = true;
      this.catchUp(stream);
    }
  }

  /**
   * Sends the current list immediately or, if `minRevision` is given, the first list that has at least that revision.
   */
  add(stream: SidecarStream, minRevision?: Promise<number>): void {
    const isDeferred = minRevision !== undefined;
    const receiver = { minRevision: isDeferred ? Number.POSITIVE_INFINITY : 0, isBehind: isDeferred };
    this.#receivers.set(stream, receiver);
    if (!isDeferred && this.#current !== undefined) stream.send(this.#current.message);
    void minRevision?.then((revision) => {
      receiver.minRevision = revision;
      this.catchUp(stream);
    });
  }

  remove(stream: SidecarStream): void {
    this.#receivers.delete(stream);
  }

  /**
   * Sends the current list if the stream has not received it, is allowed to receive it, and has room in its write
   * buffer.
   */
  catchUp(stream: SidecarStream): void {
    const receiver = this.#receivers.get(stream);
    if (receiver?.isBehind !== true || this.#current === undefined || stream.isFull) return;
    if (this.#current.revision < receiver.minRevision) return;
    receiver.isBehind = false;
    stream.send(this.#current.message);
  }
}
