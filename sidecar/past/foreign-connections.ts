// Finds the connections of a pod that belong neither to the sidecar nor to a proxy that carries the sidecar's calls.

import { isLoopback } from '../../runtime/loopback.ts';
import { Problem } from '../../runtime/problem.ts';
import { formatEndpoint, type TcpEndpoint } from './endpoint.ts';
import type { OwnConnections } from './own-connections.ts';
import { readSocketTable, type TcpSocket } from './socket-table.ts';

export type ForeignOptions = {
  /** Where the tables of sockets are: /proc/net. */
  readonly folder: string;
  readonly own: OwnConnections;
  /** A port that this process listens on. */
  readonly ownPort: number;
  /** Connections to other ports are of no interest. */
  readonly remotePorts: ReadonlySet<number>;
  /** The ports of the proxies and gateways in the pod that the sidecar is configured to use. */
  readonly proxyPorts: readonly number[];
};

/** The outbound ports of the proxies of Istio (also in ambient mode) and Linkerd. */
const MESH_PORTS = [15_001, 4_140];

/** Finds such connections, and leaves out doubtful ones. `find` rejects if the pod's sockets cannot be read. */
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

  /** The distinct remote endpoints of the connections that are open or were closed within the last minute. */
  async find(): Promise<readonly TcpEndpoint[]> {
    const { folder, own, ownPort, remotePorts } = this.#options;
    const sockets = await readSocketTable(
      folder,
      (state, localPort, remotePort) =>
        state === 'listening' ||
        remotePorts.has(remotePort) ||
        (state === 'open' && (own.isOpenFrom(localPort) || own.isOpenFrom(remotePort))),
    );
    // The uid is taken from the table, because in a sandbox it may differ from the process's own.
    const ownUid = sockets.find(({ state, local }) => state === 'listening' && local.port === ownPort)?.uid;
    if (ownUid === undefined)
      throw new Problem('UNSUPPORTED', `${folder}/tcp lacks the sidecar's own sockets`);
    // An earlier sidecar in this pod may have left these closed connections.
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

  /** A proxy is recognised by its port, or by holding the other end of one of the sidecar's outbound connections. */
  #findProxies(sockets: readonly TcpSocket[], ownUid: number): void {
    const { own, proxyPorts } = this.#options;
    const open = sockets.filter(({ state }) => state === 'open');
    const leaving = open.filter(
      (each) => each.uid === ownUid && own.isOpenFrom(each.local.port) && leaves(each),
    );
    const ownEnds = new Set(leaving.map(({ local }) => formatEndpoint(local)));
    for (const { remote, uid } of open) if (ownEnds.has(formatEndpoint(remote))) this.#proxies.add(uid);
    const ports = new Set([...MESH_PORTS, ...proxyPorts]);
    for (const { state, local, uid } of sockets)
      if (state === 'listening' && ports.has(local.port)) this.#proxies.add(uid);
  }
}

function leaves({ local, remote }: TcpSocket): boolean {
  return !isLoopback(remote.address) && remote.address !== local.address;
}
