// The errors for requests that cannot be parsed or carried out. None of them is a decision.

import { status } from '@grpc/grpc-js';
import type { Denial } from '../../core/denial/denial.ts';
import { identityInvalid, malformed } from '../call/denials.ts';
import type { ReadCall } from './call-request.ts';
import type { FieldProblem } from './field-problems.ts';
import { type GrpcDenial, toGrpcDenial, toGrpcError } from './grpc-denial.ts';
import { MAX_OPEN, MAX_OPEN_PER_CONNECTION } from './reservation-registry.ts';

/** The request's bytes are not the expected message. */
export const NO_MESSAGE = malformed('The request is no such message: use the contracts of proto/flyball/v1.');
const WRONG_FIELDS = malformed('Fields of the request are wrong.');

/** The denial for a call that could not be parsed. */
export function denialOf(read: Exclude<ReadCall, { kind: 'read' }>): Denial {
  return read.kind === 'foreign-agent' ? identityInvalid(read.problem) : WRONG_FIELDS;
}

/** The error for a rejected request. It has no decision id and is not to be retried. */
export function rejected(denial: Denial, problems: readonly FieldProblem[] = []): GrpcDenial {
  return toGrpcDenial(denial, { decisionId: '', attempt: 1, remainingMs: 0 }, problems);
}

/** The error for an invalid request. Without `problems`, the message itself could not be decoded. */
export function invalid(problems: readonly FieldProblem[]): GrpcDenial {
  return rejected(problems.length > 0 ? WRONG_FIELDS : NO_MESSAGE, problems);
}

/** The connection or the process has as many reservations as it may have. */
export function tooManyOpen(): GrpcDenial {
  const text = `Too many reservations are open: at most ${MAX_OPEN_PER_CONNECTION} of one connection and ${MAX_OPEN} in all. Settle some, or give them a shorter ttl_ms.`;
  return toGrpcError(status.RESOURCE_EXHAUSTED, text, 'TOO_MANY_RESERVATIONS');
}

/** The id names no reservation that is remembered. */
export function unknownReservation(): GrpcDenial {
  const text = 'No reservation of this id is remembered; nothing was changed.';
  return toGrpcError(status.NOT_FOUND, text, 'RESERVATION_UNKNOWN');
}

/** The reservation has ended, or it has no ttl and ends with its connection. */
export function notRenewable(why: 'has-ended' | 'is-bound'): GrpcDenial {
  const text =
    why === 'has-ended'
      ? 'The reservation has ended: reserve again.'
      : 'The reservation is bound to its connection: only one with a ttl_ms is renewed.';
  return toGrpcError(status.FAILED_PRECONDITION, text, 'RESERVATION_NOT_RENEWABLE');
}
