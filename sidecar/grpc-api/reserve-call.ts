// Handles one Reserve RPC, from its request to its response.

import type { sendUnaryData } from '@grpc/grpc-js';
import type { Call } from '../../core/call/call.ts';
import { hashString } from '../../core/common/hash-string.ts';
import type { ReserveRequest, ReserveResponse } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import { Admission, type AdmissionContext } from '../call/admission.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import { holdBoundMs, personWaitBoundMs } from '../call/deadline.ts';
import type { CallerConnection, RepeatableCall } from '../call/denied-callers.ts';
import type { RecordedDenial } from '../call/deny.ts';
import type { RequestedCall } from './call-request.ts';
import type { GrpcContext } from './grpc-context.ts';
import { toGrpcDenial } from './grpc-denial.ts';
import type { GrpcConnection } from './reservation.ts';
import type { ReservationRegistry } from './reservation-registry.ts';
import { toStandingMessage } from './standing-message.ts';

/** The dependencies of a Reserve. */
export type ReserveContext = GrpcContext & AdmissionContext & { readonly reservations: ReservationRegistry };

/** A parsed request, and the callback for its response. */
export type ReserveArguments = {
  readonly connection: GrpcConnection;
  readonly request: ReserveRequest;
  readonly requested: RequestedCall;
  /** The deadline in wall-clock milliseconds; Infinity if there is none. */
  readonly deadlineMs: number;
  /** How often the gRPC library itself has sent this call before. */
  libraryRetries(): number;
  readonly reply: sendUnaryData<ReserveResponse>;
};

/** A call that has claimed room for a reservation. */
export class ReserveCall {
  readonly #context: ReserveContext;
  readonly #given: ReserveArguments;
  readonly #admission: Admission;

  constructor(context: ReserveContext, given: ReserveArguments) {
    this.#context = context;
    this.#given = given;
    this.#admission = new Admission(context);
  }

  /** Decides the call or starts to hold it. Returns true if it is held; then call `cancelled` if the caller leaves. */
  start(): boolean {
    const { requested, connection, request, deadlineMs } = this.#given;
    const { call, cost, metering } = requested;
    const hasDeadline = deadlineMs < Number.POSITIVE_INFINITY;
    const wanted = {
      call,
      cost,
      metering,
      toRepeatable: () => repeatableOf(call, connection, request.attempt),
      maxHoldMs: this.#waitMs(holdBoundMs),
      personWaitMs: hasDeadline ? this.#waitMs(personWaitBoundMs) : undefined,
      isPatient: hasDeadline,
      isHeldFirst: hasDeadline,
    };
    this.#admission.submit({
      requests: [wanted],
      decided: (result) => {
        if (result.kind === 'denied') this.#deny(result.recorded);
        else for (const allowed of result.allowed) this.#allow(allowed);
      },
    });
    return this.#admission.isHeld;
  }

  /** The caller has cancelled or disconnected. Does nothing if the call was already answered. */
  cancelled(): void {
    if (this.#admission.isHeld) this.#context.reservations.release(this.#given.connection);
    this.#admission.abandon();
  }

  #allow(allowed: AllowedCall): void {
    const { reservations, governor } = this.#context;
    const { connection, request, requested, reply } = this.#given;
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
    if (tightest !== undefined) response.tightest = toStandingMessage(tightest.standing);
    reply(null, response);
    allowed.record();
  }

  #deny({ denial, decisionId }: RecordedDenial): void {
    const { clock, reservations } = this.#context;
    const { deadlineMs, connection, request, reply } = this.#given;
    reservations.release(connection);
    const remainingMs = deadlineMs - clock.wallMs();
    const attempt = 1 + Math.max(request.attempt ?? 0, this.#given.libraryRetries());
    reply(toGrpcDenial(denial, { decisionId, attempt, remainingMs }));
  }

  #waitMs(boundOf: (patienceMs: number) => number): number {
    const { request, deadlineMs } = this.#given;
    const boundMs = boundOf(deadlineMs - this.#context.clock.wallMs());
    return Math.min(boundMs, request.maxHoldMs ?? boundMs);
  }
}

/** The parts of a call by which a retry from the same caller is recognised. */
export function repeatableOf(
  call: Call,
  connection: CallerConnection,
  repeats: number | undefined,
): RepeatableCall {
  const { kind, agent, user, session, tool, model, upstream, inputTokens, maxOutputTokens } = call;
  const digest = hashString(
    [kind, agent, user, session, tool, model, upstream, inputTokens, maxOutputTokens].join('\n'),
  );
  return { digest, connection, repeats };
}
