// Watches the keys below a prefix: lists them, then watches from that revision. It lists again after any failure (a
// broken or stalled stream, a compacted revision), and also periodically.

import { setTimeout as pause } from 'node:timers/promises';
import type { IDuplexStream, IEvent, IWatchRequest, IWatchResponse } from 'etcd3';
import type { CallTerms, EtcdClient } from './etcd-client.ts';
import { rangeOf, readRange, toEntry } from './etcd-range.ts';
import type { StoreUpdate } from './store.ts';

/** The timing of a watch. */
export type EtcdWatcherPace = {
  /** The relist interval. It bounds how long a lost event stays missing. */
  readonly relistMs: number;
  /** The interval of progress requests, which distinguish a dead stream from an idle one. */
  readonly probeMs: number;
  /** A stream without any response for this long is dead. */
  readonly silenceMs: number;
};

const PACE: EtcdWatcherPace = { relistMs: 5 * 60_000, probeMs: 2_000, silenceMs: 6_000 };

/** Exponential backoff before listing again after a failure. */
const MIN_PAUSE_MS = 100;
const MAX_PAUSE_MS = 10_000;
/** A watch that lasted this long counts as healthy and resets the backoff. */
const LASTED_MS = 30_000;

/** The dependencies of a watcher. */
export type EtcdWatcherOptions = {
  readonly reads: Pick<EtcdClient, 'call' | 'clock'>;
  readonly watches: Pick<EtcdClient, 'call' | 'leave'>;
  readonly readTerms: CallTerms;
  readonly pace?: EtcdWatcherPace;
};

/** A watch on a key prefix. It starts when constructed, and stops on `stop`. */
export class EtcdWatcher {
  readonly #options: EtcdWatcherOptions;
  readonly #prefix: string;
  readonly #updated: (update: StoreUpdate) => void;
  readonly #stopped = new AbortController();
  /** The revision of the last update; 0 before the first list. */
  #revision = 0;

  constructor(options: EtcdWatcherOptions, prefix: string, updated: (update: StoreUpdate) => void) {
    this.#options = options;
    this.#prefix = prefix;
    this.#updated = updated;
    void this.#run();
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #run(): Promise<void> {
    let failures = 0;
    while (!this.isStopped) {
      const startMs = performance.now();
      const isHealthy = await this.#keepUp().catch(() => false);
      // Reset the backoff, or occasional failures would raise it to the maximum and delay stops by that much.
      const hasLasted = performance.now() - startMs > LASTED_MS;
      failures = isHealthy || hasLasted ? 0 : failures + 1;
      const longestMs = Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS * 2 ** failures);
      // Jitter, so that replicas that lost the same etcd do not reconnect together.
      await pause(Math.random() * longestMs, undefined, this.#stopped).catch(() => undefined);
    }
  }

  /** Lists and watches. Resolves to whether the watch stayed healthy until the next relist was due. */
  async #keepUp(): Promise<boolean> {
    const { reads, watches, readTerms } = this.#options;
    this.#deliver({ ...(await readRange(reads, readTerms, this.#prefix)), isComplete: true, deleted: [] });
    const opened = await watches.call(readTerms, async (etcd) => ({
      etcd,
      stream: await etcd.watches.watch(),
    }));
    const isHealthy = await this.#watch(opened.stream);
    if (!isHealthy) watches.leave(opened.etcd);
    return isHealthy;
  }

  #deliver(update: StoreUpdate): void {
    this.#revision = update.revision;
    if (!this.isStopped) this.#updated(update);
  }

  /** Handles events until the watch fails (false) or the next relist is due (true). */
  #watch(stream: IDuplexStream<IWatchRequest, IWatchResponse>): Promise<boolean> {
    const { relistMs, probeMs, silenceMs } = this.#options.pace ?? PACE;
    const startMs = performance.now();
    // Probes are counted instead of time, so that a stall of this process does not end the watch.
    let silentProbes = 0;
    return new Promise((resolve) => {
      const end = (isHealthy: boolean): void => {
        clearInterval(probe);
        this.#stopped.signal.removeEventListener('abort', stop);
        stream.cancel();
        resolve(isHealthy);
      };
      const stop = (): void => end(true);
      const probe = setInterval(() => {
        silentProbes += 1;
        if (silentProbes * probeMs > silenceMs) end(false);
        else if (performance.now() - startMs > relistMs) end(true);
        else stream.write({ progress_request: {} });
      }, probeMs);
      this.#stopped.signal.addEventListener('abort', stop);
      stream.on('error', () => end(false));
      stream.on('end', () => end(false));
      stream.on('data', ({ canceled, events }) => {
        silentProbes = 0;
        if (canceled) end(false);
        else this.#applyEvents(events);
      });
      // Do not start from the next revision. etcd ignores progress requests until it has reached the watch's start
      // revision, so the stream would look dead on an idle etcd.
      stream.write({ create_request: { ...rangeOf(this.#prefix), start_revision: this.#revision } });
      // The watcher may have been stopped while the stream was being created.
      if (this.isStopped) stop();
    });
  }

  /**
   * Applies watch events. All events of one revision arrive together. Events from the revision of the initial list are
   * already applied.
   */
  #applyEvents(events: readonly IEvent[]): void {
    const unknown = events.filter(({ kv }) => Number(kv.mod_revision) > this.#revision);
    const last = unknown.at(-1);
    if (last === undefined) return;
    const newest = [...new Map(unknown.map((event) => [event.kv.key.toString(), event]))];
    this.#deliver({
      // The revision in the response header may be ahead of its events.
      revision: Number(last.kv.mod_revision),
      isComplete: false,
      entries: newest.flatMap(([, { type, kv }]) => (type === 'Delete' ? [] : toEntry(kv))),
      deleted: newest.flatMap(([key, { type }]) => (type === 'Delete' ? key : [])),
    });
  }
}
