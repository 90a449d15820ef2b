// Delivers the last reports of sidecars to the owners of their shards, through etcd at
// /flyball/v1/budgets/last-reports/SHARD/INSTANCE. A sidecar cannot wait for a handover or an outage to end, so it gives
// its last report to every replica. Invariants:
// - A report stays in memory until it is in etcd, and in etcd until an owner has saved the usage that includes it.
// - Owners may receive a report several times. They return its units once: see test/models/books.pml.

import { setTimeout as pause } from 'node:timers/promises';
import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { readReport, toReportMessage } from '../../lib/wire/report-message.ts';
import { ShardReportSchema } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { KEY_PREFIX, type Store, type StoreChange, type StoreEntry } from '../store/store.ts';
import { whilePending } from '../store/while-pending.ts';
import { toWriteParts } from '../store/write-parts.ts';

/** The values are `ShardReport` messages in base64, so their format is versioned with the protocol. */
export const LAST_REPORTS_PREFIX = `${KEY_PREFIX}v1/budgets/last-reports/`;

/** The memory for reports that wait for etcd. A usual report has 200 bytes. */
const MAX_KEPT_BYTES = 32 * 2 ** 20;

/** Reports are collected for this long before a write. */
const BATCH_MS = 250;
const RETRY_MS = 1_000;

/** The average rate of writes, and the burst in time at that rate, so that no sidecar can fill etcd with reports. */
const BYTES_PER_MS = 100;
const BURST_MS = 120_000;

/** A last report in etcd. `report` is undefined if the entry is invalid. */
export type QueuedReport = {
  readonly key: string;
  readonly sidecar: string;
  readonly report: SidecarReport | undefined;
};

type ReportReceiver = { applyLastReports(queued: readonly QueuedReport[]): void };

export type LastReportsOptions = { readonly store: Store; readonly clock: Clock; readonly log: Log };

/** The last reports that this replica could not apply itself. */
export class LastReports {
  readonly #options: LastReportsOptions;
  /** The unwritten entries, by key. */
  readonly #kept = new BoundedMap<StoreChange & { readonly kind: 'put' }>(
    MAX_KEPT_BYTES,
    ({ key, value }) => key.length + value.length,
  );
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
    const key = `${LAST_REPORTS_PREFIX}${String(report.shard).padStart(2, '0')}/${sidecar}`;
    const count = this.#kept.size + Number(!this.#kept.has(key));
    this.#kept.set(key, { kind: 'put', key, value: encode(report) });
    if (this.#kept.size < count && !this.#hasWarned) {
      this.#hasWarned = true;
      this.#options.log.warn(
        'too many last reports are waiting for etcd: the oldest shares will be written off',
      );
    }
    if (!this.#isWriting) void this.#writeAll();
  }

  /**
   * Passes the reports in etcd to their shards, until they are deleted. `ownedShard` returns undefined for a shard that
   * this replica does not own. Returns a function that stops this.
   */
  deliver(ownedShard: (shard: number) => ReportReceiver | undefined): () => void {
    return whilePending(this.#options.store, LAST_REPORTS_PREFIX, async ({ entries }) => {
      const shardOf = ({ key }: StoreEntry): number =>
        Number.parseInt(key.slice(LAST_REPORTS_PREFIX.length), 10);
      for (const [shard, own] of Map.groupBy(entries, shardOf))
        ownedShard(shard)?.applyLastReports(own.map(toQueuedReport));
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
      await pause(BATCH_MS, undefined, { ref: false });
      try {
        for (const part of toWriteParts(this.#kept.values())) {
          if (this.#isClosed || clock.nowMs() < this.#writableFromMs) break;
          await this.#write(part);
        }
      } catch (error) {
        log.debug('failed to save the last reports of sidecars', { error });
        await pause(RETRY_MS, undefined, { ref: false });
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

function encode(report: SidecarReport): string {
  // An epoch from before a restore is negative.
  const message = toReportMessage({ ...report, epoch: Math.max(0, report.epoch) });
  return Buffer.from(toBinary(ShardReportSchema, message)).toString('base64');
}

function toQueuedReport({ key, value }: StoreEntry): QueuedReport {
  const sidecar = key.slice(key.indexOf('/', LAST_REPORTS_PREFIX.length) + 1);
  try {
    const report = readReport(fromBinary(ShardReportSchema, Buffer.from(value, 'base64')));
    return { key, sidecar, report: report.leaving ? report : undefined };
  } catch {
    return { key, sidecar, report: undefined };
  }
}
