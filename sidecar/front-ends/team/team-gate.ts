// The team server's listener for remote machines. It terminates TLS, authenticates the member, and forwards the request
// to the sidecar's loopback port.

import { once } from 'node:events';
import { Agent, request as send } from 'node:http';
import { createServer, type Server } from 'node:https';
import { Server as NetServer, type Socket } from 'node:net';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import type { HostPort } from '../../../lib/runtime/setting-parsers.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import { identityInvalid, malformed, stopping } from '../../call/denials.ts';
import type { AgentRoster } from '../../identity/agent-roster.ts';
import { PROVIDERS } from '../../protocol/providers.ts';
import { parseTarget } from '../../upstream/target.ts';
import { unknownRoute } from '../http/http-denials.ts';
import {
  bindToHop,
  denyHop,
  type Hop,
  NO_BODY_HEADER,
  nextFields,
  passResponse,
  passSocket,
  RESEND_HEADER,
  respond,
  SERVER_OPTIONS,
  serveHops,
  TOKEN_HEADER,
} from './hop.ts';
import type { Member, MemberAccess } from './member-access.ts';
import type { MemberViews } from './member-views.ts';
import type { Pems } from './pem-files.ts';
import type { UserPasses } from './user-passes.ts';

const MAX_CONNECTIONS = 4_096;
const HANDSHAKE_MS = 10_000;
/** The idle time before keep-alive probes start, so that a sleeping laptop does not keep its calls open. */
const PROBE_AFTER_MS = 30_000;
/** How long slow clients have to finish reading their responses after the sidecar has stopped. */
const LAST_BYTES_MS = 5_000;
const POLL_MS = 20;

const RESEND = [RESEND_HEADER, 'true'];

export type TeamGateParts = {
  readonly clock: Clock;
  readonly sidecarPort: number;
  readonly roster: AgentRoster;
  readonly access: MemberAccess;
  readonly passes: UserPasses;
  readonly views: MemberViews;
};

type OpenRequest = { readonly member: Member; readonly agent: string | undefined; readonly socket: Socket };

type MemberRoute =
  /** Forwarded to the sidecar, which isolates users from each other. */
  | { readonly kind: 'passed'; readonly agent: string | undefined }
  /** The gate serves these routes itself, because the sidecar would show the data of other users. */
  | { readonly kind: 'usage'; readonly agent: string | undefined; readonly run: string | undefined }
  | { readonly kind: 'decision'; readonly id: string }
  | { readonly kind: 'denied'; readonly denial: Denial };

const PASSED = /^\/v1\/(?:about$|captured$|limits$|(?:tasks|reservations)(?:\/|$)|mcp\/|redirects\/)/;
const DECISION = /^\/v1\/decisions\/(.*)/;

const LOCAL = unknownRoute(
  'From other machines, a team server accepts only calls and requests for their own /v1/limits, /v1/usage, /v1/tasks and /v1/decisions/ID.',
);

export class TeamGate {
  readonly #parts: TeamGateParts;
  readonly #server: Server;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #sockets = new Set<Socket>();
  readonly #open = new Set<OpenRequest>();
  /** For each connection, the client CAs that were used to verify it. */
  readonly #caOf = new WeakMap<Socket, string | undefined>();
  #ca: string | undefined;
  #isStopping = false;

