// Answers to requests that cannot be read, or that ask for what cannot be done. None of them is a decision.

import { status } from '@grpc/grpc-js';
import type { Refusal } from '../../core/denial/denial.ts';
import { identityInvalid, malformed } from '../call/denials.ts';
import { type GrpcRefusal, toGrpcError, toGrpcRefusal } from './answer.ts';
import type { ReadCall } from './call-request.ts';
import type { FieldProblem } from './field-problems.ts';
import { MAX_OPEN, MAX_OPEN_PER_CONNECTION } from './reservation-book.ts';

/** The bytes of the request are something else. */
export const NO_MESSAGE = malformed('The request is no such message: use the contracts of proto/flyball/v1.');
const WRONG_FIELDS = malformed('Fields of the request are wrong.');

/** Why a call was not read, as a refusal. */
export function refusalOf(read: Exclude<ReadCall, { kind: 'read' }>): Refusal {
  return read.kind === 'foreign-agent' ? identityInvalid(read.problem) : WRONG_FIELDS;
}

/** A refusal of what is no decision: without an id, and not to be tried again. */
export function refused(refusal: Refusal, problems: readonly FieldProblem[] = []): GrpcRefusal {
  return toGrpcRefusal(refusal, { decisionId: '', attempt: 1, remainingMs: 0 }, problems);
}

/** A request that cannot be read; without problems it is no such message. */
export function invalid(problems: readonly FieldProblem[]): GrpcRefusal {
  return refused(problems.length > 0 ? WRONG_FIELDS : NO_MESSAGE, problems);
}

/** The connection or the process has as many reservations as it may have. */
export function tooManyOpen(): GrpcRefusal {
  const text = `Too many reservations are open: at most ${MAX_OPEN_PER_CONNECTION} of one connection and ${MAX_OPEN} in all. Settle some, or give them a shorter ttl_ms.`;
  return toGrpcError(status.RESOURCE_EXHAUSTED, text, 'TOO_MANY_RESERVATIONS');
}

/** The id names no reservation that is remembered. */
export function unknownReservation(): GrpcRefusal {
  const text = 'No reservation of this id is remembered; nothing was changed.';
  return toGrpcError(status.NOT_FOUND, text, 'RESERVATION_UNKNOWN');
}

/** The reservation is over, or ends with its connection. */
export function notRenewable(why: 'has-ended' | 'is-bound'): GrpcRefusal {
  const text =
    why === 'has-ended'
      ? 'The reservation has ended: reserve again.'
      : 'The reservation is bound to its connection: only one with a ttl_ms is renewed.';
  return toGrpcError(status.FAILED_PRECONDITION, text, 'RESERVATION_NOT_RENEWABLE');
}
