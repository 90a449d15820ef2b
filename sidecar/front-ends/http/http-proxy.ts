// The sidecar's HTTP port, where every HTTP call enters. It tracks the calls in progress: tops them up, interrupts them
// and drains them. request-router.ts routes each request.

import { denyStopped } from '../../../core/stops/stop.ts';
import type { Timer } from '../../../lib/runtime/clock.ts';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import { within } from '../../../lib/runtime/wait.ts';
import { Admissions } from '../../call/admission.ts';
import type { AdmissionStep } from '../../call/admission-step.ts';
import { type DenialOf, OpenCalls, type OpenCount } from '../../call/open-calls.ts';
import { createHeaderRoles } from '../../identity/header-roles.ts';
import { SubagentTree } from '../../identity/subagent-tree.ts';
import { KnownRuns } from '../../protocol/json/known-runs.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { OfferCache } from '../../steps/model-tools/offer-cache.ts';
import { ToolCatalog } from '../../steps/model-tools/tool-catalog.ts';
import { HttpServer } from '../../transport/http1/http-server.ts';
import type { SendWholeRequest } from '../../transport/http1/local-transfer.ts';
import type { OpenSocket } from '../../transport/http1/socket-reads.ts';
import { AbandonedCalls } from './abandoned-calls.ts';
import { BackgroundJobs } from './background-jobs.ts';
import { BodyMemory, budgetBytesOf } from './body-memory.ts';
import type { CallerSources } from './caller.ts';
import { RejectedEdits } from './cap-edits.ts';
import type { ForwardFrontEnd, TrackedRequest } from './forward-front-end.ts';
import { KeptSlots } from './kept-slots.ts';
import type { ProxyContext } from './proxy-context.ts';
import { Redirects } from './redirects.ts';
import { type RequestPath, RequestRouter, type RouterOptions } from './request-router.ts';
import { RESERVATION_SERVICE } from './reservation-routes.ts';
import { ToolServers, type ToolServersOptions } from './tool-servers.ts';

export type HttpProxyOptions = Omit<
  ProxyContext,
  | 'admissions'
  | 'callers'
  | 'toolServers'
  | 'toolCatalog'
  | 'offerCache'
  | 'jobs'
  | 'abandoned'
  | 'keptSlots'
  | 'bodyMemory'
  | 'redirects'
  | 'rejectedEdits'
  | 'knownRuns'
> & {
  readonly steps: readonly AdmissionStep[];
  /** The memory limit reported by `process.constrainedMemory`. */
  readonly memoryLimitBytes: number;
  /** Whether the callers are those of a gateway, which do not trust each other. */
  readonly isGateway?: boolean;
  /** The timeouts for receiving a request's headers, and for receiving the entire request. */
  readonly headersTimeoutMs: number;
  readonly requestTimeoutMs: number;
} & Pick<CallerSources, 'clientSeen'> &
  RouterOptions &
  ToolServersOptions;

/**
 * How long a shutdown waits for large responses to be read, so that their calls are settled. Reading usually takes
 * milliseconds.
 */
const READING_MS = 2_000;

/** How long a shutdown waits for task results to be stored and sent. */
const LAST_RESPONSES_MS = 1_000;

/**
 * The keep-alive timeout. It is long because idle connections are cheap, and closing one just as the agent sends a
 * request makes that request fail.
 */
const KEEP_ALIVE_MS = 65_000;

/** How often open calls report their progress. */
export const PROGRESS_INTERVAL_MS = 1_000;

/** Serves one sidecar's HTTP port. */
export class HttpProxy {
  readonly #options: HttpProxyOptions;
  readonly #context: ProxyContext;
  readonly #router: RequestRouter;
  readonly #server: HttpServer;
  readonly #open = new OpenCalls<TrackedRequest>();
  readonly #reportingProgress: Timer;
  #onIdle: (() => void) | undefined;

