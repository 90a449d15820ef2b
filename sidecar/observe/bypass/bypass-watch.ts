// Detects calls that bypass the sidecar of a pod. It runs on a timer, so no call waits for it.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { formatEndpoint, type TcpEndpoint } from '../../../lib/runtime/sockets/endpoint.ts';
import { readSocketTable, type TcpSocket } from '../../../lib/runtime/sockets/socket-table.ts';
import type { PodTraffic } from '../../../lib/wire/pod-traffic.ts';
import type { Metrics } from '../../call/metrics.ts';
import { AddressMatcher, SYSTEM_NAMES } from './address-matcher.ts';
import type { PodRoutes } from './destinations.ts';
import type { OwnConnections } from './own-connections.ts';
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

/** The shortest and longest pause between two scans. The kernel lists a closed connection for 60 s. */
const SHORTEST_PAUSE_MS = 10_000;
const LONGEST_PAUSE_MS = 45_000;

/**
 * The pause between scans is this multiple of the time taken to read the socket table. It is clamped to the bounds
 * above.
 */
const PAUSE_FACTOR = 100;

/**
 * Scans the pod's sockets for connections that bypass the sidecar. Nothing is read until `start` or `scan` is called.
 */
export class BypassWatch {
  readonly #options: BypassWatchOptions;
  readonly #foreign: ForeignConnections;
  readonly #matcher: AddressMatcher;
  #isVisible = true;
  #hasWarned = false;
  #readMs = 0;
  #timer: Timer | undefined;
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

  /** Scans immediately, and then periodically until closed. */
  start(): void {
    void this.scan().then(() => {
      if (this.#isClosed) return;
      const pauseMs = Math.min(LONGEST_PAUSE_MS, Math.max(SHORTEST_PAUSE_MS, PAUSE_FACTOR * this.#readMs));
      // Add jitter, because an agent that runs on a timer with the same period might otherwise never be seen.
      this.#timer = this.#options.clock
        .after(pauseMs * (0.8 + 0.4 * Math.random()), () => this.start())
        .unref();
    });
  }

  /** Scans the connections of the pod once. Never rejects. */
  async scan(): Promise<void> {
    const { record, callers, report } = this.#options;
    const seen = await this.#matcher.judge(await this.#findForeign());
    if (this.#isClosed) return;
    record.add(seen, callers());
    report(record.traffic);
  }

  /** Stops scanning and saves the record. Never rejects. */
  close(): Promise<void> {
    const { record, callers } = this.#options;
    this.#isClosed = true;
    this.#timer?.cancel();
    record.add([], callers());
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
        log.warn("failed to list the pod's connections: calls that bypass the sidecar will not be detected", {
          error,
        });
      this.#hasWarned = true;
      this.#isVisible = false;
      return [];
    }
  }
}

type ForeignOptions = {
  /** The folder with the socket tables, normally /proc/net. */
  readonly folder: string;
  readonly own: OwnConnections;
  /** A port that this process listens on. */
  readonly ownPort: number;
  /** The remote ports to watch. Connections to other ports are ignored. */
  readonly remotePorts: ReadonlySet<number>;
  /** The ports of the in-pod proxies and gateways that the sidecar is configured to use. */
  readonly proxyPorts: readonly number[];
};

/** The outbound ports of the Istio proxy (including ambient mode) and the Linkerd proxy. */
const MESH_PORTS = [15_001, 4_140];

/**
 * Finds connections that the sidecar did not open, skipping ambiguous ones. `find` rejects if the pod's sockets cannot
 * be read.
 */
export class ForeignConnections {
  readonly #options: ForeignOptions;
  /**
   * The user ids of proxies. They are never removed, because a proxy's closed connections stay listed after it exits.
   */
  readonly #proxies = new Set<number>();
  #isFirst = true;

  constructor(options: ForeignOptions) {
    this.#options = options;
  }

  /**
   * Returns the distinct remote endpoints. It covers open connections, and those that were closed within the last
   * minute.
   */
  async find(): Promise<readonly TcpEndpoint[]> {
    const { folder, own, ownPort, remotePorts } = this.#options;
    const sockets = await readSocketTable(
      folder,
      (state, localPort, remotePort) =>
        state === 'listening' ||
        remotePorts.has(remotePort) ||
        (state === 'open' && (own.isOpenFrom(localPort) || own.isOpenFrom(remotePort))),
    );
    // Read our own uid from the socket table, because in a sandbox it may differ from the uid that the process sees.
    const ownUid = sockets.find(({ state, local }) => state === 'listening' && local.port === ownPort)?.uid;
    if (ownUid === undefined)
      throw new Problem('UNSUPPORTED', `${folder}/tcp does not list the sidecar's own sockets`);
    // On the first scan, treat closed connections as our own, because an earlier sidecar in this pod may have left
    // them.
    if (this.#isFirst) for (const { state, local } of sockets) if (state === 'closed') own.adopt(local.port);
    this.#isFirst = false;
    this.#findProxies(sockets, ownUid);
    const foreign = sockets.filter(
      (each) => remotePorts.has(each.remote.port) && this.#isForeign(each, ownUid),
    );
    own.sweep(sockets);
    return [...new Map(foreign.map(({ remote }) => [formatEndpoint(remote), remote])).values()];
  }

  #isForeign(socket: TcpSocket, ownUid: number): boolean {
    const { own } = this.#options;
    if (socket.state === 'closed') return this.#proxies.size === 0 && !own.mayOwn(socket);
    return !this.#proxies.has(socket.uid) && !(socket.uid === ownUid && own.mayOwn(socket));
  }

  /**
   * Finds the user ids of proxies. A process is a proxy if it listens on a known proxy port, or if it owns the other
   * end of an outbound connection from the sidecar.
   */
  #findProxies(sockets: readonly TcpSocket[], ownUid: number): void {
    const { own, proxyPorts } = this.#options;
    const open = sockets.filter(({ state }) => state === 'open');
    const leaving = open.filter(
      (each) => each.uid === ownUid && own.isOpenFrom(each.local.port) && isOutbound(each),
    );
    const ownEnds = new Set(leaving.map(({ local }) => formatEndpoint(local)));
    for (const { remote, uid } of open) if (ownEnds.has(formatEndpoint(remote))) this.#proxies.add(uid);
    const ports = new Set([...MESH_PORTS, ...proxyPorts]);
    for (const { state, local, uid } of sockets)
      if (state === 'listening' && ports.has(local.port)) this.#proxies.add(uid);
  }
}

function isOutbound({ local, remote }: TcpSocket): boolean {
  return !isLoopback(remote.address) && remote.address !== local.address;
}
