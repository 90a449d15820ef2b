// Envoy's rate limit service (docs/guides/envoy.md). Envoy never reports when a call
// ends, so each call is settled immediately.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { durationFromMs } from '@bufbuild/protobuf/wkt';
import type { ServerUnaryCall } from '@grpc/grpc-js';
import { windowSecondsOf } from '../../../../core/bucket/bucket-shape.ts';
import type { Call } from '../../../../core/call/call.ts';
import { NO_COST } from '../../../../core/call/cost.ts';
import type { Chain } from '../../../../core/chain/chain.ts';
import { NO_HOLD } from '../../../../core/chain/hold-policy.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { countedViolations, limitName } from '../../../../core/denial/violation.ts';
import { RecentTable } from '../../../../core/runaways/recent-table.ts';
import type { LimitStatus } from '../../../../core/view/limit-status.ts';
import type { Handlers, Received } from '../../../../lib/wire/service-definition.ts';
import {
  RateLimitResponse_Code as Code,
  type RateLimitRequestSchema,
  type RateLimitResponse,
  type RateLimitResponse_DescriptorStatusSchema,
  RateLimitResponseSchema,
  type RateLimitService,
  RateLimitResponse_RateLimit_Unit as TimeUnit,
} from '../../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { Admission } from '../../../call/admission.ts';
import type { AllowedCall } from '../../../call/allowed-call.ts';
import type { UnqueuedRequest } from '../../../call/call-request.ts';
import { holdBoundMs } from '../../../call/deadline.ts';
import { stopping } from '../../../call/denials.ts';
import type { CallerConnection } from '../../../call/denied-callers.ts';
import { deny, type RecordedDenial } from '../../../call/deny.ts';
import { proveUser, type UserProof } from '../../../identity/prove-user.ts';
import { http } from '../../../protocol/http/protocol.ts';
import type { HttpResponse } from '../../../protocol/protocol.ts';
import { appendLimitHeaders } from '../../http/limit-headers.ts';
import { unreadCall } from '../call-request.ts';
import type { LimitsContext } from '../limits-service.ts';
import { remainingMsOf } from '../remaining-time.ts';
import { repeatableOf } from '../reserve-call.ts';
import { type EnvoyCall, findToken, readEnvoyCall } from './envoy-call.ts';

type Rpc = ServerUnaryCall<Received<typeof RateLimitRequestSchema>, RateLimitResponse>;

type Status = MessageInitShape<typeof RateLimitResponse_DescriptorStatusSchema>;

type ShownLimit = {
  readonly name: string;
  readonly quota: number;
  readonly windowSeconds: number | undefined;
  readonly remaining: number;
  readonly resetMs: number;
};

const TIME_UNITS: ReadonlyMap<number | undefined, TimeUnit> = new Map([
  [1, TimeUnit.SECOND],
  [60, TimeUnit.MINUTE],
  [3_600, TimeUnit.HOUR],
  [86_400, TimeUnit.DAY],
]);

const MAX_UINT32 = 2 ** 32 - 1;

/** Creates the handler of ShouldRateLimit. */
export function createRateLimitService(context: LimitsContext): Handlers<typeof RateLimitService> {
  const due = new DueReports();
  return {
    shouldRateLimit: (rpc, reply) => {
      const call = new RateLimitRpc(context, due, rpc, (response) => reply(null, response));
      const { gate } = context;
      if (gate?.isClosed) gate.hold(() => call.start());
      else call.start();
    },
  };
}

/** A placeholder for a closed connection. A usage report is charged even if its connection has closed. */
const CLOSED: CallerConnection = { id: 0, isOpen: false };

/** Maximum number of callers tracked for pending reports. Callers choose their own names, so this must be bounded. */
const MAX_CALLERS = 10_000;

/**
 * Counts the allowed calls whose tokens have not been reported yet, per agent and user. agentgateway uses the same
 * format for the estimate before a call and for the report after it, so only this count can tell them apart. If the
 * count is too high, a denied call is charged. If it is too low, for example after a restart, a report that exceeds the
 * limit is not charged.
 */
class DueReports {
  readonly #counts = new RecentTable<number, string>(MAX_CALLERS);

  expect(call: Call): void {
    const caller = callerOf(call);
    this.#counts.set(caller, (this.#counts.get(caller) ?? 0) + 1);
  }

