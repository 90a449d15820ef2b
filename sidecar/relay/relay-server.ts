// The relay of a fenced namespace. It opens TCP tunnels for the sidecars there, and for nobody else. It does not read
// what they carry and keeps no state, so every decision about a call stays in its sidecar.

import { hkdfSync } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { createServer, type Server } from 'node:https';
import { isIP, type LookupFunction, type Socket } from 'node:net';
import type { Clock } from '../../lib/runtime/clock.ts';
import { listen } from '../../lib/runtime/listen.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { STATUS_CODES } from '../../lib/runtime/node-http.ts';
import { type ProxySettings, proxyFor } from '../../lib/runtime/outbound/egress.ts';
import type { HostPort } from '../../lib/runtime/setting-parsers.ts';
import { within } from '../../lib/runtime/wait.ts';
import { join } from '../front-ends/capture/other-hosts.ts';
import { toEstablished } from '../front-ends/forward-proxy/tunnel-head.ts';
import type { Pems } from '../front-ends/gateway/pem-files.ts';
import { createGuardedLookup } from '../front-ends/hosts/address-guard.ts';
import { type ProxyDestination, parseTunnelTarget } from '../front-ends/hosts/destination.ts';
import { dial } from '../front-ends/hosts/next-hop.ts';
import type { UserTokens } from '../identity/user-tokens.ts';
import { type Fields, NO_FIELDS, toFieldLines } from '../transport/http1/fields.ts';
import { ERROR_HEADER, RELAY_STATUS } from '../upstream/relay-protocol.ts';
import { UnsentError } from '../upstream/upstream-error.ts';
import type { RelayRule } from './relay-rule.ts';

export type RelayServerOptions = {
  readonly tokens: Pick<UserTokens, 'check'>;
  readonly rule: RelayRule;
  /** The proxy through which the relay itself reaches hosts, if any. */
  readonly proxy: ProxySettings | undefined;
  /** The DNS resolver. Defaults to the system resolver. */
  readonly lookup?: LookupFunction;
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
};

/** Agents can reach the port too, so a client has little time to present a token. */
const OPENING_MS = 10_000;

/** Sidecars have timeouts of their own, and close the connection when they give up. */
const TIMEOUTS = { connectMs: 300_000, headersMs: undefined, bodyMs: undefined };

/** Keeps one pod from exhausting the relay of the others. */
const MAX_CONNECTIONS_PER_POD = 4_096;

/** Finds the tunnels of a node that has vanished. */
const PROBE_AFTER_MS = 60_000;

const TICKET_KEY_BYTES = 48;

/** An agent can cause any number of warnings, so each is logged at most this often. */
const WARNING_GAP_MS = 1_000;

export class RelayServer {
  readonly #options: RelayServerOptions;
  readonly #server: Server;
  /** The open connections, by the address of their pod. */
  readonly #connections = new Map<string, Set<Socket>>();
  readonly #warnedMs = new Map<string, number>();

  constructor(options: RelayServerOptions) {
    this.#options = options;
    this.#server = createServer(
      {
        handshakeTimeout: OPENING_MS,
        headersTimeout: OPENING_MS,
        connectionsCheckingInterval: 1_000,
        keepAlive: true,
        keepAliveInitialDelay: PROBE_AFTER_MS,
      },
      (_, response) => response.writeHead(405, { allow: 'CONNECT', connection: 'close' }).end(),
    );
    this.#server.on('connection', (socket: Socket) => this.#track(socket));
    this.#server.on(
      'connect',
      (request, socket: Socket, early) => void this.#connect(request, socket, early),
    );
  }

  /** The number of open connections. */
  get connections(): number {
    return [...this.#connections.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** Resolves to the port. */
  listen({ host, port }: HostPort): Promise<number> {
    return listen(this.#server, host, port);
  }

  /** Uses this certificate for new connections. Call it before `listen`, and whenever the certificate changes. */
  renew(pems: Pems): void {
    // All replicas derive the same ticket keys, so a sidecar can resume its TLS session at any of them.
    const ticketKeys = Buffer.from(
      hkdfSync('sha256', pems.key ?? '', '', 'session tickets', TICKET_KEY_BYTES),
    );
    this.#server.setSecureContext({ ...pems, ticketKeys });
  }

  /** Stops accepting connections, and waits up to `graceMs` for the open tunnels to end. */
  async close(graceMs: number): Promise<void> {
    await within(this.#options.clock, graceMs, new Promise((resolve) => this.#server.close(resolve)));
    for (const sockets of this.#connections.values()) for (const socket of sockets) socket.destroy();
  }

  #track(socket: Socket): void {
    const { remoteAddress: address = '' } = socket;
    const sockets = this.#connections.getOrInsertComputed(address, () => new Set()).add(socket);
    socket.once('close', () => {
      sockets.delete(socket);
      if (sockets.size === 0) this.#connections.delete(address);
    });
    if (sockets.size <= MAX_CONNECTIONS_PER_POD) return;
    this.#warn('a pod has too many connections: add replicas to the relay', { address });
    socket.destroy();
  }

  async #connect({ headers, url = '' }: IncomingMessage, near: Socket, early: Buffer): Promise<void> {
    const gone = new AbortController();
    near.on('error', () => undefined).once('close', () => gone.abort());
    const { remoteAddress: address = '' } = near;
    const check = await this.#options.tokens.check(headers['proxy-authorization'] ?? '');
    if (check.kind === 'refused') {
      this.#warn('rejected a tunnel without a valid token', { address, problem: check.detail });
      return decline(near, RELAY_STATUS.badToken, ['proxy-authenticate', 'Bearer']);
    }
    const destination = parseTunnelTarget(url);
    if (destination === undefined) return decline(near, 400, NO_FIELDS);
    try {
      const far = await this.#dial(destination, gone.signal);
      near.write(toEstablished(NO_FIELDS), 'latin1');
      join(near, far.setKeepAlive(true, PROBE_AFTER_MS), early);
    } catch (error) {
      if (!(error instanceof UnsentError))
        return decline(near, RELAY_STATUS.unreachable, [ERROR_HEADER, String(Object(error).code)]);
      this.#warn('rejected a tunnel to a host that is not public and not listed', { address, upstream: url });
      decline(near, RELAY_STATUS.closedAddress, NO_FIELDS);
    }
  }

  /** Rejects with an UnsentError if the rule closes the destination. */
  #dial(destination: ProxyDestination, signal: AbortSignal): Promise<Socket> {
    const { rule, proxy, lookup } = this.#options;
    signal.throwIfAborted();
    const isResolvedHere = isIP(destination.host) === 0 && proxyFor(proxy, destination, false) === undefined;
    if (!isResolvedHere && !rule.allows(destination)) throw new UnsentError();
    const guarded = createGuardedLookup(lookup, (address) => !rule.allows(destination, address));
    return dial(destination, { cas: [], proxy, lookup: guarded, timeouts: TIMEOUTS }, signal);
  }

  #warn(...[message, fields]: Parameters<Log['warn']>): void {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs < (this.#warnedMs.get(message) ?? Number.NEGATIVE_INFINITY) + WARNING_GAP_MS) return;
    this.#warnedMs.set(message, nowMs);
    this.#options.log.warn(message, fields);
  }
}

function decline(near: Socket, status: number, fields: Fields): void {
  near.write(
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${toFieldLines(fields)}content-length: 0\r\n\r\n`,
  );
  near.destroySoon();
}
