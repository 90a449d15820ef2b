// The Limits service, which programs call before and after their own calls. It parses requests and serves them using
// the reservations and the governor.

import { create } from '@bufbuild/protobuf';
import {
  type Metadata,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import type { Preview } from '../../../core/decide/decision.ts';
import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Handlers, Received } from '../../../lib/wire/service-definition.ts';
import {
  type CheckRequestSchema,
  type CheckResponse,
  Ending,
  type LimitsService,
  Outcome,
  type RenewRequest,
  type RenewResponse,
  RenewResponseSchema,
  type ReserveRequestSchema,
  type ReserveResponse,
  type SettleRequest,
  type SettleResponse,
  Verdict,
  type WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { DEFAULT_HOLD } from '../../call/deadline.ts';
import { identityInvalid, malformed, stopping } from '../../call/denials.ts';
import { deny } from '../../call/deny.ts';
import { proveUser, type UserProof } from '../../identity/prove-user.ts';
import { toBackpressureMessage } from './backpressure-message.ts';
import { callerProblemOf, type ReadCall, readCall, readQuery, unreadCall } from './call-request.ts';
import type { Connections } from './connections.ts';
import { type FieldProblem, FieldProblems } from './field-problems.ts';
import { type GrpcDenial, toGrpcCapacityDenial, toGrpcDenial, toGrpcError } from './grpc-denial.ts';
import { toLimitStatusMessage } from './limit-status-message.ts';
import { remainingMsOf } from './remaining-time.ts';
import { checkUsage, type ReportedOutcome, toReportedUsage } from './reported-usage.ts';
import { MAX_OPEN, MAX_OPEN_PER_CONNECTION, MAX_TTL_MS } from './reservation-registry.ts';
import { type ReserveContext, repeatableOf, reserveCall } from './reserve-call.ts';
import type { Watchers } from './watchers.ts';

/** The dependencies of the service. */
export type LimitsContext = ReserveContext & {
  readonly connections: Connections;
  readonly watchers: Watchers;
};

/** The denial for a request that does not decode as the expected message. */
const NO_MESSAGE = malformed(
  'Failed to decode the request message: use the definitions in proto/flyball/v1.',
);
const WRONG_FIELDS = malformed('The request has invalid fields.');

/** Creates the handlers of the Limits service. */
export function createLimitsService(context: LimitsContext): Handlers<typeof LimitsService> {
  return {
    reserve: (rpc, reply) => {
      const { gate } = context;
      const start = () => withUser(context, rpc, (proof) => reserve(context, rpc, reply, proof));
      if (gate?.isClosed) gate.hold(start);
      else start();
    },
    settle: (rpc, reply) => settle(context, rpc.request.message, reply),
    renew: (rpc, reply) => renew(context, rpc.request.message, reply),
    check: (rpc, reply) => withUser(context, rpc, (proof) => check(context, rpc, reply, proof)),
    watch: (stream) => withUser(context, stream, (proof) => watch(context, stream, proof)),
  };
}

/** Verifies the token in the RPC's metadata. Calls `proceed` unless the RPC has been canceled by then. */
function withUser(
  { userTokens }: LimitsContext,
  rpc: { readonly metadata: Metadata; readonly cancelled: boolean },
  proceed: (proof: UserProof) => void,
): void {
  const get = (name: string): string | undefined => rpc.metadata.get(name).join(',') || undefined;
  proveUser(userTokens, { get }, undefined, (proof) => rpc.cancelled || proceed(proof));
}

function reserve(
  context: LimitsContext,
  rpc: ServerUnaryCall<Received<typeof ReserveRequestSchema>, ReserveResponse>,
  reply: sendUnaryData<ReserveResponse>,
  proof: UserProof,
): void {
  const request = rpc.request.message;
  const connection = context.connections.find(rpc.getPeer());
  // The caller has disconnected.
  if (connection === undefined) return;
  const { isDraining } = context.admissions;
  if (isDraining || request === undefined) {
    reply(denyEarly(context, isDraining ? stopping(connection.id) : NO_MESSAGE));
    return;
  }
  const problems = new FieldProblems();
  if (request.ttlMs !== undefined) problems.checkDuration('ttl_ms', request.ttlMs, MAX_TTL_MS);
  const read = readCall(request, context, problems, proof);
  if (read.kind !== 'read') {
    reply(denyEarly(context, denialOf(read), problems.found));
    return;
  }
  if (!context.reservations.claim(connection)) {
    context.recordCapacityDenial('TOO_MANY_RESERVATIONS');
    reply(tooManyOpen(remainingMsOf(rpc)));
    return;
  }
  context.roster.register(read.requested.call.agent);
  const trace = context.tracing?.traceReserve((name) => rpc.metadata.get(name).join(',') || undefined);
  reserveCall(context, {
    connection,
    request,
    requested: trace ? { ...read.requested, call: { ...read.requested.call, trace } } : read.requested,
    deadlineMs: context.clock.wallMs() + remainingMsOf(rpc),
    libraryRetries: () => retriesOf(rpc.metadata),
    onCancelled: (listener) => rpc.on('cancelled', listener),
    reply,
  });
}

function settle(
  { reservations, prices }: LimitsContext,
  request: SettleRequest | undefined,
  reply: sendUnaryData<SettleResponse>,
): void {
  const problems = new FieldProblems();
  if (request !== undefined) checkUsage(request.usage, problems);
  const outcome = OUTCOMES.get(request?.outcome ?? Outcome.UNSPECIFIED);
  if (outcome === undefined) problems.add('outcome', 'must be COMPLETE, FAILED or NOT_SENT');
  if (request === undefined || outcome === undefined || problems.found.length > 0) {
    reply(invalid(problems.found));
    return;
  }
  const found = reservations.find(request.reservationId);
  if (found === undefined) {
    reply(unknownReservation());
    return;
  }
  if (found.kind === 'open')
    reservations.settle(
      found.reservation,
      toReportedUsage(
        found.reservation,
        { outcome, usage: request.usage, ranMs: found.reservation.allowed.ranMs },
        prices,
      ),
    );
  const alreadySettled = found.kind === 'ended';
  const ending = found.kind === 'ended' ? found.ending : Ending.SETTLED;
  reply(null, { $typeName: 'flyball.v1.SettleResponse', alreadySettled, ending });
}

function renew(
  { reservations }: LimitsContext,
  request: RenewRequest | undefined,
  reply: sendUnaryData<RenewResponse>,
): void {
  const problems = new FieldProblems();
  problems.checkDuration('ttl_ms', request?.ttlMs ?? 0, MAX_TTL_MS);
  if (request === undefined || problems.found.length > 0) {
    reply(invalid(problems.found));
    return;
  }
  const found = reservations.find(request.reservationId);
  if (found === undefined) reply(unknownReservation());
  else if (found.kind === 'ended') reply(notRenewable('has-ended'));
  else if (reservations.renew(found.reservation, request.ttlMs)) reply(null, create(RenewResponseSchema));
  else reply(notRenewable('is-bound'));
}

function check(
  context: LimitsContext,
  rpc: ServerUnaryCall<Received<typeof CheckRequestSchema>, CheckResponse>,
  reply: sendUnaryData<CheckResponse>,
  proof: UserProof,
): void {
  const request = rpc.request.message;
  if (request === undefined) {
    reply(invalid([]));
    return;
  }
  const problems = new FieldProblems();
  const read = readCall(request, context, problems, proof);
  if (read.kind !== 'read') {
    reply(rejected(denialOf(read), problems.found));
    return;
  }
  const { governor, admissions, clock, connections } = context;
  const { call, cost, metering, isCostUndeclared } = read.requested;
  // Called only if the call would be denied.
  const callerHash = (): number => {
    const connection = connections.find(rpc.getPeer()) ?? NO_CONNECTION;
    return admissions.deniedCallers.preview(repeatableOf(call, connection, undefined), clock.nowMs()) ?? 0;
  };
  const preview = admissions.preview({
    call,
    cost,
    metering,
    isCostUndeclared,
    hold: DEFAULT_HOLD,
    callerHash,
  });
  reply(null, toCheckResponse(preview, governor));
}

function watch(
  { roster, governor, watchers, limitStatuses }: LimitsContext,
  stream: ServerWritableStream<Received<typeof WatchRequestSchema>, WatchResponse>,
  proof: UserProof,
): void {
  const problems = new FieldProblems();
  const query = readQuery(stream.request.message, problems, proof);
  if (query === undefined || problems.found.length > 0) {
    stream.emit('error', invalid(problems.found));
    return;
  }
  const callerProblem = callerProblemOf(query.agent ?? '', proof, roster);
  if (callerProblem !== undefined) {
    stream.emit('error', rejected(identityInvalid(callerProblem)));
    return;
  }
  watchers.add(WatchResponseSchema, stream, () =>
    create(WatchResponseSchema, {
      revision: BigInt(governor.active.policies.revision),
      limits: limitStatuses(query).map(({ status: limitStatus, key }) =>
        toLimitStatusMessage(limitStatus, key),
      ),
    }),
  );
}

function toCheckResponse(preview: Preview, governor: LimitsContext['governor']): CheckResponse {
  const { chain } = preview;
  const denial = preview.kind === 'deny' ? preview.denial : undefined;
  const response: CheckResponse = {
    $typeName: 'flyball.v1.CheckResponse',
    verdict: VERDICTS[preview.kind],
    waitMs: BigInt(Math.ceil(preview.kind === 'hold' ? preview.waitMs : (denial?.waitMs ?? 0))),
    limits:
      chain === undefined
        ? []
        : governor.views.limitStatuses(chain).map((limitStatus) => toLimitStatusMessage(limitStatus)),
    revision: BigInt(governor.active.policies.revision),
  };
  if (denial !== undefined)
    response.refusal = toBackpressureMessage(toBackpressure(denial, { decisionId: '', attempt: 1 }));
  return response;
}

/** A placeholder for the connection of a caller that has disconnected. */
const NO_CONNECTION = { id: 0, isOpen: false };

const VERDICTS: Readonly<Record<Preview['kind'], Verdict>> = {
  allow: Verdict.ADMIT,
  hold: Verdict.HOLD,
  deny: Verdict.REFUSE,
};

const OUTCOMES: ReadonlyMap<number, ReportedOutcome> = new Map([
  [Outcome.UNSPECIFIED, 'complete'],
  [Outcome.COMPLETE, 'complete'],
  [Outcome.FAILED, 'failed'],
  [Outcome.NOT_SENT, 'not-sent'],
]);

/** Denies a call before it reaches the governor. That still counts as a decision, with an id and a log line. */
function denyEarly(
  context: LimitsContext,
  denial: Denial,
  problems: readonly FieldProblem[] = [],
): GrpcDenial {
  const { decisionId } = deny(context, { call: unreadCall(context), denial });
  return toGrpcDenial(denial, { decisionId, attempt: 1, remainingMs: Number.POSITIVE_INFINITY }, problems);
}

/** Returns how many times the gRPC library has already sent this call in its automatic retries (gRPC A6). */
function retriesOf(metadata: Metadata): number {
  const attempts = Number.parseInt(String(metadata.get('grpc-previous-rpc-attempts')[0] ?? ''), 10);
  return Number.isNaN(attempts) ? 0 : Math.max(attempts, 0);
}

// The errors for requests that cannot be parsed or carried out. None of them is a decision.

/** The denial for a call that could not be parsed. */
function denialOf(read: Exclude<ReadCall, { kind: 'read' }>): Denial {
  return read.kind === 'foreign-caller' ? identityInvalid(read.problem) : WRONG_FIELDS;
}

/** The error for a rejected request. It has no decision id, and the client should not retry. */
function rejected(denial: Denial, problems: readonly FieldProblem[] = []): GrpcDenial {
  return toGrpcDenial(denial, { decisionId: '', attempt: 1, remainingMs: 0 }, problems);
}

/** The error for an invalid request. Without `problems`, the message itself could not be decoded. */
function invalid(problems: readonly FieldProblem[]): GrpcDenial {
  return rejected(problems.length > 0 ? WRONG_FIELDS : NO_MESSAGE, problems);
}

/** The error for a connection or process that has reached its reservation limit. */
function tooManyOpen(remainingMs: number): GrpcDenial {
  const text = `Too many open reservations: the maximum is ${MAX_OPEN_PER_CONNECTION} per connection and ${MAX_OPEN} in total. Settle some, or use a shorter ttl_ms.`;
  return toGrpcCapacityDenial('TOO_MANY_RESERVATIONS', text, remainingMs);
}

function unknownReservation(): GrpcDenial {
  const text = 'Reservation not found; nothing was changed.';
  return toGrpcError(status.NOT_FOUND, text, 'RESERVATION_UNKNOWN');
}

/**
 * The error for a reservation that cannot be renewed. Either it has ended, or it is bound to its connection and has no
 * TTL.
 */
function notRenewable(why: 'has-ended' | 'is-bound'): GrpcDenial {
  const text =
    why === 'has-ended'
      ? 'The reservation has ended: reserve again.'
      : 'The reservation is bound to its connection: only reservations with a ttl_ms can be renewed.';
  return toGrpcError(status.FAILED_PRECONDITION, text, 'RESERVATION_NOT_RENEWABLE');
}
