// A new or restored hub may have lost track of leases, so it waits until every cluster has listed its chunks.
// Invariant: the hub waits for a cluster on a rule until the cluster has reported all its chunks of that rule in one
// session, with none rejected.

import { type Awaited, type ChunkRole, MAX_CHUNKS } from '../protocol/chunk-messages.ts';

const EVERY_RULE = '';

/** What one cluster has reported in one session. */
type Listing = {
  readonly session: string;
  readonly refused: Set<string>;
  isComplete: boolean;
  endMs: number;
};

/** The clusters that one shard of a hub waits for, and their sessions. */
export class AwaitedClusters {
  readonly #id: string;
  readonly #listings = new Map<string, Listing>();
  #list: Awaited;
  #sessions = 0;

  constructor({ id, clusters, awaited }: ChunkRole & { kind: 'hub' }) {
    this.#id = id;
    this.#list =
      awaited?.filter(([cluster]) => clusters.includes(cluster)) ??
      clusters.map((cluster) => [cluster, EVERY_RULE]);
  }

  /** The awaited clusters. Returns the same object until the list changes. */
  get list(): Awaited {
    return this.#list;
  }

  /** Whether leasing is blocked for this rule. */
  blocks(ruleId: string): boolean {
    return this.#list.some(([, id]) => id === EVERY_RULE || id === ruleId);
  }

  /**
   * Records a rejected report, which may conceal usage of `ruleId`. The cluster must list its chunks again, starting at
   * `relistMs`.
   */
  refused(cluster: string, ruleId: string | undefined, relistMs: number): void {
    const listing = this.#listingOf(cluster);
    listing.endMs = Math.min(listing.endMs, relistMs);
    if (ruleId !== undefined) listing.refused.add(listing.refused.size < MAX_CHUNKS ? ruleId : EVERY_RULE);
  }

  /**
   * Call this once the totals of a draw (a cluster's request to the hub) are saved. `completed` is the draw's session
   * if it completed a listing. Returns the session to reply with.
   */
  saved(cluster: string, completed: string | undefined, nowMs: number): string {
    const listing = this.#listingOf(cluster);
    if (completed === listing.session && !listing.isComplete) {
      listing.isComplete = true;
      if (this.#list.some(([name]) => name === cluster)) this.#keepOnly(cluster, listing.refused);
    }
    if (listing.isComplete && nowMs >= listing.endMs) this.#listings.delete(cluster);
    return this.#listingOf(cluster).session;
  }

  #keepOnly(cluster: string, refused: ReadonlySet<string>): void {
    if (refused.has(EVERY_RULE)) return;
    this.#list = this.#list.flatMap(([name, id]): Awaited => {
      if (name !== cluster || refused.has(id)) return [[name, id]];
      return id === EVERY_RULE ? Array.from(refused, (ruleId) => [name, ruleId]) : [];
    });
  }

  #listingOf(cluster: string): Listing {
    const listing = this.#listings.get(cluster) ?? {
      session: `${this.#id}-${++this.#sessions}`,
      refused: new Set(),
      isComplete: false,
      endMs: Number.POSITIVE_INFINITY,
    };
    this.#listings.set(cluster, listing);
    return listing;
  }
}
