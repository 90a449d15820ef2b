// Handles one Reserve RPC, from its request to its response.

import type { sendUnaryData } from '@grpc/grpc-js';
import type { Call } from '../../core/call/call.ts';
import { hashString } from '../../core/common/hash-string.ts';
import type { ReserveRequest, ReserveResponse } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import type { CallContext } from '../call/call-context.ts';
import { holdBoundMs, personWaitBoundMs } from '../call/deadline.ts';
import { stopping } from '../call/denials.ts';
import type { CallerConnection, RepeatableCall } from '../call/denied-callers.ts';
import type { RecordedDenial } from '../call/deny.ts';
import type { OpenCall, OpenCalls } from '../call/open-calls.ts';
import { PendingCall } from '../call/pending-call.ts';
import type { RequestedCall } from './call-request.ts';
import type { GrpcContext } from './grpc-context.ts';
import { toGrpcDenial } from './grpc-denial.ts';
import type { GrpcConnection } from './reservation.ts';
import type { ReservationRegistry } from './reservation-registry.ts';
import { toStandingMessage } from './standing-message.ts';

/** The dependencies of a Reserve. */
export type ReserveContext = GrpcContext &
  CallContext & {
    readonly reservations: ReservationRegistry;
    /** The calls that are held. */
    readonly held: OpenCalls<HeldRpc>;
  };

/** An RPC whose call is held. `stop` denies it, because the process is shutting down. */
export type HeldRpc = OpenCall & { stop(): void };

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
export class ReserveCall implements HeldRpc {
  place = 0;
  readonly #context: ReserveContext;
  readonly #given: ReserveArguments;
  readonly #pending: PendingCall;
  #isWaiting = false;

  constructor(context: ReserveContext, given: ReserveArguments) {
    this.#context = context;
    this.#given = given;
    const { requested, connection, request, deadlineMs } = given;
    const { call, cost, metering } = requested;
    const toRepeatable = (): RepeatableCall => repeatableOf(call, connection, request.attempt);
    this.#pending = new PendingCall(
      context,
      {
        call,
        cost,
        metering,
        toRepeatable,
        maxHoldMs: this.#waitMs(holdBoundMs),
        personWaitMs: deadlineMs < Number.POSITIVE_INFINITY ? this.#waitMs(personWaitBoundMs) : undefined,
        isPatient: deadlineMs < Number.POSITIVE_INFINITY,
        isHeldFirst: deadlineMs < Number.POSITIVE_INFINITY,
      },
      (result) => {
        this.#stopWaiting();
        if (result.kind === 'allowed') this.#allow(result.allowed);
        else this.#deny(result.recorded);
      },
    );
  }

  /** Decides the call or starts to hold it. Returns true if it is held; then call `cancelled` if the caller leaves. */
  start(): boolean {
    this.#pending.start();
    if (!this.#pending.isHeld) return false;
    this.#isWaiting = true;
    this.#context.held.add(this);
    return true;
  }

  /** The caller has cancelled or disconnected. Does nothing if the call was already answered. */
  cancelled(): void {
    if (!this.#stopWaiting()) return;
    this.#pending.abandon();
    this.#context.reservations.release(this.#given.connection);
  }

  /** Denies the held call, because the process is shutting down. */
  stop(): void {
    this.#stopWaiting();
    const recorded = this.#pending.stop(stopping(this.#given.connection.id));
    if (recorded !== undefined) this.#deny(recorded);
  }

  /** False if it was not waiting. */
  #stopWaiting(): boolean {
    const wasWaiting = this.#isWaiting;
    this.#isWaiting = false;
    if (wasWaiting) this.#context.held.remove(this);
    return wasWaiting;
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
    const tightest = governor.tightest(allowed.chain);
    const response: ReserveResponse = {
      $typeName: 'flyball.v1.ReserveResponse',
      reservationId,
      decisionId: allowed.id,
      heldMs: allowed.heldMs,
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
