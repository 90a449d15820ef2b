// The port to which hooks and proxy variables redirect an agent's connections. Each connection is classified by its
// first bytes:
//
// - TLS: it is terminated, and its requests are captured.
// - CONNECT to a captured host: it is accepted, and the following bytes are classified again.
// - A TLS handshake after a CONNECT, from gRPC or an old Go on macOS: it is tunnelled to its host without inspection.
// - A request for a captured host: it is captured, including in absolute form and over HTTP/2.
// - Anything else was meant for a proxy, and is passed to `OtherHostHandler` without inspection.
//
// A tool server's address may be that of a database. Its connections are therefore screened first, and those in another
// protocol are relayed to it. A redirected connection does not name its destination, so each tool server has a listener
// of its own.

import { createServer, type Server, type Socket } from 'node:net';
import type { TLSSocket, Server as TlsServer } from 'node:tls';
import { DATABASES_PAGE } from '../../../lib/agent-env/databases-page.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { type Accounts, LocalPeer } from '../../../lib/runtime/sockets/local-peer.ts';
import { disown } from '../../observe/bypass/own-connections.ts';
import { fieldValue, NO_FIELDS } from '../../transport/http1/fields.ts';
import { parseRequestHead, type RequestHead } from '../../transport/http1/head.ts';
import { type OpenSocket, takeOverAfter } from '../../transport/http1/socket-reads.ts';
import type { UpstreamOptions } from '../../upstream/upstream.ts';
import { toEstablished } from '../forward-proxy/tunnel-head.ts';
import { isHelloComplete, offersNoHttp, offersOnlyHttp2 } from '../hosts/client-hello.ts';
import { parseTunnelTarget } from '../hosts/destination.ts';
import { INITIAL_BYTES_TIMEOUT_MS, MAX_INITIAL_BYTES } from '../hosts/first-bytes.ts';
import type { HostTable, ToolServer } from '../hosts/host-table.ts';
import { dial } from '../hosts/next-hop.ts';
import type { CaptureCertificates, Captured, CaptureOptions, ToolListener } from './captured.ts';
import { type CapturedRequests, parseProxyTarget } from './captured-requests.ts';
import type { HostObserver } from './host-sighting.ts';
import { type InitialBytes, type OtherHostHandler, passTunnel, startTls } from './other-hosts.ts';
import { toServerOptions } from './server-certificates.ts';
import { screenConnection } from './tool-connection.ts';

export type CapturePortOptions = {
  readonly hosts: HostTable;
  readonly certificates: CaptureCertificates;
  readonly proxy: { accept(open: OpenSocket, requests: CapturedRequests): void };
  readonly requests: Readonly<Record<'http' | 'https', CapturedRequests>>;
  readonly others: OtherHostHandler;
  /** Who may connect, besides the owner. */
  readonly accounts: Accounts;
  readonly isOldGoClient: CaptureOptions['isOldGoClient'];
  /** The options for tunnels that are not inspected. Their proxy is the forward proxy if that is on. */
  readonly tunnelOptions: UpstreamOptions;
  /**
   * Whether this Host header names the sidecar itself. The sidecar's own port is captured too if the agent uses it as a
   * proxy.
   */
  isOwnHost(authority: string): boolean;
  readonly observer: HostObserver | undefined;
  readonly log: Pick<Log, 'warn'>;
};

/** One way in which clients reach a tool server: redirected by a hook, or through a CONNECT. */
type ToolRoute = {
  readonly server: ToolServer;
  /** Connects as the client would have without capture. */
  readonly options: UpstreamOptions;
  readonly silenceMs: number;
};

const TLS_HANDSHAKE = 0x16;
const HTTP2_PREFACE = 'PRI * HTTP/2.0';

/** An HTTP client speaks at once, so its server rarely sees an extra connection. A MySQL client waits this much longer. */
const REDIRECTED_SILENCE_MS = 50;

/** Longer, because the forward proxy counts each tunnel, and few database clients use a proxy. */
const TUNNEL_SILENCE_MS = 1_000;

const MAX_NAMED_HOSTS = 100;

const REFUSED =
  "a call failed because the program does not trust Flyball's certificate for this host: configure the program to use the base URL or, with capture set to all, to trust the CAs in $SSL_CERT_FILE (docs/explanation/capture.md#captured-hosts-and-certificates)";

/** The TLS alerts with which a client rejects a certificate. A handshake also fails if the client exits or cancels. */
const CERTIFICATE_ALERT = /_ALERT_(?:UNKNOWN_CA|\w*CERTIFICATE)/;

