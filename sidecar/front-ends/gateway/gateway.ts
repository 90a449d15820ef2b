// The gateway's front end. It authenticates each request from another machine, and hands it to the replica that serves
// its caller. There, it enters the sidecar's request path.

import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { HostPort } from '../../../lib/runtime/setting-parsers.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import { identityInvalid, stopping } from '../../call/denials.ts';
import type { AgentRoster } from '../../identity/agent-roster.ts';
import { sendResponse } from '../../protocol/response/send-response.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { Boundary } from '../http/boundary.ts';
import type { RequestPath } from '../http/request-router.ts';
import type { UploadSessions } from './boundary/upload-sessions.ts';
import { type CallerRoute, callerRouteOf, type PassedRoute } from './caller-request.ts';
import { CallerResponse } from './caller-response.ts';
import {
  type Caller,
  type CallerAccess,
  type Rejection,
  toRejectionDenial,
} from './callers/caller-access.ts';
import type { CallerViews } from './callers/caller-views.ts';
import { readCertificate, toCaDigest } from './callers/client-certificate.ts';
import type { GatewayBounds } from './gateway-bounds.ts';
import { isHealthCheck, toHealthResponse } from './health.ts';
import { denyHop, opensSocket, RESEND_HEADER } from './hop.ts';
import { Listener } from './listener.ts';
import { acceptOffer } from './offer.ts';
import type { Load } from './peers/drain.ts';
import type { PeerCall } from './peers/peer-message.ts';
import type { Peers } from './peers/peers.ts';
import type { Router } from './peers/router.ts';
import type { Pems } from './pem-files.ts';
import { isFromOldRelay, OLD_RELAY, withoutBuffering } from './proxy-headers.ts';
import { SignIns } from './sign-ins.ts';

/** How long slow clients have to finish reading their responses after the sidecar has stopped. */
const LAST_BYTES_MS = 5_000;
/** How long a connection may be idle once the port is closed. It lets a request that is already on its way arrive. */
const LAST_IDLE_MS = 2_000;
const POLL_MS = 20;

export type GatewayParts = {
  readonly clock: Clock;
  readonly requestPath: RequestPath;
  readonly boundary: Boundary;
  readonly uploads: Pick<UploadSessions, 'serve'>;
  readonly requestTimeoutMs: number;
  readonly idleTimeoutMs: number;
  readonly bounds: GatewayBounds;
  readonly roster: AgentRoster;
  readonly access: CallerAccess;
  readonly views: CallerViews;
  readonly router: Router;
  readonly peers: Pick<Peers, 'readiness' | 'isClosing'>;
  countRejection(reason: Rejection['reason']): void;
  /** Receives a line for the operator. */
  say(sentence: string): void;
};

type OpenRequest = {
  readonly caller: Caller;
  readonly response: CallerResponse;
  /** Set once the request goes to this replica's sidecar. */
  passed?: PassedRoute;
  /** Whether the upload URLs in the response get tickets. */
  hasTickets?: boolean;
  /** Where the request is, once it has been offered to a peer. A peer that declines leaves it to this replica. */
  servedBy?: 'offered' | 'peer' | 'self';
  /** The id of the peer that has forwarded the request to this replica, if any. */
  senderId?: string | undefined;
};

const OTHER_KEYS =
  'warning: a replica in this peer group has forwarded a call whose credential this replica does not accept; give the replicas of one gateway the same keys, and other gateways another --peer-group';

export class Gateway {
  readonly #parts: GatewayParts;
  readonly #listener: Listener;
  readonly #signIns: SignIns;
  readonly #isTls: boolean;
  readonly #open = new Set<OpenRequest>();
  /** For each TLS connection, the digest of the client CAs that were used to verify it. */
  readonly #caDigestOf = new WeakMap<Socket, string>();
  #caDigest: string;
  #isDraining = false;
  #isStopping = false;
  #hasWarnedOfKeys = false;

