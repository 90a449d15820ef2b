// Sends each gateway the key records of its namespace: all of them first, and then each change.

import { type KeyRecord, toEnforced } from '../../core/gateway/key-record.ts';
import type { ConnectResponse } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { SharedKeys } from '../gateway/shared-keys.ts';
import { type SidecarStream, toResponse } from './sidecar-stream.ts';
import { SnapshotSender } from './snapshot-sender.ts';

/** Even this many of the largest records fit into one message. */
const RECORDS_PER_MESSAGE = 2_000;

export class KeyPush {
  /** Both the subscriber and the topic are the gateway's namespace. */
  readonly #sender: SnapshotSender<string>;

  constructor(keys: Pick<SharedKeys, 'knownIn' | 'onChange'>) {
    this.#sender = new SnapshotSender((namespace) => toMessages(toEnforced(keys.knownIn(namespace)), true));
    keys.onChange((change) => {
      if (change === undefined) this.#sender.changed();
      else this.#sendChange(change.namespace, toEnforced(change.records));
    });
  }

  /** Whether a gateway of this namespace is connected. */
  hasGatewayIn(namespace: string): boolean {
    return this.#sender.subscribersOf(namespace).size > 0;
  }

  /** Sends all records at once, so that they precede the policies. */
  add(stream: SidecarStream, namespace: string): void {
    this.#sender.start(stream, namespace, namespace);
  }

  /** A stream that has no room for the change gets all records later. */
  #sendChange(namespace: string, records: readonly KeyRecord[]): void {
    if (records.length === 0) return;
    for (const stream of this.#sender.subscribersOf(namespace).keys()) {
      if (stream.isFull) this.#sender.update(stream);
      else for (const message of toMessages(records, false)) stream.send(message);
    }
  }
}

/** Returns at least one message, so that a gateway also learns that there are no records. */
function toMessages(records: readonly KeyRecord[], isComplete: boolean): ConnectResponse[] {
  const length = Math.max(1, Math.ceil(records.length / RECORDS_PER_MESSAGE));
  return Array.from({ length }, (_, at) => {
    const part = records.slice(at * RECORDS_PER_MESSAGE, (at + 1) * RECORDS_PER_MESSAGE);
    const value = { records: JSON.stringify(part), isComplete, continues: at + 1 < length };
    return toResponse({ case: 'keyRecords', value });
  });
}
