// Handles hub lease requests (`Draw`) for one owned shard. A cluster sends them to the hub, and a hub replies to them.
// A hub also records which clusters have yet to report, in etcd at /flyball/v1/clusters/awaited/SHARD. If that key is
// missing, the hub waits for all clusters.

import { randomUUID } from 'node:crypto';
import type { ShardOwner } from '../../core/lease/owner/shard-owner.ts';
import type { Awaited, ChunkRole, Draw, DrawReply } from '../../core/lease/protocol/chunk-messages.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { HubLink } from '../clusters/hub-link.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Store } from '../store/store.ts';
import type { Ownership } from './ownership.ts';

export const AWAITED_PREFIX = `${KEY_PREFIX}v1/clusters/awaited/`;

/** The control plane's role in a multi-cluster setup. At most one field is set. */
export type HubPlace = {
  /** The clusters that this control plane serves as a hub. */
  readonly clusters?: readonly string[] | undefined;
  readonly hubLink?: Pick<HubLink, 'draw'> | undefined;
};

type Options = HubPlace & {
  readonly ownership: Ownership;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
};

/** Retry interval after a store failure. */
const RETRY_MS = 1_000;

export class ShardDraws {
  readonly #options: Options;
  readonly #key: string;
  /** Called when the owner has work to do. */
  readonly #wake: (owner: ShardOwner) => void;
  /** Lease requests waiting to be persisted, keyed by cluster. */
  readonly #open = new Map<string, (reply: DrawReply | undefined) => void>();
  /** The list of awaited clusters that this owner last saved. */
  #saved: Awaited | undefined;
  #isSaving = false;

  constructor(options: Options, wake: (owner: ShardOwner) => void) {
    this.#options = options;
    this.#key = AWAITED_PREFIX + formatShard(options.ownership.shard);
    this.#wake = wake;
  }

  /**
   * Loads a new owner's role in the multi-cluster setup.
   *
   * @throws If the store operation fails.
   */
  async load(): Promise<{ readonly chunks?: ChunkRole }> {
    const { store, clusters, hubLink } = this.#options;
    const id = randomUUID();
    if (clusters === undefined) return hubLink === undefined ? {} : { chunks: { id, kind: 'cluster' } };
    const { awaited } = parseJsonMap((await store.read(this.#key)).entries[0]?.value ?? '');
    return { chunks: { id, kind: 'hub', clusters, awaited: isAwaited(awaited) ? awaited : undefined } };
  }

  /**
   * Handles a lease request on a hub. Resolves to the reply once it is persisted, or to undefined if the cluster sends
   * another request or ownership ends first.
   */
  handleDraw(owner: ShardOwner, cluster: string, draw: Draw): Promise<DrawReply | undefined> {
    this.#open.get(cluster)?.(undefined);
    return new Promise((resolve) => {
      this.#open.set(cluster, resolve);
      owner.ledger?.applyDraw(cluster, draw, this.#options.clock.nowMs());
      this.#wake(owner);
    });
  }

  /** Sends the lease request and the replies that are ready. Call it only while the owner may grant. */
  flush(owner: ShardOwner): void {
    const nowMs = this.#options.clock.nowMs();
    const draw = owner.holder?.takeDraw(nowMs);
    if (draw !== undefined) void this.#send(owner, draw);
    if (owner.ledger === undefined) return;
    for (const [cluster, resolve] of this.#open) {
      const reply = owner.ledger.takeReply(cluster, nowMs);
      if (reply === undefined) continue;
      this.#open.delete(cluster);
      resolve(reply);
    }
    const { awaited } = owner.ledger;
    if (!this.#isSaving && awaited !== this.#saved) void this.#save(awaited);
  }

  abandon(): void {
    for (const resolve of this.#open.values()) resolve(undefined);
    this.#open.clear();
  }

  async #send(owner: ShardOwner, draw: Draw): Promise<void> {
    const { hubLink, clock } = this.#options;
    const reply = await hubLink?.draw(draw);
    if (reply === undefined) owner.holder?.failed(clock.nowMs());
    else owner.holder?.applyReply(reply, clock.nowMs());
    this.#wake(owner);
  }

  /**
   * Saves the clusters that have yet to report. Nothing waits for this write, because a stale value only makes the next
   * owner wait for more clusters.
   */
  async #save(awaited: Awaited): Promise<void> {
    const { store, ownership, log } = this.#options;
    this.#isSaving = true;
    try {
      await store.write(
        [ownership.fence],
        [{ kind: 'put', key: this.#key, value: JSON.stringify({ awaited }) }],
      );
      this.#saved = awaited;
    } catch (error) {
      log.debug('failed to save the list of clusters to wait for', { shard: ownership.shard, error });
      await sleep(this.#options.clock, RETRY_MS, { ref: false });
    }
    this.#isSaving = false;
  }
}

function isAwaited(data: unknown): data is Awaited {
  const isPair = (pair: unknown): boolean =>
    Array.isArray(pair) && pair.length === 2 && pair.every((text) => typeof text === 'string');
  return Array.isArray(data) && data.every(isPair);
}
