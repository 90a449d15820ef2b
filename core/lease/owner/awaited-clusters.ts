// A hub that is new or restored may have forgotten leases. So it waits until every cluster has listed its chunks.
// Invariant: a cluster is awaited for a rule until one session has shown all its chunks of that rule, none refused.

import { type Awaited, type ChunkReport, type ChunkRole, MOST_CHUNKS } from '../protocol/chunk-messages.ts';

/** A cluster lists its chunks again this long after a refusal. Clocks or policies may agree by then. */
const RELIST_MS = 30_000;

const EVERY_RULE = '';

/** What one cluster has reported in one session. */
type Listing = {
  readonly session: string;
  /** The rules of refused chunks that have units. */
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

  /** The same object until it changes. */
  get list(): Awaited {
    return this.#list;
  }

  /** True while nothing of this rule may be leased. */
  blocks(ruleId: string): boolean {
    return this.#list.some(([, id]) => id === EVERY_RULE || id === ruleId);
  }

  /** Records that the hub has not counted this report. */
  refused(cluster: string, { name, leasedTotal, debt, most }: ChunkReport, nowMs: number): void {
    const listing = this.#listingOf(cluster);
    listing.endMs = Math.min(listing.endMs, nowMs + RELIST_MS);
    if (leasedTotal + debt + most > 0)
      listing.refused.add(listing.refused.size < MOST_CHUNKS ? name.ruleId : EVERY_RULE);
  }

  /**
   * Call this once the totals of a draw are saved. `completed` is its session, if it ended a listing. Returns the
   * session to answer with.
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