const NOT_HTTP = 'a captured connection does not use HTTP, and cannot be forwarded';

const RELAYED = `connections to this upstream are not governed, because they use another protocol than its URL declares: correct the URL or, for a database, limit the tool that sends the queries (${DATABASES_PAGE})`;

const OTHER_ACCOUNT =
  'rejected a captured connection from another account: to run an agent under another account, pass --capture off';

const GRPC = 'gRPC calls to this host are not governed: switch the client to its REST transport';

const OLD_GO =
  "a Go program's calls to this host are not governed, because it trusts only the keychain: build it with Go 1.27 or later, or configure it to use the base URL";

export class CapturePort {
  readonly #options: CapturePortOptions;
  readonly #listeners: Server[] = [];
  readonly #tunnelRoutes: readonly ToolRoute[];
  readonly #sockets = new Set<Socket>();
  readonly #named = new Set<string>();
  /** One for each tool route, and one for all other hosts. They are created lazily, and do not listen on a port. */
  readonly #tlsServers = new Map<ToolRoute | undefined, TlsServer>();

  constructor(options: CapturePortOptions) {
    this.#options = options;
    this.#tunnelRoutes = options.hosts
      .listToolServers()
      .map((server) => ({ server, options: options.tunnelOptions, silenceMs: TUNNEL_SILENCE_MS }));
  }

