// Detects calls that bypass the sidecar of a pod. It runs on a timer, so no call waits for it.

import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import type { PodTraffic } from '../../wire/pod-traffic.ts';
import type { Metrics } from '../metrics.ts';
import { AddressMatcher, SYSTEM_NAMES } from './address-matcher.ts';
import type { PodRoutes } from './destinations.ts';
import type { TcpEndpoint } from './endpoint.ts';
import { ForeignConnections, type ForeignOptions } from './foreign-connections.ts';
import type { Callers, TrafficRecord } from './traffic-record.ts';

export type BypassWatchOptions = Pick<ForeignOptions, 'folder' | 'own' | 'ownPort'> & {
  readonly routes: PodRoutes;
  readonly record: TrafficRecord;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<Metrics, 'pastSidecar' | 'podSocketsVisible'>;
  callers(): Callers;
  /** Called after each scan. */
  report(traffic: PodTraffic): void;
};

/** The shortest and longest pause between two scans. A closed connection is listed for 60 s. */
const SHORTEST_PAUSE_MS = 10_000;
const LONGEST_PAUSE_MS = 45_000;

/** Within these bounds, the pause is this many times as long as reading the table took. */
const PAUSE_FACTOR = 100;

/** Nothing is read before `start` or `scan`. */
export class BypassWatch {
  readonly #options: BypassWatchOptions;
  readonly #foreign: ForeignConnections;
  readonly #matcher: AddressMatcher;
  #isVisible = true;
  #hasWarned = false;
  #readMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: BypassWatchOptions) {
    const { routes, clock, metrics, record } = options;
    const remotePorts = new Set(routes.destinations.map(({ port }) => port));
    this.#options = options;
    this.#foreign = new ForeignConnections({ ...options, remotePorts, proxyPorts: routes.proxyPorts });
    this.#matcher = new AddressMatcher(routes.destinations, SYSTEM_NAMES, clock);
    metrics.podSocketsVisible.observe((set) => set({}, this.#isVisible ? 1 : 0));
    metrics.pastSidecar.observe((set) => {
      for (const { upstream, certainty } of record.sightings) set({ upstream, certainty }, 1);
    });
  }

  /** Scans now, and from then on until it is closed. */
  start(): void {
    void this.scan().then(() => {
      if (this.#isClosed) return;
      const pauseMs = Math.min(LONGEST_PAUSE_MS, Math.max(SHORTEST_PAUSE_MS, PAUSE_FACTOR * this.#readMs));
      // With jitter, because an agent on a timer of the same period would otherwise never be seen.
      this.#timer = setTimeout(() => this.start(), pauseMs * (0.8 + 0.4 * Math.random())).unref();
    });
  }

  /** Scans the connections of the pod once. Never rejects. */
  async scan(): Promise<void> {
    const { record, callers, report } = this.#options;
    const seen = await this.#matcher.judge(await this.#findForeign());
    if (this.#isClosed) return;
    record.take(seen, callers());
    report(record.traffic);
  }

  /** Stops scanning and saves the record. Never rejects. */
  close(): Promise<void> {
    const { record, callers } = this.#options;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    record.take([], callers());
    return record.close();
  }

  async #findForeign(): Promise<readonly TcpEndpoint[]> {
    const { clock, log } = this.#options;
    const startMs = clock.nowMs();
    try {
      const remotes = await this.#foreign.find();
      this.#isVisible = true;
      this.#readMs = clock.nowMs() - startMs;
      return remotes;
    } catch (error) {
      if (!this.#hasWarned && !this.#isClosed)
        log.warn('the connections of the pod cannot be seen: calls past the sidecar are not noticed', {
          error,
        });
      this.#hasWarned = true;
      this.#isVisible = false;
      return [];
    }
  }
}
