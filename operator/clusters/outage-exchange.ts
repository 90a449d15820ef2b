// Shares hub outages between replicas. This is needed because the publisher writes a policy's status, but only the
// owner of the policy's shard contacts the hub. During an outage, a replica writes the key
// /flyball/v1/clusters/outages/NAME. Otherwise it writes nothing.

import { listOf, textOf } from '../../core/common/plain-value.ts';
import type { Cluster } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Store, type StoreChange, type StoreEntry } from '../store/store.ts';
import type { HubLinkState } from './hub-link.ts';

export const OUTAGES_PREFIX = `${KEY_PREFIX}v1/clusters/outages/`;

/** The fields of the replica's state that this file reads. */
type State = {
  readonly replica: string;
  readonly cluster: Cluster | undefined;
  readonly hub?: HubLinkState | undefined;
};

/** Watches the outages of all replicas from construction until `close`. */
export class OutageExchange {
  readonly #store: Pick<Store, 'watch' | 'write'>;
  readonly #state: () => State;
  #entries: readonly StoreEntry[] = [];
  readonly close: () => void;

  constructor(store: Pick<Store, 'watch' | 'write'>, state: () => State) {
    this.#store = store;
    this.#state = state;
    this.close = store.watch(OUTAGES_PREFIX, ({ entries }) => {
      this.#entries = entries;
    });
  }

  /** The cause of each shard's outage, as reported by the shard's current owner. */
  get problems(): ReadonlyMap<number, string> {
    const { cluster } = this.#state();
    return new Map(
      this.#entries.flatMap(({ key, value }) => {
        const { shards, problem } = parseJsonMap(value);
        return listOf(shards)
          .map(Number)
          .filter((shard) => cluster?.holders.get(shard)?.replica === replicaOf(key))
          .map((shard) => [shard, textOf(problem)] as const);
      }),
    );
  }

  /**
   * Updates this replica's key, and deletes those of replicas that have left.
   *
   * @throws If the store operation fails.
   */
  async publish(): Promise<void> {
    const { replica, cluster, hub } = this.#state();
    const key = OUTAGES_PREFIX + replica;
    const outage = hub?.outage;
    const value = outage && JSON.stringify({ shards: outage.shards, problem: outage.problem });
    const changes = this.#entries
      .filter((entry) => entry.key !== key && cluster?.members.has(replicaOf(entry.key)) === false)
      .map((entry): StoreChange => ({ kind: 'delete', key: entry.key }));
    if (value !== this.#entries.find((entry) => entry.key === key)?.value)
      changes.push(value === undefined ? { kind: 'delete', key } : { kind: 'put', key, value });
    if (changes.length > 0) await this.#store.write([], changes);
  }
}

function replicaOf(key: string): string {
  return key.slice(OUTAGES_PREFIX.length);
}