  constructor(options: HttpProxyOptions) {
    this.#options = options;
    this.#context = {
      ...options,
      admissions: new Admissions(options.governor, options.steps),
      jobs: new BackgroundJobs(options),
      abandoned: new AbandonedCalls(options.log, options.clock),
      keptSlots: new KeptSlots(options.clock),
      bodyMemory: new BodyMemory(budgetBytesOf(options.memoryLimitBytes, options.maxBodyBytes), {
        isGateway: options.isGateway,
      }),
      redirects: new Redirects(options.log),
      toolCatalog: new ToolCatalog(options.log),
      offerCache: new OfferCache(),
      knownRuns: new KnownRuns(),
      rejectedEdits: new RejectedEdits(),
      toolServers: new ToolServers(options, this.#open),
      callers: {
        userTokens: options.userTokens,
        headerRoles: createHeaderRoles([...options.providers, OTHER_SERVICE, RESERVATION_SERVICE]),
        families: new SubagentTree(),
        findDelegation: options.toolProtocols.find((protocol) => protocol.findDelegation)?.findDelegation,
        clientSeen: options.clientSeen,
      },
    };
    this.#router = new RequestRouter(options, this.#context, {
      isTakingCalls: () => this.isTakingCalls,
      track: (request) => this.#track(request),
    });
    this.#server = new HttpServer(this.#router, {
      maxHeadBytes: MAX_HEAD_BYTES,
      headMs: options.headersTimeoutMs,
      requestMs: options.requestTimeoutMs,
      idleMs: KEEP_ALIVE_MS,
    });
    this.#reportingProgress = this.#context.clock.every(PROGRESS_INTERVAL_MS, () => {
      const open = [...this.#open.all()];
      const topUpAll = (): void => {
        for (const exchange of open) exchange.reportProgress();
      };
      if (open.length > 0) this.#context.governor.reportTogether(topUpAll);
      for (const exchange of open) exchange.tick();
      this.#context.bodyMemory.tick();
    });
  }

  get requestPath(): RequestPath {
    return this.#router;
  }

  /** The number of calls in progress: being read, held, or waiting for the end of their response. */
  get openCalls(): number {
    return this.#open.size;
  }

  /** Counts the calls in progress per agent. */
  openByAgent(): ReadonlyMap<string, OpenCount> {
    const counts = new Map<string, OpenCount>();
    for (const { agent, isHeld } of this.#open.all()) {
      const { open, held } = counts.get(agent) ?? { open: 0, held: 0 };
      counts.set(agent, { open: open + 1, held: held + (isHeld ? 1 : 0) });
    }
    return counts;
  }

  /** Interrupts the in-flight calls that match an active stop. */
  interruptStopped(): void {
    const { governor, tasks } = this.#options;
    const denialOf: DenialOf = (call) => {
      const stop = governor.active.stopOf(call);
      return stop && denyStopped(stop, 'INTERRUPTED');
    };
    for (const exchange of this.#open.all()) exchange.interrupt(denialOf);
    tasks.interrupt(denialOf);
  }

  /** True from `listen` until `close`. */
  get isTakingCalls(): boolean {
    return this.#server.isListening;
  }

  /**
   * Starts listening and resolves to the bound port.
   * @throws Error (as a rejection) if listening fails, for example with EADDRINUSE or EACCES.
   */
  listen(host: string, port: number): Promise<number> {
    return this.#server.listen(host, port);
  }

  /**
   * Serves a connection accepted on another port. Its requests go to `frontEnd` if provided, and are otherwise routed
   * as usual.
   */
  accept(open: OpenSocket, frontEnd?: ForwardFrontEnd): void {
    this.#server.accept(open, frontEnd === undefined ? this.#router : this.#router.through(frontEnd));
  }

  /** Returns a function through which this process calls the port without a socket. */
  connectLocally(): SendWholeRequest {
    return this.#server.connectLocally({ onRequest: (messages) => this.#router.serveLocal(messages) });
  }

  /**
   * Shuts down gracefully: accepts no new calls, gives open and cancelled calls `graceMs` to finish, then ends them. Held
   * calls are denied immediately. Resolves when every call is settled and every connection is closed.
   */
  async close(graceMs: number): Promise<void> {
    const closed = this.#server.close();
    this.#options.tasks.drain();
    this.#router.drain();
    this.#context.admissions.drain();
    this.#context.bodyMemory.drain();
    for (const exchange of this.#open.all()) exchange.drain?.();
    const graceEndMs = this.#context.clock.nowMs() + graceMs;
    if (this.#open.size > 0) await this.#idle(graceMs);
    await this.#context.keptSlots.drain(graceEndMs - this.#context.clock.nowMs());
    this.#context.abandoned.close();
    // Stop tasks first, so that they record the shutdown as their reason for ending. Their writes are awaited by the
    // code that opened the tasks, not here.
    void this.#options.tasks.stop();
    for (const exchange of this.#open.all()) exchange.stop();
    if (this.#open.size > 0) await this.#idle(READING_MS);
    this.#reportingProgress.cancel();
    this.#context.keptSlots.close();
    this.#context.jobs.close();
    // A client that waits for a task gets its response only after the task's call has ended.
    this.#server.finishConnections();
    const breaking = this.#context.clock.after(LAST_RESPONSES_MS, () => this.#server.destroyConnections());
    await closed;
    breaking.cancel();
  }

  #idle(graceMs: number): Promise<void> {
    const idle = Promise.withResolvers<void>();
    this.#onIdle = idle.resolve;
    return within(this.#context.clock, graceMs, idle.promise);
  }

  #track(request: TrackedRequest): void {
    this.#open.add(request);
    request.start(() => this.#ended(request));
  }

  #ended(exchange: TrackedRequest): void {
    this.#open.remove(exchange);
    if (this.#open.size === 0) this.#onIdle?.();
  }
}
