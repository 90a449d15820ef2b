// Routes each request on the HTTP port to an upstream, a WebSocket, another host, or one of the sidecar's own
// endpoints. Each request to an upstream becomes an `Exchange` (exchange.ts).

import type { Socket } from 'node:net';
import { type Call, MAX_PATH_LENGTH, UNKNOWN } from '../../../core/call/call.ts';
import { rememberLast } from '../../../core/common/remember-last.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { clientOfCall, denialFormOf } from '../../../lib/agent-env/clients.ts';
import { requestProblem } from '../../../lib/runtime/request-problem.ts';
import { ASSUMED_TIMEOUT_MS, holdBoundMs } from '../../call/deadline.ts';
import { identityInvalid, malformed, stopping } from '../../call/denials.ts';
import { deny } from '../../call/deny.ts';
import type { AgentRoster } from '../../identity/agent-roster.ts';
import type { OwnRoutes } from '../../observe/views/own-views.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';
import { OTHER_SERVICE, PROVIDERS, type Provider } from '../../protocol/providers.ts';
import { sendResponse, toWholeResponse } from '../../protocol/response/send-response.ts';
import { type SocketKind, socketKindOf } from '../../protocol/socket-kind.ts';
import { TASKS_PATH } from '../../tasks/http/task-responses.ts';
import { TaskRouter, type TaskRouterOptions } from '../../tasks/task-router.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import {
  FAULTS,
  type HandedOverConnection,
  type Handover,
  type Messages,
  type RequestFault,
  type RequestHandler,
  type WholeResponse,
} from '../../transport/http1/request-handler.ts';
import type { SigningSettings } from '../../upstream/aws/aws-signer.ts';
import { withDetour } from '../../upstream/detour.ts';
import {
  type OwnTarget,
  parseTarget,
  type RequestTarget,
  type UpstreamTarget,
} from '../../upstream/target.ts';
import { type Upstream, withDispatchHook } from '../../upstream/upstream.ts';
import type { UpstreamTable } from '../../upstream/upstream-table.ts';
import { findAdminRoute, type SidecarAdminRoutes } from './admin-routes.ts';
import { BodyClaim } from './body-claim.ts';
import type { Boundary } from './boundary.ts';
import { NO_FACTS, RequestCaller } from './caller.ts';
import { denialFormatOf } from './denial-format.ts';
import { Exchange } from './exchange.ts';
import {
  CAPTURED_PATH,
  type ForwardFrontEnd,
  type ForwardPort,
  type ProxiedModelCall,
  type ProxyFrontEnd,
  type RelayFrontEnd,
  type TrackedRequest,
} from './forward-front-end.ts';
import { SOCKETS_NOT_LOADED, unknownRoute, upgradeNotForwarded } from './http-denials.ts';
import { denyBorrowing } from './key-lending.ts';
import type { NextSidecar } from './next-sidecar.ts';
import { DECISIONS_PATH, serveOwnRoute } from './own-routes.ts';
import {
  accountNotAllowed,
  accountsFor,
  checkAccount,
  denyView,
  isPartOfCall,
  NOT_THE_GATEWAY_PORT,
  type PortAccess,
} from './port-access.ts';
import { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import { RESERVATIONS_PATH, type ReservationActions, ReservationRoutes } from './reservation-routes.ts';
import { isSigned, SignedRequests } from './signed-requests.ts';
import type { OpenSockets, SocketEventFilter, SocketFrontEnd, SocketRequest } from './socket-front-end.ts';

export type RouterOptions = TaskRouterOptions & {
  readonly own: OwnRoutes;
  readonly admin?: SidecarAdminRoutes | undefined;
  readonly access: PortAccess;
  readonly providers: readonly Provider[];
  readonly upstreams: ReadonlyMap<string, Upstream>;
  /** Fallback for names that are not in `upstreams`. */
  readonly catalog?: UpstreamTable['catalog'];
  readonly signing: SigningSettings;
  /** The agent names that are accepted in a path. */
  readonly roster: AgentRoster;
  /** Called for the first WebSocket. Undefined if WebSockets are turned off. */
  readonly openSockets?: OpenSockets | undefined;
  /** The forward proxy, if enabled. */
  readonly forward?: ProxyFrontEnd | undefined;
  /** Set if the calls that this sidecar allows go to a joined sidecar. */
  readonly next?: NextSidecar | undefined;
  /** Loads the front end for joined runs. Undefined in a pod. */
  readonly relay?: (() => Promise<RelayFrontEnd>) | undefined;
};

/** Returns where a request would go. */
export type ResolveTarget = (method: string, url: string) => RequestTarget;

/** The entry to the request path for a gateway in the same process. */
export type RequestPath = Pick<RequestRouter, 'resolve' | 'serveAuthenticated' | 'endRevokedTasks'>;

/** The operations that the HTTP port provides to the router. */
type RoutedPort = {
  isTakingCalls(): boolean;
  /** Starts the request, and tracks it until it ends. */
  track(request: TrackedRequest): void;
};

export class RequestRouter implements RequestHandler {
  readonly #options: RouterOptions;
  readonly #context: ProxyContext;
  readonly #port: RoutedPort;
  readonly #taskRouter: TaskRouter;
  readonly #reservations = new ReservationRoutes();
  readonly #signed: SignedRequests;
  readonly #forwardPort: ForwardPort;
  readonly #parseTarget = rememberLast((method: string, url: string) =>
    withDetour(parseTarget(this.#options.providers, method, url), this.#options),
  );
  /** Set by the first WebSocket. Resolves to undefined if the code cannot be loaded. */
  #sockets: Promise<SocketFrontEnd | undefined> | undefined;
  #boundary: Boundary | undefined;

  constructor(options: RouterOptions, context: ProxyContext, port: RoutedPort) {
    this.#options = options;
    this.#context = context;
    this.#port = port;
    this.#taskRouter = new TaskRouter(options, context.toolServers.protocols);
    this.#signed = new SignedRequests(options.signing, context.maxBodyBytes);
    this.#forwardPort = {
      context,
      roster: options.roster,
      serve: (messages, target, upstream) => this.#serveUpstream(messages, target, upstream),
      relay:
        options.next && ((messages, upstream) => options.next?.relay(messages, upstream, this.#forwardPort)),
      start: (request) => port.track(request),
      deny: (messages, reason, agent) => this.#deny(messages, reason, agent),
    };
  }

  onRequest(messages: Messages): void {
    const { access, forward } = this.#options;
    checkAccount(
      messages,
      access.callers,
      () => this.#receive(access.servesCalls ? forward : undefined, messages),
      () => this.#denyAccount(messages),
    );
  }

  #denyAccount(messages: Messages): void {
    if (this.#readsOwnRoute(messages.request)) denyView(messages);
    else this.#deny(messages, this.#options.access.servesCalls ? accountNotAllowed() : NOT_THE_GATEWAY_PORT);
  }

  /**
   * Serves a request that a gateway has authenticated. It never reaches the forward proxy, and reaches an upstream only
   * through `boundary`, which must be the same for every request.
   */
  serveAuthenticated(messages: Messages, boundary: Boundary): void {
    this.#boundary = boundary;
    this.#receive(undefined, messages);
  }

  /** Serves a request of this process, which runs under the owner's account. */
  serveLocal(messages: Messages): void {
    this.#receive(undefined, messages);
  }

  /** Ends the tasks that were started with a credential that is now revoked. */
  endRevokedTasks(): void {
    this.#options.tasks.interrupt(() => undefined);
  }

  readonly resolve: ResolveTarget = (method, url) => this.#targetOf(method, url);

  /** Returns a handler that offers each request to `frontEnd` first. */
  through(frontEnd: ForwardFrontEnd): RequestHandler {
    return {
      onRequest: (messages) => this.#receive(frontEnd, messages),
      onFault: (fault, request) => this.onFault(fault, request),
      onHttp2: (socket, handover) => this.onHttp2(socket, handover),
    };
  }

  onFault(fault: RequestFault, request: RequestHead | undefined): WholeResponse {
    return toWholeResponse(this.#toDenialResponse(malformed(FAULTS[fault]), request));
  }

  async onHttp2(socket: Socket, handover: Handover): Promise<HandedOverConnection> {
    return new (await import('../../transport/http2/http2-connection.ts')).Http2Connection(socket, handover);
  }

  /** Called at shutdown. Closes each WebSocket as soon as it has no open call. */
  drain(): void {
    void this.#sockets?.then((sockets) => sockets?.drain());
  }

  /** Serves a request, after the gate has let it pass. Reading the sidecar's own routes never waits. */
  #receive(frontEnd: ForwardFrontEnd | undefined, messages: Messages): void {
    const { gate } = this.#context;
    if (gate?.isClosed !== true || this.#readsOwnRoute(messages.request)) {
      this.#serveThrough(frontEnd, messages);
      return;
    }
    let isClosed = false;
    messages.response.on('close', () => {
      isClosed = true;
    });
    gate.hold(() => isClosed || this.#serveThrough(frontEnd, messages));
  }

  #readsOwnRoute({ method, target }: RequestHead): boolean {
    return method === 'GET' && target.startsWith('/') && this.#parseTarget(method, target).kind === 'own';
  }

  #serveThrough(frontEnd: ForwardFrontEnd | undefined, messages: Messages): void {
    if (frontEnd === undefined) this.#serveRequest(messages);
    else if (!this.#port.isTakingCalls()) this.#denyAndClose(messages, stopping(messages.connection.id));
    else if (!frontEnd.serve(messages, this.#forwardPort)) this.#serveRequest(messages);
  }

  #serveRequest(messages: Messages): void {
    const { request, connection } = messages;
    const isDenied = isSwitch(request) && !this.#opensSocket(messages);
    if (isDenied || !this.#port.isTakingCalls()) {
      this.#denyAndClose(messages, isDenied ? upgradeNotForwarded(request.upgrade) : stopping(connection.id));
      return;
    }
    const isMet = request.expectation === undefined || request.expectation === '100-continue';
    const senderProblem = request.authenticated ? undefined : requestProblem(request.fields);
    const problem = isMet ? senderProblem : 'The Expect header must be 100-continue.';
    if (problem === undefined) this.#route(messages);
    else this.#deny(messages, malformed(problem));
  }

  #route(messages: Messages): void {
    const { method, target: url } = messages.request;
    const parsed = this.#targetOf(method, url);
    const standIn = parsed.kind === 'own' ? this.#standInFor(method, parsed) : undefined;
    const target = standIn?.target ?? parsed;
    if (target.kind === 'invalid') {
      this.#deny(messages, malformed(target.problem));
      return;
    }
    const { agent } = target;
    const isCall = target.kind !== 'own' || isPartOfCall(target.path);
    if (isCall && !this.#options.access.servesCalls && messages.request.authenticated === undefined) {
      this.#deny(messages, NOT_THE_GATEWAY_PORT);
      return;
    }
    const rosterProblem = agent && this.#options.roster.problemOf(agent);
    if (rosterProblem !== undefined) {
      this.#deny(messages, identityInvalid(rosterProblem));
      return;
    }
    if (target.kind === 'own') {
      this.#serveOwnIfAllowed(messages, target);
      return;
    }
    const upstream = standIn?.upstream ?? this.#upstreamAt(target);
    if (upstream === undefined) {
      this.#deny(messages, unknownRoute(describeMissing(target.address)), agent);
      return;
    }
    if (agent !== undefined) this.#options.roster.register(agent);
    this.#serveUpstream(messages, target, upstream);
  }

  #targetOf(method: string, url: string): RequestTarget {
    return this.#context.redirects.find(url) ?? this.#parseTarget(method, url);
  }

  #upstreamAt({ address }: UpstreamTarget): Upstream | undefined {
    return this.#options.upstreams.get(address) ?? this.#options.catalog?.get(address);
  }

  #standInFor(method: string, target: OwnTarget) {
    return this.#context.toolServers.protocols.map((each) => each.standInFor?.(method, target)).find(Boolean);
  }

  #serveUpstream(messages: Messages, target: UpstreamTarget, upstream: Upstream): void {
    const caller = messages.request.authenticated;
    if (caller === undefined || this.#boundary === undefined || upstream.isStdio) {
      this.#serveCrossed(messages, target, upstream);
      return;
    }
    const deny = (denied: Messages, reason: Denial): void =>
      denyRequest(this.#context, new ProxiedRequest(this.#context, denied, target, upstream), reason);
    this.#boundary.cross({
      caller,
      messages,
      target,
      upstream,
      socket: this.#socketKindOf(messages, target, upstream),
      maxBodyBytes: this.#context.maxBodyBytes,
      claimMemory: (read) => this.#claimEarly(read, target),
      deny,
      pass: (passed, to, { filter, onDispatch } = {}) => {
        if (!this.#port.isTakingCalls()) deny(passed, stopping(passed.connection.id));
        else if (passed.connection.isOpen)
          this.#serveCrossed(
            passed,
            to,
            onDispatch ? withDispatchHook(upstream, onDispatch) : upstream,
            filter,
          );
      },
    });
  }

  #serveCrossed(given: Messages, target: UpstreamTarget, named: Upstream, filter?: SocketEventFilter): void {
    // Routing comes first, because it removes a user token that only the joined sidecar can verify.
    const route = this.#options.next?.route(given, target, named);
    const upstream = route?.upstream ?? named;
    const messages = route?.messages ?? given;
    const reason = this.#denyBorrowing(messages, target, upstream);
    if (reason !== undefined)
      denyRequest(this.#context, new ProxiedRequest(this.#context, messages, target, upstream), reason);
    else
      this.#admitAtHost({ messages, target, upstream }, (allowed) =>
        this.#serveRouted(allowed, target, upstream, filter),
      );
  }

  /** A gateway's callers are checked at its boundary instead. */
  #denyBorrowing(messages: Messages, target: UpstreamTarget, upstream: Upstream): Denial | undefined {
    const { request } = messages;
    if (request.authenticated !== undefined && this.#boundary !== undefined) return undefined;
    const isSocket = this.#socketKindOf(messages, target, upstream) !== undefined;
    return denyBorrowing({ request, target, upstream, isSocket });
  }

  /** Calls `proceed` once the rules on the upstream's host allow the call, or immediately if they do not apply. */
  #admitAtHost(call: Omit<ProxiedModelCall, 'hostName'>, proceed: (messages: Messages) => void): void {
    const { forward } = this.#options;
    const hostName = call.upstream.proxiedHost;
    if (forward === undefined || hostName === undefined) proceed(call.messages);
    else forward.admitAtHost({ ...call, hostName }, this.#forwardPort, proceed);
  }

  #serveRouted(
    messages: Messages,
    target: UpstreamTarget,
    upstream: Upstream,
    filter?: SocketEventFilter,
  ): void {
    const kind = this.#socketKindOf(messages, target, upstream);
    if (kind !== undefined) void this.#serveSocket({ kind, messages, target, upstream, filter });
    else if (isSwitch(messages.request))
      this.#denyAndClose(messages, upgradeNotForwarded(messages.request.upgrade));
    // Tasks are left to a joined sidecar.
    else if (upstream.service !== OTHER_SERVICE || upstream.isStdio || upstream.sidecarOrigin !== undefined)
      this.#admit(messages, target, upstream);
    else {
      this.#claimEarly(messages, target);
      this.#taskRouter.route(messages, target, (call) => this.#start(call, target, upstream));
    }
  }

  /**
   * Claims memory for a body that may be read before an `Exchange` is created. Only a gateway knows the request's user at
   * that point.
   */
  #claimEarly(messages: Messages, { agent }: UpstreamTarget): BodyClaim {
    const claim = BodyClaim.of(this.#context, messages, {
      identify: () => this.#identify(messages.request, agent),
      maxWaitMs: () => holdBoundMs(ASSUMED_TIMEOUT_MS),
      deny: (reason) => this.#deny(messages, reason, agent),
    });
    messages.response.on('close', () => claim.release());
    return claim;
  }

  async #serveSocket(request: SocketRequest): Promise<void> {
    this.#sockets ??= this.#options
      .openSockets?.(this.#context, (messages, target, upstream) =>
        this.#startIfHostAllowed(messages, target, upstream),
      )
      .catch(() => undefined);
    const sockets = await this.#sockets;
    if (sockets !== undefined) sockets.serve(request);
    else this.#denyAndClose(request.messages, SOCKETS_NOT_LOADED, request.target.agent);
  }

  #opensSocket(messages: Messages): boolean {
    const target = this.#parseTarget(messages.request.method, messages.request.target);
    if (target.kind !== 'upstream') return target.kind === 'own' && target.path === CAPTURED_PATH;
    const upstream = this.#upstreamAt(target);
    return upstream !== undefined && this.#socketKindOf(messages, target, upstream) !== undefined;
  }

  /** Returns the kind of WebSocket that the request opens, or undefined if it opens no supported one. */
  #socketKindOf(
    { request, switchProtocols }: Messages,
    target: UpstreamTarget,
    { service }: Upstream,
  ): SocketKind | undefined {
    if (switchProtocols === undefined || this.#options.openSockets === undefined) return undefined;
    if (request.method !== 'GET' || request.upgrade?.toLowerCase() !== 'websocket') return undefined;
    // After a 426 the client falls back to HTTP, where its request can be re-signed.
    return isSigned(request, service) ? undefined : socketKindOf(service, target.path);
  }

  #serveOwnIfAllowed(messages: Messages, target: OwnTarget): void {
    const { admin, access } = this.#options;
    const serveAdmin = admin && findAdminRoute(admin, messages);
    checkAccount(
      messages,
      serveAdmin === undefined ? accountsFor(access, target.path) : access.admins,
      serveAdmin ?? (() => this.#serveOwn(messages, target)),
      () => denyView(messages),
    );
  }

  #serveOwn(messages: Messages, target: OwnTarget): void {
    const { next, relay } = this.#options;
    const deny = (reason: Denial): void => this.#deny(messages, reason, target.agent);
    const start: ReservationActions['start'] = (to, standIn, watch) => {
      if (to.agent !== undefined) this.#options.roster.register(to.agent);
      const route = next?.route(messages, to, standIn);
      if (route === undefined) this.#start(messages, to, standIn);
      else this.#start(route.messages, to, watch(route.upstream));
    };
    const pass = next && ((body?: Buffer): void => next.pass(messages, this.#forwardPort, body));
    if (target.path.startsWith(RESERVATIONS_PATH))
      this.#reservations.serve(messages, target, { start, deny, pass });
    else if (target.path === CAPTURED_PATH && relay !== undefined)
      void relay().then(
        (frontEnd) => messages.connection.isOpen && frontEnd.serve(messages, this.#forwardPort, target),
        () => messages.response.destroy(),
      );
    else if (pass !== undefined && this.#isForNext(target)) pass();
    else if (target.path.startsWith(TASKS_PATH)) this.#taskRouter.handle(messages, target);
    else serveOwnRoute(this.#options, messages, target, deny);
  }

  /** The agent, whose URL names its run, sees the joined sidecar. The user's commands see this one. */
  #isForNext({ path, agent, run }: OwnTarget): boolean {
    const id = path.startsWith(DECISIONS_PATH) ? path.slice(DECISIONS_PATH.length) : '';
    return (
      path.startsWith(TASKS_PATH) ||
      (run !== undefined && this.#options.own.decision(id, agent) === undefined)
    );
  }

  #start(messages: Messages, target: UpstreamTarget, upstream: Upstream): Exchange {
    const exchange = new Exchange(this.#context, messages, target, upstream);
    this.#port.track(exchange);
    return exchange;
  }

  /** For a call whose tunnel was admitted earlier. The rules on its host may have changed since. */
  #startIfHostAllowed(messages: Messages, target: UpstreamTarget, upstream: Upstream): void {
    this.#admitAtHost({ messages, target, upstream, isTunnelCounted: true }, (allowed) =>
      this.#start(allowed, target, upstream),
    );
  }

  /** Starts a request to a provider, after verifying its AWS signature if it has one. */
  #admit(messages: Messages, target: UpstreamTarget, upstream: Upstream): void {
    if (!isSigned(messages.request, upstream.service)) {
      this.#start(messages, target, upstream);
      return;
    }
    const denyCall = (reason: Denial): void => this.#deny(messages, reason, target.agent);
    this.#claimEarly(messages, target);
    this.#signed.admit(messages, upstream, {
      isForUpstream: target.isAbsolute === true,
      deny: denyCall,
      start: (checked, signing) =>
        this.#port.isTakingCalls()
          ? this.#startIfHostAllowed(checked, target, signing)
          : denyCall(stopping(messages.connection.id)),
    });
  }

  #denyAndClose(messages: Messages, reason: Denial, agent?: string): void {
    messages.response.keepsAlive = false;
    this.#deny(messages, reason, agent);
  }

  #deny({ request, response }: Messages, reason: Denial, agent?: string): void {
    sendResponse(response, this.#toDenialResponse(reason, request, agent));
  }

  /**
   * Denies a request that never became an exchange. The denial still gets a decision id and a line in the decision log.
   */
  #toDenialResponse(reason: Denial, request: RequestHead | undefined, agent?: string): HttpResponse {
    const { clock } = this.#context;
    const { decisionId } = deny(this.#context, { call: this.#identify(request, agent), denial: reason });
    const toDenialResponse = denialFormatOf(
      this.#options.upstreams,
      request?.method ?? '',
      request?.target ?? '',
    );
    const client = clientOfCall(request && fieldValue(request.fields, 'user-agent'));
    const form = denialFormOf(client, reason.class, this.#context.longDenials);
    return toDenialResponse(reason, { decisionId, wallClockMs: clock.wallMs(), attempt: 1, form });
  }

  #identify(request: RequestHead | undefined, agent: string | undefined): Call {
    const { method = '', target = '' } = request ?? {};
    const path = target.slice(0, MAX_PATH_LENGTH).replace(CALLER_OR_QUERY, '');
    const authenticated = request?.authenticated;
    const caller = new RequestCaller(
      this.#context,
      { fields: [], ...(authenticated && { authenticated }) },
      { agent },
    );
    // A gateway has already proved the user, so this completes at once.
    if (authenticated !== undefined) caller.verify(() => undefined);
    return caller.identify({ ...NO_UPSTREAM, method, path }, { facts: NO_FACTS });
  }
}