  /** Consumes one pending report. Returns false if there was none. */
  consume(call: Call): boolean {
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
    const get = (name: string): string | undefined => findToken(this.#rpc.request.message, name);
    proveUser(this.#context.userTokens, { get }, undefined, (proof) => this.#serve(proof));
  }

  #serve(proof: UserProof): void {
    const read = readEnvoyCall(this.#rpc.request.message, this.#context, proof);
    if (read.kind === 'invalid') {
      this.#deny(read.denial);
      return;
    }
    this.#call = read.wanted.call;
    this.#context.roster.register(this.#call.agent);
    if (read.kind !== 'request') this.#checkAndCharge(read);
    else if (this.#context.admissions.isDraining) this.#deny(stopping(this.#connection.id));
    else this.#decide(read);
  }

  #decide({ wanted, use }: EnvoyCall): void {
    const timeoutMs = remainingMsOf(this.#rpc);
    const toRepeatable = () => repeatableOf(wanted.call, this.#connection, undefined);
    const admission = new Admission(this.#context);
    admission.submit({
      requests: [{ ...wanted, toRepeatable, hold: { maxHoldMs: holdBoundMs(timeoutMs) } }],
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
    this.#reply(
      toAllowedResponse(this.#descriptors, governor.views.limitStatuses(allowed.chain), allowed.id),
    );
  }

  /**
   * Responds with whether a call with these amounts would be allowed. A report is always charged; an estimate is
   * charged only if allowed.
   */
  #checkAndCharge({ kind, wanted, use }: EnvoyCall): void {
    const { governor, admissions } = this.#context;
    const request = { ...wanted, hold: NO_HOLD };
    const preview = admissions.preview(request);
    const hasTokens = use.usage !== undefined;
    const wasDue = kind !== 'check' && hasTokens && this.#due.consume(wanted.call);
    const isReport = kind === 'report' || wasDue;
    // A report describes a call that has already run, so do not record a denial.
    if (!isReport && preview.kind === 'deny') {
      this.#deny(preview.denial);
      return;
    }
    if (!isReport && hasTokens) this.#due.expect(wanted.call);
    if (kind !== 'check') this.#charge(request, use, preview.chain);
    if (preview.kind === 'deny') {
      this.#sendDenial({ denial: preview.denial, decisionId: '' });
      return;
    }
    const response = toAllowedResponse(this.#descriptors, governor.views.limitStatuses(preview.chain));
    if (kind === 'check' || isReport || !governor.persistence.isShared) this.#reply(response);
    else void this.#replyOnceSaved(response);
  }

  async #replyOnceSaved(response: RateLimitResponse): Promise<void> {
    const { persistence } = this.#context.governor;
    if (await persistence.sync()) this.#reply(response);
    else this.#deny(persistence.denyUnsaved(0));
  }

  #charge(request: UnqueuedRequest, use: EnvoyCall['use'], chain: Chain | undefined): void {
    const { governor, observer, nextDecisionId } = this.#context;
    const cost = Array.from(NO_COST, (none, at) => use.actual[at] ?? none);
    governor.charge({ ...request, cost, metering: 'complete', isUnbounded: false });
    const added = { ...use, id: nextDecisionId(), call: request.call, durationMs: 0, isAddition: true };
    if (chain !== undefined) observer.settled({ ...added, chain });
  }

  #deny(denial: Denial): void {
    const call = this.#call ?? unreadCall(this.#context);
    this.#sendDenial(deny(this.#context, { call, denial }));
  }

  /** Sends the denial in the upstream API's error format, so that its SDKs display the message. */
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

// Responses to Envoy. Envoy adds their headers to its own response, and sends a denial body with its own status code.

/** Builds the response for an allowed call. Each descriptor's status shows the call's tightest enforced limit. */
function toAllowedResponse(
  descriptors: number,
  limitStatuses: readonly LimitStatus[],
  decisionId?: string,
): RateLimitResponse {
  const fields = decisionId === undefined ? [] : ['flyball-decision', decisionId];
  appendLimitHeaders(fields, limitStatuses);
  const [tightest] = limitStatuses
    .filter(({ rule }) => !rule.shadow && rule.unit !== 'Concurrency')
    .sort((a, b) => b.usedPercent - a.usedPercent);
  const status = toStatus(Code.OK, tightest && toShownLimit(tightest));
  return create(RateLimitResponseSchema, {
    overallCode: Code.OK,
    statuses: new Array<Status>(descriptors).fill(status),
    responseHeadersToAdd: fields.flatMap((key, at) =>
      at % 2 === 0 ? { key, value: fields[at + 1] ?? '' } : [],
    ),
  });
}

/** Every denial is OVER_LIMIT. Envoy treats a gRPC error as a service failure, and fails open by default. */
function toDeniedResponse(
  descriptors: number,
  denial: Denial,
  { headers, body }: HttpResponse,
): RateLimitResponse {
  const [binding] = countedViolations(denial);
  const status = toStatus(
    Code.OVER_LIMIT,
    binding && { ...binding, name: limitName(binding.policy.name, binding.limit), resetMs: denial.waitMs },
  );
  return create(RateLimitResponseSchema, {
    overallCode: Code.OVER_LIMIT,
    statuses: new Array<Status>(descriptors).fill(status),
    responseHeadersToAdd: headers.map(([key, value]) => ({ key, value })),
    rawBody: Buffer.from(body),
  });
}

function toShownLimit({ rule, remaining, resetMs }: LimitStatus): ShownLimit {
  const name = limitName(rule.policy, rule.limit);
  return { name, quota: rule.quota, windowSeconds: windowSecondsOf(rule.shape), remaining, resetMs };
}

function toStatus(code: Code, limit: ShownLimit | undefined): Status {
  if (limit === undefined) return { code };
  const { name, quota, windowSeconds, remaining, resetMs } = limit;
  const unit = TIME_UNITS.get(windowSeconds) ?? TimeUnit.UNKNOWN;
  return {
    code,
    currentLimit: { name, requestsPerUnit: toUint32(quota), unit },
    limitRemaining: toUint32(remaining),
    // Round up to whole seconds, because Envoy truncates fractions and a client that retries too early is denied again.
    ...(Number.isFinite(resetMs) && {
      durationUntilReset: durationFromMs(Math.ceil(resetMs / 1_000) * 1_000),
    }),
  };
}

function toUint32(amount: number): number {
  return Math.min(MAX_UINT32, Math.max(0, Math.floor(amount)));
}
