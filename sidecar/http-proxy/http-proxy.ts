// The sidecar's HTTP port, where every HTTP call enters. It serves the providers' base URLs, named upstreams and the
// sidecar's own endpoints. Each request to an upstream becomes an `Exchange` (exchange.ts).

import { UNKNOWN } from '../../core/call/call.ts';
import { rememberLast } from '../../core/common/remember-last.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Log } from '../../runtime/log.ts';
import { requestProblem } from '../../runtime/request-problem.ts';
import { identityInvalid, malformed, stopping } from '../call/denials.ts';
import { DeniedCallers } from '../call/denied-callers.ts';
import { deny } from '../call/deny.ts';
import { OpenCalls, type OpenCount } from '../call/open-calls.ts';
import type { RequestHead } from '../http1/head.ts';
import { HttpServer } from '../http1/http-server.ts';
import type { Messages, RequestFault } from '../http1/request-handler.ts';
import type { AgentRoster } from '../identity/agent-roster.ts';
import { createHeaderRoles } from '../identity/header-roles.ts';
import { SubagentTree } from '../identity/subagent-tree.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import { OTHER_SERVICE, PROVIDERS, type Provider } from '../protocol/providers.ts';
import { type SocketKind, socketKindOf } from '../protocol/socket-kind.ts';
import { sendResponse, toWholeResponse } from '../response/send-response.ts';
import { TASKS_PATH } from '../tasks/http/task-answers.ts';
import type { OpenedTasks } from '../tasks/open-tasks.ts';
import { TaskRouter } from '../tasks/task-router.ts';
import type { SigningSettings } from '../upstream/aws/aws-signer.ts';
import { withDetour } from '../upstream/detour.ts';
import { type OwnTarget, parseTarget, type UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { AgentCards } from './a2a/agent-cards.ts';
import { BackgroundJobs } from './background-jobs.ts';
import { identify, NO_CONTENT } from './caller.ts';
import { denialFormatOf } from './denial-format.ts';
import { Exchange } from './exchange.ts';
import type { ForwardFrontEnd, ForwardPort, TrackedRequest } from './forward-front-end.ts';
import { HeldBodies, maxHeldBytes } from './held-bodies.ts';
import { unknownRoute, upgradeNotForwarded } from './http-denials.ts';
import type { Cancellation } from './mcp-cancellation.ts';
import { serveOwnRoute } from './own-routes.ts';
import { servePersonRoute } from './person-routes.ts';
import type { ProxyContext } from './proxy-context.ts';
import { Redirects } from './redirects.ts';
import { RESERVATION_SERVICE, RESERVATIONS_PATH, ReservationRoutes } from './reservation-routes.ts';
import { isSigned, SignedRequests } from './signed-requests.ts';
import type { OpenSockets, SocketFrontEnd } from './socket-front-end.ts';
import { stdioRouteOf } from './stdio-route.ts';

export type HttpProxyOptions = Omit<
  ProxyContext,
  | 'deniedCallers'
  | 'jobs'
  | 'headerRoles'
  | 'redirects'
  | 'cards'
  | 'families'
  | 'usageRejectedBy'
  | 'warnOfUnreadModel'
  | 'cancel'
  | 'heldBodies'
> & {
  readonly log: Pick<Log, 'warn'>;
  readonly providers: readonly Provider[];
  readonly upstreams: ReadonlyMap<string, Upstream>;
  readonly signing: SigningSettings;
  /** The agent names that are accepted in a path. */
  readonly roster: AgentRoster;
  /** Timeouts for the head of a request, and for the whole request. */
  readonly headersTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** Called for the first WebSocket. Undefined if WebSockets are turned off. */
  readonly openSockets?: OpenSockets | undefined;
  /** Undefined unless the forward proxy is turned on. */
  readonly forward?: ForwardFrontEnd | undefined;
} & OpenedTasks;

/**
 * At shutdown, the time to finish reading large answers so that their calls are settled. It usually takes milliseconds.
 */
const READING_MS = 2_000;

/** At shutdown, the time to store and send the results of tasks. */
const LAST_RESPONSES_MS = 1_000;

/** Long, because idle connections are cheap, and closing one just as the agent sends a request fails that request. */
const KEEP_ALIVE_MS = 65_000;
const MAX_HEADER_BYTES = 16 * 1_024;

/** How often the reservations of open calls are topped up. */
const TOP_UP_INTERVAL_MS = 1_000;

/** Serves one sidecar's HTTP port. */
export class HttpProxy {
  readonly #options: HttpProxyOptions;
  readonly #context: ProxyContext;
  readonly #server: HttpServer;
  readonly #taskRouter: TaskRouter;
  readonly #reservations = new ReservationRoutes();
  readonly #signed: SignedRequests;
  readonly #forwardPort: ForwardPort;
  readonly #open = new OpenCalls<TrackedRequest>();
  readonly #toppingUp: NodeJS.Timeout;
  readonly #unreadModels = new Set<Upstream>();
  readonly #parseTarget = rememberLast((method: string, url: string) =>
    withDetour(parseTarget(this.#options.providers, method, url), this.#options),
  );
  #onIdle: (() => void) | undefined;
  #sockets: Promise<SocketFrontEnd> | undefined;

  constructor(options: HttpProxyOptions) {
    this.#options = options;
    this.#context = {
      ...options,
      deniedCallers: new DeniedCallers(),
      jobs: new BackgroundJobs(options.clock),
      heldBodies: new HeldBodies(maxHeldBytes(options.maxBodyBytes)),
      redirects: new Redirects(options.log),
      cards: new AgentCards(options.upstreams, options.log),
      families: new SubagentTree(),
      usageRejectedBy: new WeakSet(),
      warnOfUnreadModel: (upstream) => this.#warnOfUnreadModel(upstream),
      cancel: (isCancelled) => this.#cancel(isCancelled),
      headerRoles: createHeaderRoles([...options.providers, OTHER_SERVICE, RESERVATION_SERVICE]),
    };
    this.#taskRouter = new TaskRouter(options);
    this.#signed = new SignedRequests(options.signing, options.maxBodyBytes);
    this.#forwardPort = {
      context: this.#context,
      roster: options.roster,
      serve: (messages, target, upstream) => this.#serveUpstream(messages, target, upstream),
      start: (request) => this.#track(request),
      deny: (messages, reason, agent) => this.#deny(messages, reason, agent),
    };
    this.#server = new HttpServer(
      {
        onRequest: (messages) => this.#onRequest(messages),
        onFault: (fault, request) =>
          toWholeResponse(this.#toDenialResponse(malformed(FAULTS[fault]), request)),
        onHttp2: async (socket, handover) =>
          new (await import('../http2/http2-connection.ts')).Http2Connection(socket, handover),
      },
      {
        maxHeadBytes: MAX_HEADER_BYTES,
        headMs: options.headersTimeoutMs,
        requestMs: options.requestTimeoutMs,
        idleMs: KEEP_ALIVE_MS,
      },
    );
    this.#toppingUp = setInterval(() => {
      for (const exchange of this.#open.all()) exchange.topUp();
    }, TOP_UP_INTERVAL_MS).unref();
  }

  /** The number of calls in progress: being read, held, or waiting for the end of their answer. */
  get openCalls(): number {
    return this.#open.size;
  }

  /** Calls in progress by the agent that makes them. */
  openByAgent(): ReadonlyMap<string, OpenCount> {
    const counts = new Map<string, OpenCount>();
    for (const { agent, isHeld } of this.#open.all()) {
      const { open, held } = counts.get(agent) ?? { open: 0, held: 0 };
      counts.set(agent, { open: open + 1, held: held + (isHeld ? 1 : 0) });
    }
    return counts;
  }

  /** Interrupts the calls in flight that a stop matches. */
  interruptStopped(): void {
    for (const exchange of this.#open.all()) exchange.interruptIfStopped();
    this.#options.tasks.interruptStopped();
  }

  /** True from `listen` until `close`. */
  get isTakingCalls(): boolean {
    return this.#server.isListening;
  }

  /** Listens; resolves to the port in use. Rejects with the system's error (EADDRINUSE, EACCES). */
  listen(host: string, port: number): Promise<number> {
    return this.#server.listen(host, port);
  }

  /**
   * Shuts down gracefully: accepts no new calls, gives open calls `graceMs` to finish, then ends them. Held calls are
   * denied at once. Resolves when every call is settled and every connection is closed.
   */
  async close(graceMs: number): Promise<void> {
    const closed = this.#server.close();
    this.#options.tasks.drain();
    void this.#sockets?.then((sockets) => sockets.drain());
    for (const exchange of this.#open.all()) exchange.stopIfHeld();
    if (this.#open.size > 0) await this.#idle(graceMs);
    // Stop tasks first, so that they record the true reason. The code that opened the tasks awaits their writes.
    void this.#options.tasks.stop();
    for (const exchange of this.#open.all()) exchange.stop();
    if (this.#open.size > 0) await this.#idle(READING_MS);
    clearInterval(this.#toppingUp);
    this.#context.jobs.close();
    // A client that waits for a task gets its response only after the task's call has ended.
    this.#server.finishConnections();
    const breaking = setTimeout(() => this.#server.destroyConnections(), LAST_RESPONSES_MS);
    await closed;
    clearTimeout(breaking);
  }

  #idle(graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, graceMs);
      this.#onIdle = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #onRequest(messages: Messages): void {
    const { forward } = this.#options;
    if (forward === undefined) this.#serveRequest(messages);
    else if (!this.isTakingCalls) {
      messages.response.keepsAlive = false;
      this.#deny(messages, stopping(messages.connection.id));
    } else if (!forward.serve(messages, this.#forwardPort)) this.#serveRequest(messages);
  }

  #serveRequest(messages: Messages): void {
    const { request, response, connection } = messages;
    // An offer of HTTP/2 may be ignored (RFC 9110, 7.8), and some clients always make it.
    const isSwitch =
      request.method === 'CONNECT' ||
      ((request.upgrade ?? 'h2c').toLowerCase() !== 'h2c' && this.#socketKindOf(messages) === undefined);
    if (isSwitch || !this.isTakingCalls) {
      response.keepsAlive = false;
      this.#deny(messages, isSwitch ? upgradeNotForwarded(request.upgrade) : stopping(connection.id));
      return;
    }
    const isMet = request.expectation === undefined || request.expectation === '100-continue';
    const problem = isMet ? requestProblem(request.fields) : 'The Expect header may only say 100-continue.';
    if (problem === undefined) this.#route(messages);
    else this.#deny(messages, malformed(problem));
  }

  #route(messages: Messages): void {
    const { method, target: url } = messages.request;
    const parsed = this.#context.redirects.find(url) ?? this.#parseTarget(method, url);
    const stdio = stdioRouteOf(method, parsed);
    const target = stdio?.target ?? parsed;
    if (target.kind === 'invalid') {
      this.#deny(messages, malformed(target.problem));
      return;
    }
    const { agent } = target;
    const rosterProblem = agent && this.#options.roster.problemOf(agent);
    if (rosterProblem !== undefined) {
      this.#deny(messages, identityInvalid(rosterProblem));
      return;
    }
    if (target.kind === 'own') {
      this.#serveOwn(messages, target);
      return;
    }
    const upstream = stdio?.upstream ?? this.#options.upstreams.get(target.address);
    if (upstream === undefined) {
      this.#deny(messages, unknownRoute(describeMissing(target.address)), agent);
      return;
    }
    if (agent !== undefined) this.#options.roster.take(agent);
    this.#serveUpstream(messages, target, upstream);
  }

  #serveUpstream(messages: Messages, target: UpstreamTarget, upstream: Upstream): void {
    const kind = this.#socketKindOf(messages);
    if (kind !== undefined) {
      this.#sockets ??= this.#options.openSockets?.(this.#context, (...call) => this.#start(...call));
      void this.#sockets?.then((sockets) => sockets.serve({ kind, messages, target, upstream }));
    } else if (upstream.service !== OTHER_SERVICE || upstream.isStdio)
      this.#admit(messages, target, upstream);
    else this.#taskRouter.route(messages, target, (call) => this.#start(call, target, upstream));
  }

  /** Undefined unless the request opens a WebSocket that the sidecar serves. */
  #socketKindOf({ request, switchProtocols }: Messages): SocketKind | undefined {
    if (switchProtocols === undefined || this.#options.openSockets === undefined) return undefined;
    if (request.method !== 'GET' || request.upgrade?.toLowerCase() !== 'websocket') return undefined;
    const target = this.#parseTarget(request.method, request.target);
    if (target.kind !== 'upstream') return undefined;
    const service = this.#options.upstreams.get(target.address)?.service;
    // After a 426 the client calls over HTTP, where its signature is renewed.
    return service && !isSigned(request, service) ? socketKindOf(service, target.path) : undefined;
  }

  #serveOwn(messages: Messages, target: OwnTarget): void {
    const { person } = this.#options;
    if (person !== undefined && servePersonRoute(person, messages)) return;
    const deny = (reason: Denial): void => this.#deny(messages, reason, target.agent);
    const start = (to: UpstreamTarget, upstream: Upstream): void => {
      if (to.agent !== undefined) this.#options.roster.take(to.agent);
      this.#start(messages, to, upstream);
    };
    if (target.path.startsWith(TASKS_PATH)) this.#taskRouter.answer(messages, target);
    else if (target.path.startsWith(RESERVATIONS_PATH))
      this.#reservations.serve(messages, target, { start, deny });
    else serveOwnRoute(this.#options, messages, target, deny);
  }

  #start(messages: Messages, target: UpstreamTarget, upstream: Upstream): Exchange {
    const exchange = new Exchange(this.#context, messages, target, upstream);
    this.#track(exchange);
    return exchange;
  }

  /** Starts a request to a provider. One with an AWS signature is checked first. */
  #admit(messages: Messages, target: UpstreamTarget, upstream: Upstream): void {
    if (!isSigned(messages.request, upstream.service)) {
      this.#start(messages, target, upstream);
      return;
    }
    const denyCall = (reason: Denial): void => this.#deny(messages, reason, target.agent);
    this.#signed.admit(messages, upstream, {
      deny: denyCall,
      start: (checked, signing) =>
        this.isTakingCalls
          ? this.#start(checked, target, signing)
          : denyCall(stopping(messages.connection.id)),
    });
  }

  #track(request: TrackedRequest): void {
    this.#open.add(request);
    request.start(() => this.#ended(request));
  }

  #warnOfUnreadModel(upstream: Upstream): void {
    if (this.#unreadModels.has(upstream)) return;
    this.#unreadModels.add(upstream);
    this.#options.log.warn(UNREAD_MODEL, { upstream: upstream.name });
  }

  #cancel(isCancelled: Cancellation): void {
    // Cancel held calls first. Otherwise a cancelled running call would give them its slot.
    const open = this.#open.all();
    for (const exchange of [...open.filter(({ isHeld }) => isHeld), ...open]) exchange.cancelIf(isCancelled);
  }

  #ended(exchange: TrackedRequest): void {
    this.#open.remove(exchange);
    if (this.#open.size === 0) this.#onIdle?.();
  }

  #deny({ request, response }: Messages, reason: Denial, agent?: string): void {
    sendResponse(response, this.#toDenialResponse(reason, request, agent));
  }

  /**
   * Denies a request that never became an exchange. The denial still gets a decision id and a line in the decision log.
   */
  #toDenialResponse(reason: Denial, request: RequestHead | undefined, agent?: string): HttpResponse {
    const { clock } = this.#context;
    const call = identify(this.#context, NO_HEADERS, { ...NO_TARGET, agent }, NO_CONTENT);
    const { decisionId } = deny(this.#context, { call, denial: reason });
    const toDenialResponse = denialFormatOf(
      this.#options.upstreams,
      request?.method ?? '',
      request?.target ?? '',
    );
    return toDenialResponse(reason, { decisionId, wallClockMs: clock.wallMs(), attempt: 1 });
  }
}

const NO_HEADERS: ReadonlyMap<string, string> = new Map();
const NO_TARGET = { upstream: UNKNOWN, service: OTHER_SERVICE, method: '', path: '' };

function describeMissing(name: string): string {
  const variable = PROVIDERS.find((provider) => provider.name === name)?.baseUrlVariables[0];
  return variable === undefined
    ? 'There is no upstream of this name; add it with --upstream NAME=URL.'
    : `The sidecar has no address for ${name}: start it with --upstream ${name}=${name}+URL, or with ${variable} set.`;
}

const UNREAD_MODEL =
  'rules on tools do not apply to the answers of this upstream: if it serves models, name it openai, anthropic or gemini, or write NAME=API+URL';

const FAULTS: Readonly<Record<RequestFault, string>> = {
  malformed: 'The request is not well-formed HTTP/1.1.',
  'too-large': `The headers are larger than ${MAX_HEADER_BYTES} bytes.`,
  'too-slow': 'The request did not arrive in time.',
};