  constructor(parts: TeamGateParts, pems: Pems) {
    this.#parts = parts;
    this.#ca = pems.ca;
    this.#server = createServer({
      ...SERVER_OPTIONS,
      ...pems,
      handshakeTimeout: HANDSHAKE_MS,
      keepAlive: true,
      keepAliveInitialDelay: PROBE_AFTER_MS,
      // The certificate is checked per request instead of in the handshake, so that a rejection can state its reason.
      requestCert: pems.ca !== undefined,
      rejectUnauthorized: false,
    });
    this.#server.maxConnections = MAX_CONNECTIONS;
    this.#server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)));
    });
    this.#server.prependListener('secureConnection', (socket) => this.#caOf.set(socket, this.#ca));
    // By default, Node would send 100 Continue before the member is authenticated.
    this.#server.on('checkContinue', (request, response) => this.#server.emit('request', request, response));
    serveHops(this.#server, (hop) => void this.#serve(hop).catch(() => hop.response.destroy()));
  }

  /**
   * Starts listening and resolves to the bound port.
   * @throws Error (as a rejection) if listening fails.
   */
  listen({ host, port }: HostPort): Promise<number> {
    return listen(this.#server, host, port);
  }

  /** Uses these certificates for new connections. Open calls continue. */
  renew(pems: Pems): void {
    this.#server.setSecureContext(pems);
    this.#ca = pems.ca;
  }

  /** Aborts the open calls and WebSockets of revoked members. */
  endRevoked(): void {
    for (const { member, socket } of this.#open) if (this.#parts.access.isRevoked(member)) socket.destroy();
  }

  /** Stops accepting calls, lets `closeSidecar` drain the open ones, and closes all connections. */
  async close(closeSidecar: () => Promise<void>): Promise<void> {
    this.#isStopping = true;
    // Use the `close` of node:net, because the one of node:http also destroys connections that still have bytes to
    // write.
    NetServer.prototype.close.call(this.#server);
    await closeSidecar();
    for (let ms = 0; this.#open.size > 0 && ms < LAST_BYTES_MS; ms += POLL_MS)
      await sleep(this.#parts.clock, POLL_MS);
    for (const socket of this.#sockets) socket.destroy();
    this.#agent.destroy();
  }

  async #serve(hop: Hop): Promise<void> {
    const { request, response } = hop;
    const member = await this.#parts.access.memberOf(request);
    if (request.socket.destroyed) return;
    if (this.#isStopping || this.#caOf.get(request.socket) !== this.#ca) {
      response.shouldKeepAlive = false;
      return this.#requestResend(hop);
    }
    if (typeof member === 'string') {
      response.shouldKeepAlive = false;
      return denyHop(hop, identityInvalid(member));
    }
    const route = memberRouteOf(request.method ?? '', request.url ?? '');
    if (route.kind === 'denied') return denyHop(hop, route.denial);
    return route.kind === 'passed' ? this.#admit(hop, member, route.agent) : this.#show(hop, member, route);
  }

  async #admit(hop: Hop, member: Member, agent: string | undefined): Promise<void> {
    const { request, response } = hop;
    const nameProblem = agent && this.#parts.roster.registerFor(member.user, agent);
    if (nameProblem) return denyHop(hop, identityInvalid(nameProblem));
    this.#track(hop, { member, agent, socket: request.socket });
    if (request.headers.expect !== undefined && !hop.isSocket) {
      response.writeContinue();
      await once(request, 'readable');
    }
    if (this.#isStopping) this.#requestResend(hop);
    else if (!request.socket.destroyed) this.#pass(hop, member);
  }

  /**
   * Tracks a request until its response has ended and its body has been read. Closing the connection earlier may cause
   * a TCP reset that discards the response.
   */
  #track({ request, response }: Hop, open: OpenRequest): void {
    const end = (): void => {
      open.socket.off('close', end);
      this.#open.delete(open);
    };
    this.#open.add(open);
    open.socket.once('close', end);
    response.once('finish', () => (request.complete ? end() : request.once('end', end)));
  }

  #show(hop: Hop, { user }: Member, route: Extract<MemberRoute, { kind: 'usage' | 'decision' }>): void {
    const { views } = this.#parts;
    if (route.kind === 'decision') {
      respond(hop, views.decision(user, route.id));
      return;
    }
    const own = [...this.#open].filter(({ member, agent }) => member.user === user && agent === route.agent);
    respond(hop, views.usage(user, route.agent, own.length, route.run));
  }

  #pass(hop: Hop, { user, claims }: Member): void {
    const { request, response } = hop;
    const pass = this.#parts.passes.issue(user, claims);
    response.once('close', pass.forget);
    const headers = [...toSidecarFields(hop, pass.field[0]), ...pass.field];
    const { method, url: path } = request;
    const sent = send({
      host: '127.0.0.1',
      port: this.#parts.sidecarPort,
      agent: this.#agent,
      method,
      path,
      headers,
    });
    bindToHop(hop, sent);
    sent.once('upgrade', (upstreamResponse, socket, early) =>
      passSocket(hop, upstreamResponse, socket, early),
    );
    sent.once('response', (upstreamResponse) => {
      // Trust this header only during a shutdown. An upstream cannot send it, but outside a shutdown it may come from a
      // task's stored result.
      const isUnsent = this.#isStopping && upstreamResponse.headers['flyball-reason'] === 'SHUTTING_DOWN';
      passResponse(hop, upstreamResponse, isUnsent ? RESEND : []);
    });
    sent.on('error', () => {
      if (response.headersSent) return;
      if (pass.wasRead()) response.destroy();
      else this.#requestResend(hop);
    });
    // Send no body in these cases, because it would have no framing and the sidecar would read it as a separate
    // request.
    if (hop.isSocket || request.headers[NO_BODY_HEADER] !== undefined) sent.end();
    else request.pipe(sent);
  }

  #requestResend(hop: Hop): void {
    denyHop(hop, stopping(hop.request.socket.remotePort ?? 0), RESEND);
  }
}

/** The request's headers as the agent sent them, without any token. */
function toSidecarFields(hop: Hop, passHeader: string): string[] {
  const { headers, method } = hop.request;
  const own = [TOKEN_HEADER, passHeader, NO_BODY_HEADER];
  if (headers[NO_BODY_HEADER] === undefined) return nextFields(hop, own);
  const fields = nextFields(hop, [...own, 'transfer-encoding', 'content-length']);
  return method === 'GET' || method === 'HEAD' ? fields : [...fields, 'content-length', '0'];
}

/** The allowlist of routes for team members. A new sidecar route stays local-only until it is added here. */
function memberRouteOf(method: string, url: string): MemberRoute {
  const target = parseTarget(PROVIDERS, method, url);
  if (target.kind === 'invalid') return { kind: 'denied', denial: malformed(target.problem) };
  const { agent, path } = target;
  if (target.kind === 'upstream' || PASSED.test(path)) return { kind: 'passed', agent };
  const [, id] = DECISION.exec(path) ?? [];
  if (method === 'GET' && id !== undefined) return { kind: 'decision', id };
  return method === 'GET' && path === '/v1/usage'
    ? { kind: 'usage', agent, run: target.run }
    : { kind: 'denied', denial: LOCAL };
}
