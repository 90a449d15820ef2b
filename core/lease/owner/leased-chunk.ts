// A cluster's chunk for one budget key: computes how much to request, applies the hub's replies, and returns excess
// units.
//
//   free + used = leasedTotal - returned
//
// `used` includes open calls and the shares of sidecars, and only free units are returned. A chunk covers one period,
// and the next period's chunk inherits its holder id. Units that the hub leased to another holder count as used.
//
// Example:
//
//   the hub leases 200                        free 200   used  0   leasedTotal 200   returned   0
//   calls spend 50, and sidecars hold 30      free 120   used 80   leasedTotal 200   returned   0
//   the hub recalls the chunk                 free   0   used 80   leasedTotal 200   returned 120

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Chunk } from '../../bucket/chunk.ts';
import { setChunk } from '../../bucket/chunk-rows.ts';
import type { DeciderTables } from '../../decide/owner-buckets.ts';
import type { BucketName } from '../../key/durable-usage.ts';
import type { ChunkReply, ChunkReport } from '../protocol/chunk-messages.ts';
import { SLACK } from '../protocol/safety.ts';
import { HourlyUsage } from './hourly-usage.ts';
import type { OwnerTuning } from './tuning.ts';

/** State shared by all chunks of one shard. */
export type ChunkContext = {
  readonly tables: DeciderTables;
  readonly tuning: OwnerTuning;
  nextHolder(): string;
  /** Asks sidecars to return their shares of the bucket. */
  recall(row: BucketIndex, nowMs: number): void;
};

/** The state of one chunk. Call `follow` before any other method. */
export class LeasedChunk {
  readonly name: BucketName;
  readonly row: BucketIndex;
  readonly #context: ChunkContext;
  readonly #usage: HourlyUsage;
  /** The chunk's spent units as of the last update of `#usage`, and the time when that amount last changed. */
  #counted: number;
  #usedAtMs: number;
  /** The usual cost of a call. */
  #typical = 0;
  #reply: (ChunkReply & { readonly atMs: number }) | undefined;
  /** The level that was last reported to the hub. Undefined if something other than the level must also be reported. */
  #knownLevel: number | undefined;

  /** A saved chunk is assumed to reflect an hour of usage, as sized by an earlier owner. */
  constructor(context: ChunkContext, name: BucketName, row: BucketIndex, nowMs: number) {
    this.#context = context;
    this.name = name;
    this.row = row;
    this.#counted = this.#used - this.#shares;
    this.#usedAtMs = nowMs;
    const level = context.tables.buckets.levelOf(row) + this.#shares;
    this.#usage = new HourlyUsage(
      { held: Math.max(0, level), used: this.#counted, isExtrapolated: true },
      context.tuning.budgets,
      nowMs,
    );
  }