  /**
   * Listens on free ports of 127.0.0.1. In a pod, agents outlive their sidecar, so the listeners must not move: there,
   * they all use `portInPod`, each at its own loopback address. macOS has no such addresses.
   */
  async listen(portInPod: number | undefined): Promise<Pick<Captured, 'port' | 'tools'>> {
    const port = await this.#listen('127.0.0.1', portInPod ?? 0, (socket) =>
      this.#read(socket, Buffer.alloc(0)),
    );
    const options = { ...this.#options.hosts.sources.options, proxy: undefined };
    const tools: ToolListener[] = [];
    for (const [index, { server }] of this.#tunnelRoutes.entries()) {
      const route = { server, options, silenceMs: REDIRECTED_SILENCE_MS };
      const placeholder = toPlaceholder(index);
      const [host, wanted] = portInPod === undefined ? ['127.0.0.1', 0] : [placeholder, port];
      const bound = await this.#listen(host, wanted, (socket) =>
        this.#screen(socket, Buffer.alloc(0), route),
      );
      tools.push({ addresses: server.addresses, isSecure: server.isSecure, placeholder, host, port: bound });
    }
    return { port, tools };
  }

  /** Closes every connection. Call it after the HTTP port has drained its calls. */
  close(): void {
    for (const listener of this.#listeners) listener.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #listen(host: string, port: number, onConnection: (socket: Socket) => void): Promise<number> {
    const listener = createServer(
      { noDelay: true, allowHalfOpen: true, pauseOnConnect: true },
      async (socket) => {
        this.#sockets.add(socket);
        socket.on('error', () => undefined).once('close', () => this.#sockets.delete(socket));
        const isTrusted = await LocalPeer.of(socket).isTrusted(this.#options.accounts);
        if (socket.destroyed) return;
        if (isTrusted) return onConnection(socket);
        this.#warnOnce(OTHER_ACCOUNT, host);
        socket.destroy();
      },
    );
    this.#listeners.push(listener);
    return listen(listener, host, port);
  }

  #screen(socket: Socket, early: Buffer, route: ToolRoute, tunnel?: RequestHead): void {
    const { server, options, silenceMs } = route;
    screenConnection(socket, early, {
      silenceMs,
      dial: (signal) => dial(server.destination, options, signal),
      governsTls: (hello) => server.isSecure && !offersNoHttp(hello),
      govern: (bytes) => {
        if (bytes[0] === TLS_HANDSHAKE) this.#open(socket, bytes, tunnel, route);
        else this.#read(socket, bytes, tunnel);
      },
      onRelay: (far) => this.#reportRelay(server, far),
    });
  }

  /** Screens the decrypted bytes of a client that has not negotiated a protocol, such as that of Redis. */
  #screenDecrypted(secure: TLSSocket, { server, options, silenceMs }: ToolRoute): void {
    let transport: Socket | undefined;
    screenConnection(
      secure.on('error', () => undefined),
      Buffer.alloc(0),
      {
        silenceMs,
        dial: async (signal) => {
          transport = await dial(server.destination, options, signal);
          return startTls(transport, server.destination, options);
        },
        governsTls: () => true,
        govern: (bytes) => {
          secure.unshift(bytes);
          this.#acceptDecrypted(secure);
        },
        onRelay: (far) => this.#reportRelay(server, transport ?? far),
      },
    );
  }

  #reportRelay({ upstream, destination }: ToolServer, far: Socket): void {
    const { host, port, url } = destination;
    disown(far);
    this.#warnOnce(RELAYED, url.host);
    this.#options.observer?.seen({ host, port, bypass: { upstream, warning: RELAYED } });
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
    )
      this.#acceptTunnel(socket, request, rest);
    else if (this.#isCaptured(opening)) proxy.accept(takeOverAfter(socket, bytes), requests.http);
    else {
      if (request === undefined) this.#warnOnce(NOT_HTTP, tunnel?.target ?? 'unknown');
      others(
        socket,
        hosts.hasPlainRemote || request?.target.startsWith('https:') ? withConnectionClose(opening) : opening,
      );
    }
  }

  #acceptTunnel(socket: Socket, tunnel: RequestHead, early: Buffer): void {
    socket.write(toEstablished(NO_FIELDS), 'latin1');
    const { host, port } = parseTunnelTarget(tunnel.target) ?? {};
    const route = this.#tunnelRoutes.find(({ server }) => server.addresses.includes(`${host}:${port}`));
    if (route === undefined) this.#read(socket, early, tunnel);
    else this.#screen(socket, early, route, tunnel);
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

  #open(socket: Socket, hello: Buffer, tunnel: RequestHead | undefined, route?: ToolRoute): void {
    const { hosts, isOldGoClient } = this.#options;
    const { target = '', fields = NO_FIELDS } = tunnel ?? {};
    if (hosts.findCaptured('https', target)?.hasGrpc && offersOnlyHttp2(hello))
      this.#pass(socket, hello, target, GRPC);
    else if (isOldGoClient && fieldValue(fields, 'user-agent')?.startsWith('Go-http-client/'))
      void isOldGoClient(socket.remotePort ?? 0).then((isOld) => {
        if (socket.destroyed) return;
        if (isOld) this.#pass(socket, hello, target, OLD_GO);
        else this.#terminate(socket, hello, route);
      });
    else this.#terminate(socket, hello, route);
  }

  #pass(socket: Socket, hello: Buffer, target: string, warning: string): void {
    const { hosts, tunnelOptions, observer } = this.#options;
    this.#warnOnce(warning, target);
    const { host = '', port = 0 } = parseTunnelTarget(target) ?? {};
    if (!hosts.sources.isForwardProxy) observer?.seen({ host, port, bypass: { warning } });
    passTunnel(socket, target, hello, tunnelOptions);
  }

  #terminate(socket: Socket, hello: Buffer, route: ToolRoute | undefined): void {
    const server = this.#tlsServers.get(route) ?? this.#createTlsServer(route);
    this.#tlsServers.set(route, server);
    socket.unshift(hello);
    server.emit('connection', socket);
  }

  #acceptDecrypted(secure: TLSSocket): void {
    const { proxy, requests } = this.#options;
    proxy.accept((onBytes) => secure.on('data', onBytes).resume(), requests.https);
  }

  #createTlsServer(route: ToolRoute | undefined): TlsServer {
    const { certificates } = this.#options;
    // HTTP/1.1 is preferred: it costs less, and every WebSocket client speaks it.
    const options = { ...toServerOptions(certificates), ALPNProtocols: ['http/1.1', 'h2'] };
    // Load `node:tls` without `import`, which would read all root certificates into the heap.
    return process
      .getBuiltinModule('node:tls')
      .createServer(options, (secure) => {
        if (route === undefined || secure.alpnProtocol) this.#acceptDecrypted(secure);
        else this.#screenDecrypted(secure, route);
      })
      .on('tlsClientError', ({ code = '' }: NodeJS.ErrnoException, secure) => {
        if (secure.servername && CERTIFICATE_ALERT.test(code)) this.#warnOnce(REFUSED, secure.servername);
        secure.destroy();
      });
  }

  #warnOnce(warning: string, address: string): void {
    if (this.#named.has(address) || this.#named.size >= MAX_NAMED_HOSTS) return;
    this.#named.add(address);
    this.#options.log.warn(warning, { address });
  }
}

/** Returns a distinct loopback address for each tool server. All other captured hosts share 127.70.66.1. */
function toPlaceholder(index: number): string {
  return `127.70.${67 + Math.floor(index / 250)}.${1 + (index % 250)}`;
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
