// Watches a collection of resources: lists it, then watches from that version. It lists again after any failure (a
// broken or stalled watch, an expired version), and also periodically.
// The official client's informer stops permanently after a reset or a 500, and keeps whole objects.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import { oncePerTick } from '../../once-per-tick.ts';
import type { ApiClient, WatchEvent } from './api-client.ts';
import type { Resource } from './resource.ts';

export type ResourceWatcherOptions<Item> = {
  readonly clock: Clock;
  readonly client: Pick<ApiClient, 'send' | 'watch'>;
  readonly log: Log;
  /** The path of the collection, such as `/api/v1/pods`. */
  readonly path: string;
  readonly pace?: Partial<ResourceWatcherPace>;
  /** Converts a resource to the item that is cached. */
  toItem(resource: Resource): Item;
  /** Called after each list, and with the keys of the items after other changes. */
  changed?(keys: ReadonlySet<string> | undefined): void;
};

/** The page size of a list. */
const PAGE = 500;

/** The timeout of each watch is random in this range, so that replicas do not reconnect together. */
const MIN_WATCH_S = 300;
const MAX_WATCH_S = 600;

export type ResourceWatcherPace = {
  /** The interval between periodic full lists. */
  readonly relistMs: number;
  /** A watch that ends sooner than this counts as a failure, so that short-lived watches cannot cause a busy loop. */
  readonly shortWatchMs: number;
  /** The maximum backoff after the first failure, and after many consecutive failures. */
  readonly minPauseMs: number;
  readonly maxPauseMs: number;
  /** The backoff resets after this time without a failure. */
  readonly calmMs: number;
  /** The cache is stale after this time without a list, an event or a bookmark. */
  readonly staleMs: number;
};

const PACE: ResourceWatcherPace = {
  relistMs: 600_000,
  shortWatchMs: 1_000,
  minPauseMs: 800,
  maxPauseMs: 30_000,
  calmMs: 120_000,
  // This exceeds the sum of a watch timeout, the longest backoff and a list.
  staleMs: 240_000,
};

/** A cache of one resource collection. It starts watching when constructed, and stops on `stop`. */
export class ResourceWatcher<Item> {
  readonly #options: ResourceWatcherOptions<Item>;
  readonly #pace: ResourceWatcherPace;
  readonly #stopped = new AbortController();
  readonly #notify: () => void;
  #items = new Map<string, Item>();
  /** The keys that have changed since the last notification; undefined after a list. */
  #changed: Set<string> | undefined;
  /** The newest version that is known; undefined before the first list. */
  #version: string | undefined;
  /** Consecutive failures. */
  #failures = 0;
  #failedMs = Number.NEGATIVE_INFINITY;
  #receivedMs: number;
  #isWatching = false;

