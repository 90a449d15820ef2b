// The port to which hooks and proxy variables redirect an agent's connections. Each connection is classified by its
// first bytes:
//
// - TLS: it is terminated, and its requests are captured.
// - CONNECT to a captured host: it is accepted, and the following bytes are classified again.
// - A TLS handshake after a CONNECT, from gRPC or an old Go on macOS: it is tunnelled to its host without inspection.
// - A request for a captured host: it is captured, including in absolute form and over HTTP/2.
// - Anything else was meant for a proxy, and is passed to `OtherHostHandler` without inspection.

import { createServer, type Server, type Socket } from 'node:net';
import type { Server as TlsServer } from 'node:tls';
import { DATABASES_PAGE } from '../../../lib/agent-env/database-ports.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { fieldValue, NO_FIELDS } from '../../transport/http1/fields.ts';
import { parseRequestHead, type RequestHead } from '../../transport/http1/head.ts';
import { type OpenSocket, takeOverAfter } from '../../transport/http1/socket-reads.ts';
import { toEstablished } from '../forward-proxy/tunnel-head.ts';
import { parseTunnelTarget } from '../hosts/destination.ts';
import type { HostTable } from '../hosts/host-table.ts';
import type { CaptureCertificates, CaptureOptions } from './captured.ts';
import { type CapturedRequests, parseProxyTarget } from './captured-requests.ts';
import { isHelloComplete, offersOnlyHttp2 } from './client-hello.ts';
import type { HostObserver } from './host-sighting.ts';
import { toServerOptions } from './server-certificates.ts';

/**
 * The first bytes of a connection. `request` is set if they begin with a complete request head; `rest` is the
 * remainder.
 */
export type InitialBytes = {
  readonly bytes: Buffer;
  readonly request?: RequestHead | undefined;
  readonly rest: Buffer;
};

/** Handles a paused connection that is not for a captured host. */
export type OtherHostHandler = (socket: Socket, opening: InitialBytes) => void;

export type CapturePortOptions = {
  readonly hosts: HostTable;
  readonly certificates: CaptureCertificates;
  readonly proxy: { accept(open: OpenSocket, requests: CapturedRequests): void };
  readonly requests: Readonly<Record<'http' | 'https', CapturedRequests>>;
  readonly others: OtherHostHandler;
  readonly isOldGoClient: CaptureOptions['isOldGoClient'];
  /** Tunnels a client to `HOST:PORT`, through the forward proxy if that is on. */
  passUnread(socket: Socket, target: string, hello: Buffer): void;
  /**
   * Whether this Host header names the sidecar itself. The sidecar's own port is captured too if the agent uses it as a
   * proxy.
   */
  isOwnHost(authority: string): boolean;
  readonly observer: HostObserver | undefined;
  readonly log: Pick<Log, 'warn'>;
};

const TLS_HANDSHAKE = 0x16;
const HTTP2_PREFACE = 'PRI * HTTP/2.0';

/** Proxies accept Kerberos tickets of up to 48 KiB in a header. */
const MAX_INITIAL_BYTES = 64 * 1_024;

/**
 * The timeout for a connection's first bytes. It is long because a client may connect well before it sends anything.
 */
const INITIAL_BYTES_TIMEOUT_MS = 65_000;

const MAX_NAMED_HOSTS = 100;

const REFUSED =
  "a call failed because the program does not trust Flyball's certificate for this host: configure the program to use the base URL or, with capture set to all, to trust the CAs in $SSL_CERT_FILE (docs/reference/capture.md#captured-hosts-and-certificates)";

const NOT_HTTP = `a captured connection does not use HTTP, and cannot be forwarded: if an upstream is a database, remove it from the upstreams (${DATABASES_PAGE})`;

const GRPC = 'gRPC calls to this host are not governed: switch the client to its REST transport';

const OLD_GO =
  "a Go program's calls to this host are not governed, because it trusts only the keychain: build it with Go 1.27 or later, or configure it to use the base URL";

export class CapturePort {
  readonly #options: CapturePortOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #named = new Set<string>();
  /** Created lazily, since most runs never need it. It does not listen on a port. */
  #tls: TlsServer | undefined;

