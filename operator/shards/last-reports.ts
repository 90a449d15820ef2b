// Delivers the last reports of sidecars to the owners of their shards, through etcd at
// /flyball/v1/budgets/last-reports/SHARD/INSTANCE. A sidecar cannot wait for a handover or an outage to end, so it gives
// its last report to every replica. Invariants:
// - A report stays in memory until it is in etcd, and in etcd until an owner has saved the usage that includes it.
// - Owners may receive a report several times. They return its units once: see test/models/books.pml.

import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { attempt } from '../../core/common/attempt.ts';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { readReport, toReportMessage } from '../../lib/wire/report-message.ts';
import { ShardReportSchema } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { KEY_PREFIX, type Store, type StoreChange, type StoreEntry } from '../store/store.ts';
import { whilePending } from '../store/while-pending.ts';
import { toWriteParts } from '../store/write-parts.ts';

/** The values are `ShardReport` messages in base64, so their format is versioned with the protocol. */
export const LAST_REPORTS_PREFIX = `${KEY_PREFIX}v1/budgets/last-reports/`;

/** The memory for reports that wait for etcd. A usual report has 200 bytes. */
const MAX_KEPT_BYTES = 32 * 2 ** 20;

/** This holds all the shares that one report can have. */
const MAX_REPORT_BYTES = 96 * 2 ** 10;

/** The size of one write, which bounds how long a large report can delay the next ones. */
const MAX_BATCH_BYTES = 128 * 2 ** 10;

/** Reports are collected for this long before a write. */
const BATCH_MS = 250;
const RETRY_MS = 1_000;

/** The average rate of writes, and the burst in time at that rate, so that no sidecar can fill etcd with reports. */
const BYTES_PER_MS = 100;
const BURST_MS = 120_000;

/** How many sidecars `queuedAtMs` remembers. */
const MAX_QUEUED_SIDECARS = 16_384;

/** A last report in etcd. `read` returns undefined if the entry is invalid. */
export type QueuedReport = {
  readonly key: string;
  readonly sidecar: string;
  read(): SidecarReport | undefined;
};

type Put = StoreChange & { readonly kind: 'put' };

type ReportReceiver = { applyLastReports(queued: readonly QueuedReport[]): void };

export type LastReportsOptions = { readonly store: Store; readonly clock: Clock; readonly log: Log };

/** The last reports that this replica could not apply itself. */
export class LastReports {
  readonly #options: LastReportsOptions;
  /** The unwritten entries, by key. */
  readonly #kept = new BoundedMap<Put>(MAX_KEPT_BYTES, ({ key, value }) => key.length + value.length);
  readonly #queuedAtMs = new BoundedMap<number>(MAX_QUEUED_SIDECARS);
  #writableFromMs = Number.NEGATIVE_INFINITY;
  #isWriting = false;
  #isClosed = false;
  #hasWarned = false;

  constructor(options: LastReportsOptions) {
    this.#options = options;
  }

  /** Keeps a report for the owner of its shard, unless it has nothing to account for. */
  keep(sidecar: string, report: SidecarReport): void {
    if (report.shares.length + report.ends.length === 0) return;
    const [key, value] = [keyOf(report.shard, sidecar), encode(report)];
    const count = this.#kept.size + Number(!this.#kept.has(key));
    if (value.length <= MAX_REPORT_BYTES) this.#kept.set(key, { kind: 'put', key, value });
    if (this.#kept.size < count && !this.#hasWarned) {
      this.#hasWarned = true;
      this.#options.log.warn(
        'dropped last reports that are too many or too large: their shares will be written off',
      );
    }
    if (!this.#isWriting) void this.#writeAll();
  }

  /** Whether a report of this sidecar has not been written yet. */
  has(sidecar: string): boolean {
    return (
      this.#kept.size > 0 &&
      Array.from({ length: SHARDS }).some((_, shard) => this.#kept.has(keyOf(shard, sidecar)))
    );
  }

  /** When `deliver` last saw a report of this sidecar in etcd, which proves that it has shut down. Infinity if never. */
  queuedAtMs(sidecar: string): number {
    return this.#queuedAtMs.get(sidecar) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Passes the reports in etcd to their shards, until they are deleted. `ownedShard` returns undefined for a shard that
   * this replica does not own. Returns a function that stops this.
   */
  deliver(ownedShard: (shard: number) => ReportReceiver | undefined): () => void {
    const { store, clock } = this.#options;
    return whilePending(store, clock, LAST_REPORTS_PREFIX, async ({ entries }) => {
      const shardOf = ({ key }: StoreEntry): number =>
        Number.parseInt(key.slice(LAST_REPORTS_PREFIX.length), 10);
      for (const [shard, own] of Map.groupBy(entries, shardOf)) {
        const queued = own.map(toQueuedReport);
        for (const { sidecar } of queued) this.#queuedAtMs.set(sidecar, this.#options.clock.nowMs());
        ownedShard(shard)?.applyLastReports(queued);
      }
    });
  }

  /**
   * Writes the remaining reports. Call it after the last stream has ended.
   *
   * @throws If the store operation fails.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const part of toWriteParts(this.#kept.values())) await this.#write(part);
  }

  async #writeAll(): Promise<void> {
    const { clock, log } = this.#options;
    this.#isWriting = true;
    while (this.#kept.size > 0 && !this.#isClosed) {
      await sleep(clock, BATCH_MS, { ref: false });
      try {
        // Small reports go first, so that a sidecar that sends large ones cannot delay the others.
        const kept = [...this.#kept.values()].sort((a, b) => a.value.length - b.value.length);
        for (const part of toWriteParts(kept, MAX_BATCH_BYTES)) {
          if (this.#isClosed || clock.nowMs() < this.#writableFromMs) break;
          await this.#write(part);
        }
      } catch (error) {
        log.debug('failed to save the last reports of sidecars', { error });
        await sleep(clock, RETRY_MS, { ref: false });
      }
    }
    this.#isWriting = false;
    this.#hasWarned = false;
  }

  async #write(changes: readonly StoreChange[]): Promise<void> {
    const { store, clock } = this.#options;
    await store.write([], changes);
    const { weight } = this.#kept;
    for (const { key } of changes) this.#kept.delete(key);
    const fromMs = Math.max(this.#writableFromMs, clock.nowMs() - BURST_MS);
    this.#writableFromMs = fromMs + (weight - this.#kept.weight) / BYTES_PER_MS;
  }
}

function keyOf(shard: number, sidecar: string): string {
  return `${LAST_REPORTS_PREFIX}${formatShard(shard)}/${sidecar}`;
}

function encode(report: SidecarReport): string {
  // An epoch from before a restore is negative.
  const message = toReportMessage({ ...report, epoch: Math.max(0, report.epoch) });
  return Buffer.from(toBinary(ShardReportSchema, message)).toString('base64');
}

function decode(value: string): SidecarReport | undefined {
  const report = attempt(() => readReport(fromBinary(ShardReportSchema, Buffer.from(value, 'base64'))));
  return report?.leaving ? report : undefined;
}

function toQueuedReport({ key, value }: StoreEntry): QueuedReport {
  return {
    key,
    sidecar: key.slice(key.indexOf('/', LAST_REPORTS_PREFIX.length) + 1),
    read: () => decode(value),
  };
}
