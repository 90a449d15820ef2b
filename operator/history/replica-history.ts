// Wires up the usage history at a replica: schedules journal writes, folds and cache eviction.

import { setTimeout as pause } from 'node:timers/promises';
import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import type { ReceivedUsage } from '../../wire/usage-message.ts';
import type { SidecarIdentity } from '../sidecars/sidecar-hello.ts';
import type { Store } from '../store/store.ts';
import { FOLD_MS, foldJournal } from './journal-fold.ts';
import { StoredHistory } from './stored-history.ts';
import { UsageIntake } from './usage-intake.ts';

export type HistoryParts = { readonly store: Store; readonly clock: Clock; readonly log: Log };

/** The shortest pause between two journal entries from one replica. */
const WRITE_GAP_MS = 1_500;

/** Limits the write rate, because etcd keeps every write for up to ten minutes. */
const BYTES_PER_MS = 50;

export class ReplicaHistory {
  readonly reader: StoredHistory;
  readonly #parts: HistoryParts;
  readonly #intake: UsageIntake;
  readonly #closed = new AbortController();
  readonly #timers: NodeJS.Timeout[] = [];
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
      setInterval(() => void this.#fold(), FOLD_MS / 6).unref(),
      setInterval(() => this.reader.rest(), 60_000).unref(),
    );
  }

  /** See `UsageIntake.take`. */
  take(sidecar: SidecarIdentity, report: ReceivedUsage, stored: () => void): void {
    this.#intake.take(sidecar, report, stored);
    if (!this.#intake.isEmpty && !this.#closed.signal.aborted) this.#writing ??= this.#writeAll();
  }

  /** Flushes the pending reports, and gives up at the first write that fails. Never rejects. */
  async close(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    this.#closed.abort();
    await this.#writing;
    while (!this.#intake.isEmpty && (await this.#write()) > 0);
  }

  async #writeAll(): Promise<void> {
    const { signal } = this.#closed;
    do {
      const gapMs = Math.max(WRITE_GAP_MS, (await this.#write()) / BYTES_PER_MS);
      await pause(gapMs, undefined, { signal, ref: false }).catch(() => undefined);
    } while (!this.#intake.isEmpty && !signal.aborted);
    this.#writing = undefined;
  }

  #write(): Promise<number> {
    return this.#intake.write().catch((error: unknown) => {
      this.#parts.log.debug('usage is not stored yet: sidecars keep it', { error });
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
      if (!this.#isFailing) log.warn('reports of usage cannot be added to the history for now', { error });
      this.#isFailing = true;
    }
    this.#isFolding = false;
  }
}