  /** Serves plain HTTP if `pems` has no certificate. */
  constructor(parts: GatewayParts, pems: Pems) {
    this.#parts = parts;
    this.#signIns = new SignIns(parts);
    this.#caDigest = toCaDigest(pems.ca);
    this.#isTls = pems.cert !== undefined;
    this.#listener = new Listener({
      // The certificate is checked per request instead of in the handshake, so that a rejection can state its reason.
      tls: this.#isTls
        ? { ...pems, requestCert: pems.ca !== undefined, rejectUnauthorized: false }
        : undefined,
      requestMs: parts.requestTimeoutMs,
      idleMs: parts.idleTimeoutMs,
      onAccepted: (socket) => parts.bounds.accept(socket),
      onSecure: (socket) => this.#caDigestOf.set(socket, this.#caDigest),
      serve: (messages, socket) =>
        isHealthCheck(messages.request)
          ? this.#reportHealth(messages)
          : void this.#serve(messages, socket).catch(() => messages.response.destroy()),
    });
  }

  /**
   * Starts listening and resolves to the bound port.
   * @throws Error (as a rejection) if listening fails.
   */
  listen(address: HostPort): Promise<number> {
    return this.#listener.listen(address);
  }

  /** Uses these certificates for new connections. Open calls continue. */
  renew(pems: Pems): void {
    this.#listener.renew(pems);
    this.#caDigest = toCaDigest(pems.ca);
  }

  /** Aborts the open calls, WebSockets and tasks of revoked callers. */
  endRevoked(): void {
    for (const { caller, response } of this.#open)
      if (this.#parts.access.isRevoked(caller)) response.destroy();
    this.#parts.requestPath.endRevokedTasks();
  }

  /** What a drain waits for. */
  get load(): Load {
    const hasForwards = [...this.#open].some(({ servedBy }) => servedBy === 'offered' || servedBy === 'peer');
    return { calls: this.#open.size, hasForwards, connections: this.#listener.connections };
  }

  /**
   * Serves a request that a peer has forwarded. If this replica does not accept its credential, the peer serves it. Only
   * this replica may know of a revocation yet, or the peer may have other keys.
   */
  async serveForwarded(
    messages: Messages,
    socket: Socket,
    { certificate, senderId }: PeerCall,
  ): Promise<void> {
    const isTrusted = certificate === undefined || certificate.caDigest === this.#caDigest;
    const caller = isTrusted
      ? await this.#parts.access.authenticate(messages.request, () => certificate)
      : undefined;
    if (!messages.connection.isOpen) return;
    if (caller?.kind === 'caller' && !this.#isStopping) {
      this.#accept(messages, socket, caller, (accepted, open) => {
        open.senderId = senderId;
        this.#serveHere(accepted, open);
      });
      return;
    }
    const hasOtherKeys =
      caller === undefined || (caller.kind === 'rejected' && caller.reason === 'unknown_key');
    if (hasOtherKeys && !this.#hasWarnedOfKeys) this.#parts.say(OTHER_KEYS);
    this.#hasWarnedOfKeys ||= hasOtherKeys;
    requestResend(messages);
  }

  /** Ends each client connection after its next response. When `drained` resolves, stops accepting calls. */
  async drain(drained: Promise<void>): Promise<void> {
    this.#isDraining = true;
    // A response that has begun has already promised to keep its connection.
    for (const { response } of this.#open) response.keepsAlive &&= response.hasBegun;
    await drained;
    this.#isStopping = true;
  }

  /** Refuses new connections, and closes the others once they are idle. Requests on them are still served. */
  async stopListening(): Promise<void> {
    await this.#listener.stopListening();
    this.#listener.limitIdleTime(LAST_IDLE_MS);
  }

  /** Closes all connections. Call it after `drain`, once the sidecar has stopped. */
  async close(): Promise<void> {
    for (let ms = 0; this.#open.size > 0 && ms < LAST_BYTES_MS; ms += POLL_MS)
      await sleep(this.#parts.clock, POLL_MS);
    this.#listener.close();
  }

  #reportHealth({ response }: Messages): void {
    // Only an authenticated caller may keep a connection.
    response.keepsAlive = false;
    sendResponse(response, toHealthResponse(this.#parts.peers.readiness.ok));
  }

  async #serve(messages: Messages, socket: Socket): Promise<void> {
    const { request, response, connection } = messages;
    const { clock, router } = this.#parts;
    const caDigest = this.#caDigestOf.get(socket) ?? this.#caDigest;
    const caller = await this.#signIns.authenticate(messages, socket, () =>
      socket instanceof TLSSocket ? readCertificate(socket, caDigest, clock.wallMs()) : undefined,
    );
    if (caller === undefined || !connection.isOpen) return;
    const isOutdated = this.#isStopping || caDigest !== this.#caDigest;
    // A request that fails to authenticate gets its denial, and then its connection is closed.
    if (this.#isDraining || isOutdated || caller.kind === 'rejected') response.keepsAlive = false;
    if (isOutdated) requestResend(messages);
    else if (caller.kind === 'rejected') denyHop(messages, toRejectionDenial(this.#counted(caller)));
    else if (isFromOldRelay(request)) denyHop(messages, OLD_RELAY);
    else
      this.#accept(messages, socket, caller, (accepted, open) => {
        const forwarding = router.forward(accepted, caller);
        if (forwarding === undefined) this.#serveHere(accepted, open);
        else void this.#awaitForward(forwarding, accepted, open).catch(() => response.destroy());
      });
  }

  async #awaitForward(forwarding: Promise<boolean>, messages: Messages, open: OpenRequest): Promise<void> {
    open.servedBy = 'offered';
    open.servedBy = (await forwarding) ? 'peer' : 'self';
    if (open.servedBy === 'self' && messages.connection.isOpen) this.#serveHere(messages, open);
  }

  /** Tracks a request until its response has ended. Calls `proceed` once it may be executed. */
  #accept(
    messages: Messages,
    socket: Socket,
    caller: Caller,
    proceed: (accepted: Messages, open: OpenRequest) => void,
  ): void {
    const release = this.#parts.bounds.admit(socket, caller, opensSocket(messages.request));
    if (typeof release !== 'function') {
      messages.response.keepsAlive = false;
      denyHop(messages, release);
      return;
    }
    const response = new CallerResponse(messages.response, () => {
      this.#open.delete(open);
      this.#parts.router.forgetIdsOf(response);
      release();
    });
    const open: OpenRequest = { caller, response };
    this.#open.add(open);
    acceptOffer({ ...messages, response }, (accepted) => proceed(accepted, open));
  }

  #serveHere(messages: Messages, open: OpenRequest): void {
    this.#parts.uploads.serve(messages, open.caller, (opened, hasTickets) => {
      open.hasTickets = hasTickets;
      this.#route(opened, open);
    });
  }

  #route(messages: Messages, open: OpenRequest): void {
    const route = callerRouteOf(messages.request, open.caller, this.#parts.requestPath.resolve, this.#isTls);
    if (route.kind === 'denied') denyHop(messages, route.denial);
    else if (route.kind === 'passed') this.#pass(messages, open, route);
    else this.#show(messages, open.caller, route);
  }

  #pass(messages: Messages, open: OpenRequest, route: PassedRoute): void {
    const { access, roster, requestPath, boundary, router } = this.#parts;
    const { caller, response } = open;
    open.passed = route;
    if (caller.agent !== undefined) roster.registerVerified(caller.agent);
    const nameProblem =
      route.agent &&
      (access.agentProblem(caller, route.agent) ?? roster.registerFor(caller.user, route.agent));
    if (nameProblem) denyHop(messages, identityInvalid(nameProblem));
    else if (this.#isStopping) requestResend(messages);
    else {
      response.editFields((fields) => {
        router.recordIds(response, fields);
        return this.#wasDeniedByShutdown(fields)
          ? [...fields, RESEND_HEADER, 'true']
          : withoutBuffering(fields);
      });
      requestPath.serveAuthenticated(
        { ...messages, request: this.#withGatewayParts(route.request, open) },
        boundary,
      );
    }
  }

  /** Adds what a task, an upload or a WebSocket needs. Each call on a socket checks the caller's credential again. */
  #withGatewayParts(request: RequestHead, { caller, senderId, hasTickets }: OpenRequest): RequestHead {
    if (request.authenticated === undefined) return request;
    const authenticated = { ...request.authenticated, isRevoked: () => this.#parts.access.isRevoked(caller) };
    if (request.upgrade === undefined)
      return { ...request, authenticated: hasTickets ? { ...authenticated, hasTickets } : authenticated };
    const toDetail = (rejection: Rejection | undefined) => rejection && this.#counted(rejection).detail;
    const recheck = () => {
      const rejection = this.#parts.access.recheck(caller);
      return rejection instanceof Promise ? rejection.then(toDetail) : toDetail(rejection);
    };
    const mustClose = () =>
      this.#parts.peers.isClosing(senderId) || this.#parts.bounds.mustYieldSockets(caller);
    return { ...request, authenticated: { ...authenticated, recheck, mustClose } };
  }

  #counted(rejection: Rejection): Rejection {
    this.#parts.countRejection(rejection.reason);
    return rejection;
  }

  /** An upstream cannot send this reason, but outside a shutdown it may come from a task's stored result. */
  #wasDeniedByShutdown(fields: Fields): boolean {
    return this.#isStopping && fieldValue(fields, 'flyball-reason') === 'SHUTTING_DOWN';
  }

  #show(
    { response }: Messages,
    { user, agent: bound }: Caller,
    route: Extract<CallerRoute, { kind: 'usage' | 'decision' }>,
  ): void {
    const { views } = this.#parts;
    if (route.kind === 'decision') {
      sendResponse(response, views.decision(user, route.id, bound));
      return;
    }
    const own = [...this.#open].filter(
      ({ caller, passed }) => caller.user === user && passed !== undefined && passed.agent === route.agent,
    );
    sendResponse(response, views.usage(user, route.agent, own.length, route.run));
  }
}

function requestResend(messages: Messages): void {
  denyHop(messages, stopping(messages.connection.id), [[RESEND_HEADER, 'true']]);
}
