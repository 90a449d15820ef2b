// A new or restored hub may have lost track of leases, so it waits until every cluster has listed its chunks.
// Invariant: for each rule, the hub keeps waiting for a cluster until that cluster has reported all of the rule's
// chunks within one session, and no report was rejected.

import { type Awaited, type ChunkRole, MAX_CHUNKS } from '../protocol/chunk-messages.ts';

const EVERY_RULE = '';

/** What one cluster has reported in one session. */
type Listing = {
  readonly session: string;
  readonly refused: Set<string>;
  isComplete: boolean;
  endMs: number;
};

/** Tracks which clusters still have to report their chunks to one shard of the hub, and the session of each cluster. */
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
   * Records that a cluster's report was rejected. The hub may therefore be unaware of some usage of `ruleId`, so the
   * cluster must list its chunks again, starting at `relistMs`.
   */
  refused(cluster: string, ruleId: string | undefined, relistMs: number): void {
    const listing = this.#listingOf(cluster);
    listing.endMs = Math.min(listing.endMs, relistMs);
    if (ruleId !== undefined) listing.refused.add(listing.refused.size < MAX_CHUNKS ? ruleId : EVERY_RULE);
  }

  /**
   * Call this once the totals of a draw (a cluster's request to the hub) are saved. If the draw finished listing the
   * cluster's chunks, pass its session as `completed`. Returns the session to put in the reply.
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