  /**
   * Brings the chunk up to date: starts a new one if the period has changed, records usage, and returns all free units
   * if an override has expired.
   */
  follow(nowMs: number): void {
    const { buckets, statuses } = this.#context.tables;
    const periodEndMs = buckets.periodEndMs(this.row);
    const spent = this.#used - this.#shares;
    const last = buckets.chunks.get(this.row);
    if (this.#isDrawn && last?.periodEndMs !== periodEndMs) {
      // Use a new holder id after a backward clock jump, because the same period may recur.
      const holder =
        last !== undefined && last.periodEndMs < periodEndMs ? last.holder : this.#context.nextHolder();
      this.#set({ holder, periodEndMs, leasedTotal: 0, returned: 0, most: 0 });
      this.#reply = undefined;
      this.#counted = spent;
      statuses.setOutside(this.row, undefined);
    }
    this.#usage.add(spent - this.#counted, nowMs);
    if (spent !== this.#counted) this.#usedAtMs = nowMs;
    this.#counted = spent;
    if (this.leftMs(nowMs) <= 0) this.#keepAtMost(0, nowMs);
  }

  /** The time until the chunk ends because an override expires, or Infinity if no override applies. */
  leftMs(nowMs: number): number {
    return (this.#chunk.untilMs ?? Number.POSITIVE_INFINITY) - this.#context.tables.buckets.wallMs(nowMs);
  }

  /** Records the cost of a call. True if the chunk should be topped up now. */
  called(units: number, nowMs: number): boolean {
    // Exclude calls that request the entire budget from the typical cost.
    if (units < this.#context.tables.buckets.capacityOf(this.row))
      this.#typical = this.#typical === 0 ? units : 0.9 * this.#typical + 0.1 * units;
    this.#usedAtMs = nowMs;
    this.#knownLevel = undefined;
    return 2 * (this.#level - units) < (this.#reply?.share ?? 0);
  }

  /** Whether the hub could top up the chunk to `units`, according to a recent reply. */
  outlook(units: number, nowMs: number): 'possible' | 'used-up' | 'refused' {
    const reply = this.#reply;
    if (reply === undefined || nowMs >= reply.atMs + this.#context.tuning.chunks.freshMs) return 'possible';
    if (reply.refusal !== undefined) return 'refused';
    const outside = this.#context.tables.statuses.outsideOf(this.row);
    return Math.max(0, this.#free) + outside < units ? 'used-up' : 'possible';
  }

  /** Whether there is anything to report or return to the hub. */
  isDue(nowMs: number): boolean {
    if (this.#isOver || this.#level !== this.#knownLevel) return true;
    return this.#reply?.refusal === undefined && this.#level > SLACK * this.#wanted(nowMs);
  }

  /** Builds the report for the hub. `waiting` is the total cost of the calls that are waiting for the hub. */
  report(waiting: number, nowMs: number): ChunkReport {
    const { holder, leasedTotal, returned, most } = this.#chunk;
    const debt = Math.max(0, -this.#free);
    const level = this.#level + debt;
    const lacking = Math.max(0, waiting + this.#shares - level);
    return {
      name: this.name,
      holder,
      periodEndMs: this.#isOver ? 0 : this.#chunk.periodEndMs,
      leasedTotal,
      returned,
      most: Math.max(most, this.#shares),
      level,
      debt,
      wanted: Math.max(this.#wanted(nowMs), lacking > 0 ? level + lacking : 0),
      lacking,
    };
  }

  /** Call when the hub has accepted this report. */
  reported({ periodEndMs, level, debt }: ChunkReport): void {
    if (periodEndMs === this.#chunk.periodEndMs) this.#knownLevel = level - debt;
  }

  /** Applies a reply. Returns true if units are being returned, so that the next report should be sent immediately. */
  applyReply(reply: ChunkReply, nowMs: number): boolean {
    const chunk = this.#chunk;
    if (reply.holder !== chunk.holder || reply.periodEndMs !== chunk.periodEndMs) return false;
    this.#reply = { ...reply, atMs: nowMs };
    if (reply.refusal !== undefined || this.#isOver) return false;
    const { buckets, statuses, freed } = this.#context.tables;
    if (reply.leasedBefore > chunk.leasedTotal) {
      const more = Math.max(0, reply.leasedBefore - reply.returned - this.#used);
      buckets.chargeMore(this.row, more);
      this.#counted += more;
    }
    const merged = {
      leasedTotal: Math.max(chunk.leasedTotal, reply.leasedTotal),
      returned: Math.max(chunk.returned, reply.returned),
      most: Math.max(chunk.most, reply.most),
      untilMs: reply.untilMs,
    };
    const fields = ['leasedTotal', 'returned', 'most', 'untilMs'] as const;
    if (fields.some((field) => merged[field] !== chunk[field])) this.#set({ ...chunk, ...merged });
    statuses.setOutside(this.row, reply.elsewhere);
    freed(this.row, nowMs);
    return this.#keepAtMost(this.leftMs(nowMs) > 0 ? reply.share : 0, nowMs);
  }

  /**
   * Closes the chunk if, after this report, neither the cluster nor the hub needs to keep any state for it. Returns
   * whether it was closed.
   */
  close({ periodEndMs, wanted }: ChunkReport): boolean {
    const isEmpty = this.#chunk.leasedTotal + this.#chunk.most + this.#used + wanted === 0;
    // Until the hub accepts a report for the current period, it sets aside `most` units for shares from the previous
    // period.
    const isKnown = this.#reply !== undefined && this.#reply.refusal !== 'period';
    const isClosed = periodEndMs === 0 ? this.#isOver : isEmpty && isKnown;
    if (isClosed) this.#set(undefined);
    return isClosed;
  }

  get #chunk(): Chunk {
    // The cast is safe because `follow` has opened the chunk.
    return this.#context.tables.buckets.chunks.get(this.row) as Chunk;
  }

  /** Whether the rule still exists and spans clusters. */
  get #isDrawn(): boolean {
    return this.#context.tables.keys.ruleOf(this.name.ruleId)?.spansClusters === true;
  }

  /** Whether the chunk's period has ended. Only the chunk of a removed rule outlives its period. */
  get #isOver(): boolean {
    return this.#chunk.periodEndMs !== this.#context.tables.buckets.periodEndMs(this.row);
  }

  /** The units that sidecars hold. They are part of `#used`. */
  get #shares(): number {
    return this.#context.tables.statuses.elsewhereOf(this.row);
  }

  get #used(): number {
    return this.#context.tables.buckets.missingOf(this.row);
  }

  /** The free units. A negative value is debt. The value is never negative for a removed rule. */
  get #free(): number {
    if (this.#isDrawn) return this.#context.tables.buckets.levelOf(this.row);
    return this.#isOver ? 0 : Math.max(0, this.#chunk.leasedTotal - this.#chunk.returned - this.#used);
  }

  get #level(): number {
    return this.#free + this.#shares;
  }

  #wanted(nowMs: number): number {
    const isInUse = this.#isDrawn && nowMs < this.#usedAtMs + this.#context.tuning.chunks.unusedMs;
    return isInUse ? Math.floor(this.#usage.largestShare(this.#typical, nowMs)) : 0;
  }

  /**
   * If the chunk exceeds `share` by more than the slack, gives the excess back to the hub. Returns whether there was
   * such an excess.
   */
  #keepAtMost(share: number, nowMs: number): boolean {
    const level = this.#level;
    if (level <= SLACK * share) return false;
    const units = Math.max(0, Math.min(this.#free, level - share));
    const { statuses } = this.#context.tables;
    statuses.setOutside(this.row, statuses.outsideOf(this.row) + units);
    if (units > 0) this.#set({ ...this.#chunk, returned: this.#chunk.returned + units });
    if (level - units > SLACK * share) this.#context.recall(this.row, nowMs);
    return true;
  }

  #set(chunk: Chunk | undefined): void {
    setChunk(this.#context.tables.buckets, this.row, chunk);
    this.#context.tables.touch(this.row);
    this.#knownLevel = undefined;
  }
}
