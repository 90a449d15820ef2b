// Handles one Reserve RPC, from its request to its response.

import type { sendUnaryData } from '@grpc/grpc-js';
import type { Call } from '../../../core/call/call.ts';
import type { HoldPolicy } from '../../../core/chain/hold-policy.ts';
import type { ReserveRequest, ReserveResponse } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { Admission, type AdmissionContext } from '../../call/admission.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import { approvalWaitBoundMs, budgetWaitBoundMs, holdBoundMs } from '../../call/deadline.ts';
import { type CallerConnection, type RepeatableCall, retryDigestOf } from '../../call/denied-callers.ts';
import type { RecordedDenial } from '../../call/deny.ts';
import type { RequestedCall } from './call-request.ts';
import type { GrpcContext } from './grpc-context.ts';
import { toGrpcDenial } from './grpc-denial.ts';
import { toLimitStatusMessage } from './limit-status-message.ts';
import type { GrpcConnection } from './reservation.ts';
import type { ReservationRegistry } from './reservation-registry.ts';

/** The dependencies of a Reserve RPC. */
export type ReserveContext = GrpcContext & AdmissionContext & { readonly reservations: ReservationRegistry };

/** A parsed request, and the callback for its response. */
type ReserveArguments = {
  readonly connection: GrpcConnection;
  readonly request: ReserveRequest;
  readonly requested: RequestedCall;
  /** The deadline in wall-clock milliseconds; Infinity if there is none. */
  readonly deadlineMs: number;
  /** How many times the gRPC library has automatically retried this call. */
  libraryRetries(): number;
  /** Calls `listener` when the caller cancels or disconnects. */
  onCancelled(listener: () => void): void;
  readonly reply: sendUnaryData<ReserveResponse>;
};

/** Decides a call that has claimed capacity for a reservation, and responds immediately or after a hold. */
export function reserveCall(context: ReserveContext, given: ReserveArguments): void {
  const { requested, connection, request, deadlineMs } = given;
  const { call, cost, metering, isCostUndeclared } = requested;
  const hasDeadline = deadlineMs < Number.POSITIVE_INFINITY;
  const timeoutMs = deadlineMs - context.clock.wallMs();
  const requestedHoldMs = request.maxHoldMs ?? Number.POSITIVE_INFINITY;
  const toRepeatable = () => repeatableOf(call, connection, request.attempt);
  const hold: HoldPolicy = {
    maxHoldMs: Math.min(requestedHoldMs, holdBoundMs(timeoutMs)),
    maxApprovalWaitMs: hasDeadline ? Math.min(requestedHoldMs, approvalWaitBoundMs(timeoutMs)) : undefined,
    maxBudgetWaitMs: Math.min(requestedHoldMs, budgetWaitBoundMs(timeoutMs)),
    hasKnownTimeout: hasDeadline,
    prefersHold: hasDeadline,
  };
  const admission = new Admission(context);
  admission.submit({
    requests: [{ call, cost, metering, isCostUndeclared, hold, toRepeatable }],
    decided: (result) => {
      if (result.kind === 'denied') sendDenial(context, given, result.recorded);
      else for (const allowed of result.allowed) sendAllowed(context, given, allowed);
    },
  });
  if (!admission.isHeld) return;
  given.onCancelled(() => {
    if (admission.isHeld) context.reservations.release(connection);
    admission.abandon();
  });
}

function sendAllowed(context: ReserveContext, given: ReserveArguments, allowed: AllowedCall): void {
  const { reservations, governor } = context;
  const { connection, request, requested, reply } = given;
  if (!connection.isOpen) {
    reservations.release(connection);
    allowed.abandon();
    return;
  }
  const { reserved, tool } = requested;
  const reservationId = reservations.open({ allowed, reserved, tool, connection, ttlMs: request.ttlMs });
  const tightest = governor.views.tightest(allowed.chain);
  const response: ReserveResponse = {
    $typeName: 'flyball.v1.ReserveResponse',
    reservationId,
    decisionId: allowed.id,
    heldMs: allowed.decided.waited.heldMs,
  };
  if (tightest !== undefined) response.tightest = toLimitStatusMessage(tightest.status);
  reply(null, response);
  allowed.record();
}

function sendDenial(context: ReserveContext, given: ReserveArguments, recorded: RecordedDenial): void {
  context.reservations.release(given.connection);
  const remainingMs = given.deadlineMs - context.clock.wallMs();
  const attempt = 1 + Math.max(given.request.attempt ?? 0, given.libraryRetries());
  given.reply(toGrpcDenial(recorded.denial, { decisionId: recorded.decisionId, attempt, remainingMs }));
}

/** Returns the attributes used to recognize a retry of this call by the same caller. */
export function repeatableOf(
  call: Call,
  connection: CallerConnection,
  repeats: number | undefined,
): RepeatableCall {
  const { kind, tool, model, upstream, inputTokens, maxOutputTokens } = call;
  const digest = retryDigestOf(call, kind, tool, model, upstream, inputTokens, maxOutputTokens);
  return { digest, connection, repeats };
}
