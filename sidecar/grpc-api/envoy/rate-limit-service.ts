// Envoy's rate limit service (docs/envoy.md). Envoy never says when a call ends, so each call is settled at once.

import type { ServerUnaryCall } from '@grpc/grpc-js';
import type { Call } from '../../../core/call/call.ts';
import { NO_COST } from '../../../core/call/cost.ts';
import type { Chain } from '../../../core/chain/chain.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { RecentTable } from '../../../core/runaway/recent-table.ts';
import type {
  RateLimitRequestSchema,
  RateLimitResponse,
  RateLimitService,
} from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import type { Handlers, Received } from '../../../wire/service-definition.ts';
import { Admission } from '../../call/admission.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import type { UnqueuedRequest } from '../../call/call-request.ts';
import { holdBoundMs } from '../../call/deadline.ts';
import { stopping } from '../../call/denials.ts';
import type { CallerConnection } from '../../call/denied-callers.ts';
import { deny, type RecordedDenial } from '../../call/deny.ts';
import { http } from '../../protocol/http/protocol.ts';
import { unreadCall } from '../call-request.ts';
import type { LimitsContext } from '../limits-service.ts';
import { repeatableOf } from '../reserve-call.ts';
import { type EnvoyCall, readEnvoyCall } from './envoy-call.ts';
import { toAllowedResponse, toDeniedResponse } from './envoy-response.ts';

type Rpc = ServerUnaryCall<Received<typeof RateLimitRequestSchema>, RateLimitResponse>;

/** Creates the handler of ShouldRateLimit. */
export function createRateLimitService(context: LimitsContext): Handlers<typeof RateLimitService> {
  const due = new DueReports();
  return {
    shouldRateLimit: (rpc, reply) => {
      new RateLimitRpc(context, due, rpc, (response) => reply(null, response)).start();
    },
  };
}

/** A report counts even if its connection has closed. */
const CLOSED: CallerConnection = { id: 0, isOpen: false };

/** The callers whose due reports are remembered. It is bounded because callers choose their names. */
const MAX_CALLERS = 10_000;

/**
 * Counts, for each agent and user, the allowed calls whose tokens are not reported yet. agentgateway sends an estimate
 * before a call in the same form as the report after it, and only this count tells them apart. A count that is too high
 * charges a denied call. One that is too low, as after a restart, loses a total that no longer fits.
 */
class DueReports {
  readonly #counts = new RecentTable<number, string>(MAX_CALLERS);

  expect(call: Call): void {
    const caller = callerOf(call);
    this.#counts.set(caller, (this.#counts.get(caller) ?? 0) + 1);
  }

  /** False if none was due. */
  take(call: Call): boolean {
    const caller = callerOf(call);
    const count = this.#counts.get(caller) ?? 0;
    if (count > 0) this.#counts.set(caller, count - 1);
    return count > 0;
  }
}

function callerOf({ agent, user }: Call): string {
  return `${agent}/${user}`;
}

/** One RPC, from its request to its response. */
class RateLimitRpc {
  readonly #context: LimitsContext;
  readonly #due: DueReports;
  readonly #rpc: Rpc;
  readonly #connection: CallerConnection;
  readonly #reply: (response: RateLimitResponse) => void;
  #call: Call | undefined;

  constructor(
    context: LimitsContext,
    due: DueReports,
    rpc: Rpc,
    reply: (response: RateLimitResponse) => void,
  ) {
    this.#context = context;
    this.#due = due;
    this.#rpc = rpc;
    this.#connection = context.connections.find(rpc.getPeer()) ?? CLOSED;
    this.#reply = reply;
  }

  start(): void {
    const read = readEnvoyCall(this.#rpc.request.message, this.#context);
    if (read.kind === 'invalid') {
      this.#deny(read.denial);
      return;
    }
    this.#call = read.wanted.call;
    this.#context.roster.take(this.#call.agent);
    if (read.kind !== 'request') this.#checkAndCharge(read);
    else if (this.#context.admissions.isDraining) this.#deny(stopping(this.#connection.id));
    else this.#decide(read);
  }

  #decide({ wanted, use }: EnvoyCall): void {
    const timeoutMs = Number(this.#rpc.getDeadline()) - this.#context.clock.wallMs();
    const toRepeatable = () => repeatableOf(wanted.call, this.#connection, undefined);
    const admission = new Admission(this.#context);
    admission.submit({
      requests: [{ ...wanted, toRepeatable, maxHoldMs: holdBoundMs(timeoutMs) }],
      decided: (result) => {
        if (result.kind === 'denied') this.#sendDenial(result.recorded);
        else for (const allowed of result.allowed) this.#allow(allowed, use);
      },
    });
    if (admission.isHeld) this.#rpc.on('cancelled', () => admission.abandon());
  }

  #allow(allowed: AllowedCall, use: EnvoyCall['use']): void {
    const { governor } = this.#context;
    allowed.settle(use);
    if (use.usage !== undefined) this.#due.expect(allowed.call);
    this.#reply(toAllowedResponse(this.#descriptors, governor.views.standings(allowed.chain), allowed.id));
  }

  /**
   * Answers whether a call with these amounts would pass. The amounts of a report are charged either way, and those of
   * an estimate only if it would.
   */
  #checkAndCharge({ kind, wanted, use }: EnvoyCall): void {
    const { governor, admissions } = this.#context;
    const request = { ...wanted, maxHoldMs: 0 };
    const preview = admissions.preview(request);
    const hasTokens = use.usage !== undefined;
    const wasDue = kind !== 'check' && hasTokens && this.#due.take(wanted.call);
    const isReport = kind === 'report' || wasDue;
    // The call of a report has run, so it is not recorded as denied.
    if (!isReport && preview.kind === 'deny') {
      this.#deny(preview.denial);
      return;
    }
    if (!isReport && hasTokens) this.#due.expect(wanted.call);
    if (kind !== 'check') this.#charge(request, use, preview.chain);
    if (preview.kind === 'deny') this.#sendDenial({ denial: preview.denial, decisionId: '' });
    else this.#reply(toAllowedResponse(this.#descriptors, governor.views.standings(preview.chain)));
  }

  #charge(request: UnqueuedRequest, use: EnvoyCall['use'], chain: Chain | undefined): void {
    const { governor, observer, nextDecisionId } = this.#context;
    const cost = Array.from(NO_COST, (none, at) => use.actual[at] ?? none);
    governor.charge({ ...request, cost, metering: 'complete', isUnbounded: false });
    const added = { ...use, id: nextDecisionId(), call: request.call, durationMs: 0, isAddition: true };
    if (chain !== undefined) observer.settled({ ...added, chain });
  }

  #deny(denial: Denial): void {
    const call = this.#call ?? unreadCall(this.#context.workload);
    this.#sendDenial(deny(this.#context, { call, denial }));
  }

  /** In the error format of the upstream's API, so that its SDKs show the text. */
  #sendDenial({ denial, decisionId }: RecordedDenial): void {
    const { upstreams, clock } = this.#context;
    const protocol = upstreams.get(this.#call?.upstream ?? '')?.service.protocol ?? http;
    const response = protocol.toDenialResponse(denial, {
      decisionId,
      wallClockMs: clock.wallMs(),
      attempt: 1,
    });
    this.#reply(toDeniedResponse(this.#descriptors, denial, response));
  }

  get #descriptors(): number {
    return this.#rpc.request.message?.descriptors.length ?? 0;
  }
}
