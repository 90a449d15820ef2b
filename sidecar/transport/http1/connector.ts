// Opens sockets to one origin. The host name is resolved again for each socket.

import { connect, isIP, type LookupFunction, type OnReadOpts, type Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { type FenceRelay, secureContextOf } from '../../../lib/runtime/outbound/egress.ts';
import { createOnReadOptions } from './socket-reads.ts';

/**
 * The TCP keep-alive delay. Probes are needed because a model may think for minutes, and gateways drop connections that
 * have no traffic.
 */
const PROBE_AFTER_MS = 60_000;

export type ConnectorOptions = {
  /** All certificates to trust, in PEM; undefined for Node's defaults. */
  readonly ca: string[] | undefined;
  /** The options for a server that needs more than `ca`, such as a client certificate. They replace `ca`. */
  readonly tls?: ConnectionOptions;
  /** The DNS resolver. Defaults to the system resolver. */
  readonly lookup?: LookupFunction | undefined;
  /** If set, each socket runs in a tunnel of this relay. */
  readonly relay?: FenceRelay | undefined;
};

export class Connector {
  /** Opens the tunnel that `open` needs. Undefined if sockets connect directly. */
  readonly openTunnel: ((signal: AbortSignal) => Promise<Socket>) | undefined;
  readonly #address: {
    readonly host: string;
    readonly port: number;
    readonly lookup: LookupFunction | undefined;
  };
  readonly #isTls: boolean;
  readonly #ca: string[] | undefined;
  #tls: ConnectionOptions | undefined;
  #session: Buffer | undefined;

  constructor({ protocol, hostname, port }: URL, { ca, tls, lookup, relay }: ConnectorOptions) {
    this.#isTls = protocol === 'https:';
    const usualPort = this.#isTls ? 443 : 80;
    this.#address = {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: port === '' ? usualPort : Number(port),
      lookup,
    };
    this.openTunnel = relay && ((signal) => relay.open(this.#address, signal));
    this.#ca = ca;
    this.#tls = tls;
  }

  /**
   * Calls `ready` when the socket is connected and, with TLS, verified. A failure is an `error` event on the socket.
   */
  open(ready: () => void, onBytes: (bytes: Buffer) => void, tunnel?: Socket): Socket {
    if (tunnel !== undefined) {
      if (!this.#isTls) queueMicrotask(ready);
      // Node ignores `onread` for a socket that is already open.
      return (this.#isTls ? this.#openTls(ready, { socket: tunnel }) : tunnel).on('data', onBytes).resume();
    }
    const onread = createOnReadOptions(onBytes);
    const socket = this.#isTls
      ? this.#openTls(ready, { onread })
      : connect({ ...this.#address, onread }, ready);
    return socket.setNoDelay(true).setKeepAlive(true, PROBE_AFTER_MS);
  }

  #openTls(
    ready: () => void,
    transport: { readonly onread: OnReadOpts } | { readonly socket: Socket },
  ): Socket {
    // Load `node:tls` without `import`, which would read all root certificates into the heap.
    const tls = process.getBuiltinModule('node:tls');
    const { host } = this.#address;
    this.#tls ??= { secureContext: secureContextOf(this.#ca) };
    const options = {
      ...this.#address,
      ...transport,
      session: this.#session,
      ALPNProtocols: ['http/1.1'],
      // An IP address is not a valid server name (RFC 6066, 3).
      servername: isIP(host) === 0 ? host : undefined,
      ...this.#tls,
    };
    return tls
      .connect(options, ready)
      .on('session', (session) => {
        this.#session = session;
      })
      .on('error', () => {
        this.#session = undefined;
      });
  }
}