  constructor(options: ResourceWatcherOptions<Item>) {
    this.#options = options;
    this.#receivedMs = options.clock.nowMs();
    this.#pace = { ...PACE, ...options.pace };
    this.#notify = oncePerTick(() => {
      const keys = this.#changed;
      this.#changed = new Set();
      if (!this.#stopped.signal.aborted) options.changed?.(keys);
    });
    void this.#run();
  }

  /** True once the first list is complete. */
  get isSynced(): boolean {
    return this.#version !== undefined;
  }

  /** True if the API server has sent nothing for minutes, so changes may have been missed. */
  get isStale(): boolean {
    return this.#options.clock.nowMs() - this.#receivedMs > this.#pace.staleMs;
  }

  /** False from a failure until the next list is complete. Changes made in that time are not in `items` yet. */
  get isWatching(): boolean {
    return this.#isWatching;
  }

  /** A version string that changes whenever an item changes. It may also change spuriously. */
  get version(): string {
    return this.#version ?? '';
  }

  /** All items, by `NAMESPACE/NAME` or by name. */
  get items(): ReadonlyMap<string, Item> {
    return this.#items;
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      try {
        await this.#list();
        this.#isWatching = true;
        await this.#watch(this.#options.clock.nowMs() + this.#pace.relistMs);
      } catch (error) {
        this.#isWatching = false;
        if (signal.aborted) return;
        await this.#backOff(error);
      }
    }
  }

  /** Logs a failure, and resolves after the backoff. */
  async #backOff(error: unknown): Promise<void> {
    const { log, path } = this.#options;
    const { calmMs, minPauseMs, maxPauseMs, staleMs } = this.#pace;
    const nowMs = this.#options.clock.nowMs();
    this.#failures = nowMs - this.#failedMs > calmMs ? 0 : this.#failures + 1;
    // One broken watch is normal, but repeated failures need a warning.
    log[this.#failures > 0 ? 'warn' : 'debug']('failed to list or watch resources: listing them again', {
      name: path,
      error,
    });
    // Retry quickly if the API server is unreachable. After an outage every replica is unready, and the replicas must
    // recover before kubelet reports that. Otherwise new pods get no sidecar. An API server that returns errors may be
    // overloaded, so it gets the full backoff.
    const isUnreached = error instanceof Problem && error.cause !== undefined;
    const isUrgent = isUnreached && nowMs + maxPauseMs - this.#receivedMs > staleMs;
    const longestMs = Math.min(maxPauseMs, minPauseMs * 2 ** (isUrgent ? 1 : this.#failures));
    await sleep(this.#options.clock, Math.random() * longestMs, { signal: this.#stopped.signal });
    this.#failedMs = this.#options.clock.nowMs();
  }

  /** Lists all pages at a single resource version. */
  async #list(): Promise<void> {
    const items = new Map<string, Item>();
    let list: Resource;
    let next = '';
    do {
      const query = { limit: String(PAGE), ...(next !== '' && { continue: next }) };
      list = await this.#options.client.send({ method: 'GET', path: this.#options.path, query });
      for (const resource of list.items as readonly Resource[])
        items.set(keyOf(resource), this.#options.toItem(resource));
      next = String(mapOf(list.metadata).continue ?? '');
    } while (next !== '');
    this.#items = items;
    this.#changed = undefined;
    this.#version = versionOf(list);
    this.#receivedMs = this.#options.clock.nowMs();
    this.#notify();
  }

  /** Resumes each watch where the last one ended, until the next relist is due. */
  async #watch(untilMs: number): Promise<void> {
    const { client, path } = this.#options;
    const { signal } = this.#stopped;
    while (!signal.aborted && this.#options.clock.nowMs() < untilMs) {
      const seconds = MIN_WATCH_S + Math.random() * (MAX_WATCH_S - MIN_WATCH_S);
      const query = {
        resourceVersion: this.#version ?? '',
        allowWatchBookmarks: 'true',
        timeoutSeconds: String(Math.round(seconds)),
      };
      const startMs = this.#options.clock.nowMs();
      for await (const event of client.watch(path, query, signal)) this.#applyEvent(event);
      if (this.#options.clock.nowMs() - startMs < this.#pace.shortWatchMs)
        throw new Error('the watch closed immediately');
    }
  }

  #applyEvent({ type, object }: WatchEvent): void {
    if (type === 'ERROR') throw new Error(`the watch ended: ${object.reason}`);
    this.#version = versionOf(object);
    this.#receivedMs = this.#options.clock.nowMs();
    if (type === 'BOOKMARK') return;
    if (type === 'DELETED') this.#items.delete(keyOf(object));
    else this.#items.set(keyOf(object), this.#options.toItem(object));
    this.#changed?.add(keyOf(object));
    this.#notify();
  }
}

function versionOf({ metadata }: Resource): string {
  return String(mapOf(metadata).resourceVersion ?? '');
}

function keyOf({ metadata }: Resource): string {
  const { namespace, name } = mapOf(metadata);
  return namespace === undefined ? String(name) : `${namespace}/${name}`;
}
