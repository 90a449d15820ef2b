// Tracks which shards fail to lease budget from the hub, so that an outage is reported before the current leases run
// out.

/** Describes a hub outage at one replica: the shards that keep failing to lease from the hub. */
export type HubOutage = {
  /** Shard numbers in ascending order. */
  readonly shards: readonly number[];
  /** How long the longest-failing shard has been failing, from its first failed request to its latest. */
  readonly durationMs: number;
  /** The cause of the latest failure of the longest-failing shard. */
  readonly problem: string;
};

/**
 * How long requests must fail to count as an outage. This is longer than a hub restart, or a change of shard owner at
 * the hub.
 */
const OUTAGE_AFTER_MS = 10_000;

/**
 * Every owned shard contacts the hub at least every 30 s, so a shard that is idle for this long has moved to another
 * replica.
 */
const MOVED_AFTER_MS = 45_000;

type Failure = { readonly firstMs: number; readonly lastMs: number; readonly problem: string };

export class DrawFailures {
  readonly #byShard = new Map<number, Failure>();

  failed(shard: number, problem: string, nowMs: number): void {
    const known = this.#byShard.get(shard);
    const firstMs = known !== undefined && nowMs < known.lastMs + MOVED_AFTER_MS ? known.firstMs : nowMs;
    this.#byShard.set(shard, { firstMs, lastMs: nowMs, problem });
  }

  succeeded(shard: number): void {
    this.#byShard.delete(shard);
  }

  /** The current outage, or undefined if no shard has failed for `OUTAGE_AFTER_MS`. */
  outage(nowMs: number): HubOutage | undefined {
    const failing = [...this.#byShard]
      .filter(([, { lastMs }]) => nowMs < lastMs + MOVED_AFTER_MS)
      .map(([shard, { firstMs, lastMs, problem }]) => ({ shard, durationMs: lastMs - firstMs, problem }))
      .filter(({ durationMs }) => durationMs >= OUTAGE_AFTER_MS);
    const [longest] = failing.toSorted((a, b) => b.durationMs - a.durationMs);
    if (longest === undefined) return undefined;
    const shards = failing.map(({ shard }) => shard).sort((a, b) => a - b);
    return { shards, durationMs: longest.durationMs, problem: longest.problem };
  }
}
