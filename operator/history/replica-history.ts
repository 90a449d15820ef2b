// Wires up the usage history at a replica: schedules journal writes, compaction and cache eviction.

import { weightOf } from '../../core/history/coarse-sums.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { clampToValidHours, MAX_REPORT_ROWS, type ReceivedUsage } from '../../lib/wire/usage-message.ts';
import type { SidecarIdentity } from '../sidecars/sidecar-hello.ts';
import type { Store } from '../store/store.ts';
import { addToJournal, type ReceivedReport } from './journal.ts';
import { FOLD_MS, foldJournal } from './journal-fold.ts';
import { senderOf } from './report-marks.ts';
import { StoredHistory } from './stored-history.ts';

export type HistoryParts = { readonly store: Store; readonly clock: Clock; readonly log: Log };

/** The minimum interval between two journal entries from one replica. */
const WRITE_GAP_MS = 1_500;

/** The maximum write rate. It is limited because etcd retains every write for up to ten minutes. */
const BYTES_PER_MS = 50;

export class ReplicaHistory {
  readonly reader: StoredHistory;
  readonly #parts: HistoryParts;
  readonly #intake: UsageIntake;
  readonly #closed = new AbortController();
  readonly #timers: Timer[] = [];
  #writing: Promise<void> | undefined;
  #isFolding = false;
  #isFailing = false;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
    this.reader = new StoredHistory(parts.store);
    this.#intake = new UsageIntake(parts.store, parts.clock);
  }

  begin(): void {
    this.#timers.push(
      this.#parts.clock.every(FOLD_MS / 6, () => void this.#fold()),
      this.#parts.clock.every(60_000, () => this.reader.rest()),
    );
  }

  /** Queues a sidecar's usage report: see `UsageIntake.enqueue`. */
  enqueue(sidecar: SidecarIdentity, report: ReceivedUsage, stored: () => void): void {
    this.#intake.enqueue(sidecar, report, stored);
    if (!this.#intake.isEmpty && !this.#closed.signal.aborted) this.#writing ??= this.#writeAll();
  }

  /** Flushes the pending reports, and gives up at the first write that fails. Never rejects. */
  async close(): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    this.#closed.abort();
    await this.#writing;
    while (!this.#intake.isEmpty && (await this.#write()) > 0);
  }

  async #writeAll(): Promise<void> {
    const { signal } = this.#closed;
    do {
      const gapMs = Math.max(WRITE_GAP_MS, (await this.#write()) / BYTES_PER_MS);
      await sleep(this.#parts.clock, gapMs, { signal, ref: false });
    } while (!this.#intake.isEmpty && !signal.aborted);
    this.#writing = undefined;
  }

  #write(): Promise<number> {
    return this.#intake.write().catch((error: unknown) => {
      this.#parts.log.debug('failed to store usage: sidecars will retain it', { error });
      return 0;
    });
  }

  async #fold(): Promise<void> {
    const { store, clock, log } = this.#parts;
    if (this.#isFolding || store.health.kind !== 'well') return;
    this.#isFolding = true;
    try {
      await foldJournal(store, clock.wallMs());
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) log.warn('temporarily unable to add usage reports to the history', { error });
      this.#isFailing = true;
    }
    this.#isFolding = false;
  }
}

/** The maximum number of queued rows, as counted by `weightOf`: per namespace and in total. */
export const MAX_OF_NAMESPACE = 8 * MAX_REPORT_ROWS;
const MAX_WAITING = 5 * MAX_OF_NAMESPACE;

/** The maximum number of rows in a journal entry, so that it fits in one write however long the names are. */
const ENTRY_ROWS = MAX_REPORT_ROWS;

type QueuedReport = ReceivedReport & { readonly weight: number; stored(): void };

/** The queued reports of one namespace, by sender and number, in order of arrival. */
type ReportQueue = { readonly reports: Map<string, QueuedReport>; weight: number };

/**
 * Batches the usage reports of sidecars into journal writes. A report is acknowledged once it is stored. A report that
 * does not fit the queue is dropped, and its sidecar resends it.
 */
export class UsageIntake {
  readonly #store: Store;
  readonly #clock: Pick<Clock, 'wallMs'>;
  /** Queues by namespace, in round-robin order. */
  readonly #queues = new Map<string, ReportQueue>();
  #weight = 0;

  constructor(store: Store, clock: Pick<Clock, 'wallMs'>) {
    this.#store = store;
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /**
   * Queues a report under the sidecar's namespace. If the report is already queued, the new `stored` callback replaces
   * the old one.
   */
  enqueue(
    sidecar: Pick<SidecarIdentity, 'namespace' | 'instance'>,
    report: ReceivedUsage,
    stored: () => void,
  ): void {
    const { namespace } = sidecar;
    const [sender, { seq }] = [senderOf(sidecar), report];
    const queue = this.#queues.get(namespace) ?? { reports: new Map<string, QueuedReport>(), weight: 0 };
    const known = queue.reports.get(`${sender} ${seq}`);
    if (known !== undefined) {
      known.stored = stored;
      return;
    }
    const sums = clampToValidHours(report.sums, this.#clock.wallMs()).map((sum) => ({ ...sum, namespace }));
    const weight = Math.max(1, weightOf(sums));
    if (queue.weight + weight > MAX_OF_NAMESPACE || this.#weight + weight > MAX_WAITING) return;
    queue.reports.set(`${sender} ${seq}`, { sender, seq, sums, weight, stored });
    queue.weight += weight;
    this.#weight += weight;
    this.#queues.set(namespace, queue);
  }

  /**
   * Writes one journal entry. Must not be called concurrently. Resolves or rejects like `addToJournal`; unwritten
   * reports stay queued.
   */
  async write(): Promise<number> {
    const batch = this.#nextBatch();
    if (batch.length === 0) return 0;
    const reports = batch.map(([, report]) => report);
    const bytes = await addToJournal(this.#store, reports, this.#clock.wallMs());
    if (bytes > 0) for (const [namespace, report] of batch) this.#finish(namespace, report);
    return bytes;
  }

  /** Takes one report from each namespace in turn. */
  #nextBatch(): (readonly [namespace: string, report: QueuedReport])[] {
    const batch: (readonly [string, QueuedReport])[] = [];
    const turns = [...this.#queues].map(([namespace, { reports }]) => [namespace, reports.values()] as const);
    let weight = 0;
    for (const turn of turns) {
      const { value } = turn[1].next();
      if (value === undefined) continue;
      batch.push([turn[0], value]);
      weight += value.weight;
      if (weight >= ENTRY_ROWS) break;
      turns.push(turn);
    }
    return batch;
  }

  #finish(namespace: string, { sender, seq, weight, stored }: QueuedReport): void {
    const queue = this.#queues.get(namespace);
    if (queue === undefined) return;
    queue.reports.delete(`${sender} ${seq}`);
    queue.weight -= weight;
    this.#weight -= weight;
    this.#queues.delete(namespace);
    if (queue.reports.size > 0) this.#queues.set(namespace, queue);
    stored();
  }
}