/** Denies a request whose upstream is known, and records the denial under its user. */
function denyRequest(context: ProxyContext, request: ProxiedRequest, denial: Denial): void {
  request.caller.verify(() =>
    sendResponse(
      request.messages.response,
      request.toDenialResponse(deny(context, { call: request.identify(), denial })),
    ),
  );
}

const NO_UPSTREAM = { upstream: UNKNOWN, service: OTHER_SERVICE };

/** The parts of a request target that are not its route: the run and the agent in a base URL, and the query. */
const CALLER_OR_QUERY = /^(?:\/run\/[^/?]+)?(?:\/@[^/?]+)?|[?#].*/gs;

/**
 * Whether the request switches protocols. Some clients always offer an h2c upgrade, which may be ignored (RFC 9110,
 * 7.8).
 */
function isSwitch({ method, upgrade = 'h2c' }: RequestHead): boolean {
  return method === 'CONNECT' || upgrade.toLowerCase() !== 'h2c';
}

function describeMissing(name: string): string {
  const provider = PROVIDERS.find((each) => each.name === name);
  if (provider === undefined) return 'Unknown upstream; add it with --upstream NAME=URL.';
  const [variable] = provider.baseUrlVariables;
  const otherFix = variable === undefined ? '' : `, or with ${variable} set`;
  return `The sidecar has no address for ${name}: start it with --upstream ${name}=${name}+URL${otherFix}.`;
}