  constructor(options: CapturePortOptions) {
    this.#options = options;
    this.#server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      this.#sockets.add(socket);
      socket.on('error', () => undefined).once('close', () => this.#sockets.delete(socket));
      this.#read(socket, Buffer.alloc(0));
    });
  }

  /** Listens on 127.0.0.1 and resolves to the bound port. Pass 0 to pick a free one. */
  listen(port: number): Promise<number> {
    return listen(this.#server, '127.0.0.1', port);
  }

  /** Closes every connection. Call it after the HTTP port has drained its calls. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** `tunnel` is the preceding CONNECT request. */
  #read(socket: Socket, early: Buffer, tunnel?: RequestHead): void {
    let bytes = early;
    const giveUp = (): void => void socket.destroy();
    const take = (more: Buffer): void => {
      bytes = Buffer.concat([bytes, more]);
      const opening = toInitialBytes(bytes);
      if (opening === undefined) return;
      socket.pause().setTimeout(0).off('data', take).off('end', giveUp).off('timeout', giveUp);
      this.#route(socket, opening, tunnel);
    };
    socket
      .setTimeout(INITIAL_BYTES_TIMEOUT_MS)
      .on('data', take)
      .on('end', giveUp)
      .on('timeout', giveUp)
      .resume();
    take(Buffer.alloc(0));
  }

  #route(socket: Socket, opening: InitialBytes, tunnel: RequestHead | undefined): void {
    const { hosts, proxy, requests, others } = this.#options;
    const { bytes, request, rest } = opening;
    if (bytes[0] === TLS_HANDSHAKE) this.#open(socket, bytes, tunnel);
    else if (
      request?.method === 'CONNECT' &&
      (hosts.findCaptured('https', request.target) ?? hosts.findCaptured('http', request.target))
    ) {
      socket.write(toEstablished(NO_FIELDS), 'latin1');
      this.#read(socket, rest, request);
    } else if (this.#isCaptured(opening)) proxy.accept(takeOverAfter(socket, bytes), requests.http);
    else {
      if (request === undefined) this.#warnOnce(NOT_HTTP, tunnel?.target ?? 'unknown');
      others(
        socket,
        hosts.hasPlainRemote || request?.target.startsWith('https:') ? withConnectionClose(opening) : opening,
      );
    }
  }

  #isCaptured({ bytes, request }: InitialBytes): boolean {
    if (bytes.toString('latin1', 0, HTTP2_PREFACE.length) === HTTP2_PREFACE) return true;
    if (request === undefined) return false;
    const { hosts, isOwnHost } = this.#options;
    // An origin-form request is never meant for a proxy. If its host is unknown, the client gets an error.
    if (request.target.startsWith('/')) return !isOwnHost(fieldValue(request.fields, 'host') ?? '');
    const [scheme, authority] = parseProxyTarget(request.target) ?? [];
    return scheme !== undefined && hosts.findCaptured(scheme, authority ?? '') !== undefined;
  }

  #open(socket: Socket, hello: Buffer, tunnel: RequestHead | undefined): void {
    const { hosts, isOldGoClient } = this.#options;
    const { target = '', fields = NO_FIELDS } = tunnel ?? {};
    if (hosts.findCaptured('https', target)?.hasGrpc && offersOnlyHttp2(hello))
      this.#pass(socket, hello, target, GRPC);
    else if (isOldGoClient && fieldValue(fields, 'user-agent')?.startsWith('Go-http-client/'))
      void isOldGoClient(socket.remotePort ?? 0).then((isOld) => {
        if (socket.destroyed) return;
        if (isOld) this.#pass(socket, hello, target, OLD_GO);
        else this.#terminate(socket, hello);
      });
    else this.#terminate(socket, hello);
  }

  #pass(socket: Socket, hello: Buffer, target: string, warning: string): void {
    const { hosts, passUnread, observer } = this.#options;
    this.#warnOnce(warning, target);
    const { host = '', port = 0 } = parseTunnelTarget(target) ?? {};
    if (!hosts.sources.isForwardProxy) observer?.seen({ host, port, bypass: { warning } });
    passUnread(socket, target, hello);
  }

  #terminate(socket: Socket, hello: Buffer): void {
    this.#tls ??= this.#createTlsServer();
    socket.unshift(hello);
    this.#tls.emit('connection', socket);
  }

  #createTlsServer(): TlsServer {
    const { certificates, proxy, requests } = this.#options;
    // HTTP/1.1 is preferred: it costs less, and every WebSocket client speaks it.
    const options = { ...toServerOptions(certificates), ALPNProtocols: ['http/1.1', 'h2'] };
    // Load `node:tls` without `import`, which would read all root certificates into the heap.
    return process
      .getBuiltinModule('node:tls')
      .createServer(options, (secure) =>
        proxy.accept((onBytes) => secure.on('data', onBytes), requests.https),
      )
      .on('tlsClientError', (_, secure) => {
        if (secure.servername) this.#warnOnce(REFUSED, secure.servername);
        secure.destroy();
      });
  }

  #warnOnce(warning: string, address: string): void {
    if (this.#named.has(address) || this.#named.size >= MAX_NAMED_HOSTS) return;
    this.#named.add(address);
    this.#options.log.warn(warning, { address });
  }
}

/**
 * Adds `Connection: close` to a plain HTTP proxy request. A second request on the same connection might be for a
 * captured host.
 */
function withConnectionClose(opening: InitialBytes): InitialBytes {
  const { bytes, request, rest } = opening;
  if (
    request === undefined ||
    request.upgrade !== undefined ||
    parseProxyTarget(request.target) === undefined
  )
    return opening;
  const head = bytes.toString('latin1', 0, bytes.length - rest.length - 2);
  const closing = `${head.replaceAll(/^(?:proxy-)?connection:.*\r\n/gim, '')}connection: close\r\n\r\n`;
  return { ...opening, bytes: Buffer.concat([Buffer.from(closing, 'latin1'), rest]) };
}

/**
 * Parses the first bytes of a connection. Returns undefined until a complete request head or TLS record has arrived.
 */
function toInitialBytes(bytes: Buffer): InitialBytes | undefined {
  if (bytes[0] === TLS_HANDSHAKE) return isHelloComplete(bytes) ? { bytes, rest: bytes } : undefined;
  const end = bytes.indexOf('\r\n\r\n') + 4;
  const mayBeHead = /^[A-Z-]*(?: |$)/.test(bytes.toString('latin1', 0, 20));
  if (!mayBeHead || (end < 4 && bytes.length > MAX_INITIAL_BYTES)) return { bytes, rest: bytes };
  if (end < 4) return undefined;
  return { bytes, request: parseRequestHead(bytes.toString('latin1', 0, end)), rest: bytes.subarray(end) };
}
