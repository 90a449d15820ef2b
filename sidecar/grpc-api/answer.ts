// A refusal in the words of gRPC: a status without a message, whose trailers carry `google.rpc.Status` with the details that
// gRPC libraries know (google/rpc/error_details.proto) and the Backpressure object beside them.

import { create, toBinary } from '@bufbuild/protobuf';
import { type Any, anyPack } from '@bufbuild/protobuf/wkt';
import { Metadata, type ServerErrorResponse, status } from '@grpc/grpc-js';
import { toWhole } from '../../core/denial/amount.ts';
import { type BackpressureContext, toBackpressure } from '../../core/denial/backpressure.ts';
import type { Denial, Violation } from '../../core/denial/denial.ts';
import { DENY_CLASS_RULES } from '../../core/denial/deny-class.ts';
import { fitDenial } from '../../core/denial/fit-denial.ts';
import { toMessage } from '../../core/denial/message.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import { UNIT_LABELS } from '../../core/denial/unit-label.ts';
import { countedViolations, limitName, toReadingWords } from '../../core/denial/violation.ts';
import { BackpressureSchema } from '../../proto/gen/flyball/v1/backpressure_pb.ts';
import {
  BadRequestSchema,
  ErrorInfoSchema,
  QuotaFailureSchema,
  RetryInfoSchema,
} from '../../proto/gen/google/rpc/error_details_pb.ts';
import { StatusSchema } from '../../proto/gen/google/rpc/status_pb.ts';
import { toBackpressureMessage } from './backpressure-message.ts';
import type { FieldProblem } from './field-problems.ts';

/** The namespace of our reasons in ErrorInfo. */
const DOMAIN = 'flyball.dev';

/**
 * Bytes of the details. They travel in a header, in base64, and many libraries refuse a call whose headers are larger than
 * 8 KiB.
 */
export const MAX_DETAILS_BYTES = 4_096;

/** What a call is answered with that was not admitted. */
export type GrpcDenial = Required<
  Pick<ServerErrorResponse, 'code' | 'details' | 'metadata' | 'name' | 'message'>
>;

/** What an answer needs to know beside the refusal. */
export type GrpcAnswerContext = BackpressureContext & {
  /** Until the caller's deadline, in milliseconds; Infinity where it has none. */
  readonly remainingMs: number;
};

/** The answer to a refused call. `problems` are the fields that were wrong, where the refusal is INVALID. */
export function toGrpcDenial(
  denial: Denial,
  context: GrpcAnswerContext,
  problems: readonly FieldProblem[] = [],
): GrpcDenial {
  const { grpcCode } = DENY_CLASS_RULES[denial.class];
  const code = status[grpcCode];
  const details = fitDenial(
    denial,
    (fitted) => encode(code, fitted, toDetails(fitted, context, problems)),
    ({ length }) => length <= MAX_DETAILS_BYTES,
  );
  const metadata = new Metadata();
  metadata.set('grpc-status-details-bin', details);
  metadata.set('grpc-retry-pushback-ms', String(pushbackMs(denial, context.remainingMs)));
  if (context.decisionId !== '') metadata.set(DECISION_TRAILER, context.decisionId);
  return toError(code, toMessage(denial), metadata);
}

/** Where a decision is named in the trailers of a refusal. */
const DECISION_TRAILER = 'flyball-decision';

/** An answer that is no decision about limits: what was asked for is not there, or cannot be done to it. */
export function toGrpcError(code: status, message: string, reason: string): GrpcDenial {
  const metadata = new Metadata();
  const info = create(ErrorInfoSchema, { reason, domain: DOMAIN });
  const encoded = create(StatusSchema, { code, message, details: [anyPack(ErrorInfoSchema, info)] });
  metadata.set('grpc-status-details-bin', Buffer.from(toBinary(StatusSchema, encoded)));
  metadata.set('grpc-retry-pushback-ms', '-1');
  return toError(code, message, metadata);
}

function toError(code: status, text: string, metadata: Metadata): GrpcDenial {
  return { name: 'Refused', code, message: text, details: text, metadata };
}

function encode(code: number, denial: Denial, details: readonly Any[]): Buffer {
  const message = create(StatusSchema, { code, message: toMessage(denial), details: [...details] });
  return Buffer.from(toBinary(StatusSchema, message));
}

function toDetails(
  denial: Denial,
  context: BackpressureContext,
  problems: readonly FieldProblem[],
): readonly Any[] {
  const object = toBackpressure(denial, context);
  const { reason, class: denyClass, action, decisionId } = object;
  const details = [
    anyPack(
      ErrorInfoSchema,
      create(ErrorInfoSchema, { reason, domain: DOMAIN, metadata: { class: denyClass, action, decisionId } }),
    ),
    anyPack(BackpressureSchema, toBackpressureMessage(object)),
  ];
  const wait = announcedWait(denial);
  if (wait !== undefined) details.push(anyPack(RetryInfoSchema, toRetryInfo(wait.ms)));
  const counted = countedViolations(denial);
  if (counted.length > 0)
    details.push(
      anyPack(QuotaFailureSchema, create(QuotaFailureSchema, { violations: counted.map(toQuotaViolation) })),
    );
  if (problems.length > 0)
    details.push(
      anyPack(
        BadRequestSchema,
        create(BadRequestSchema, { fieldViolations: problems.map((each) => ({ ...each })) }),
      ),
    );
  return details;
}

function toRetryInfo(waitMs: number): ReturnType<typeof create<typeof RetryInfoSchema>> {
  const seconds = Math.floor(waitMs / 1_000);
  return create(RetryInfoSchema, {
    retryDelay: { seconds: BigInt(seconds), nanos: (waitMs - seconds * 1_000) * 1_000_000 },
  });
}

function toQuotaViolation(violation: Violation): {
  subject: string;
  description: string;
  quotaMetric: string;
  quotaId: string;
  quotaValue: bigint;
} {
  const { unit, policy, limit, quota } = violation;
  const { wire } = UNIT_LABELS[unit];
  return {
    subject: `${policy.namespace}/${policy.name}`,
    description: toReadingWords(violation),
    quotaMetric: wire,
    quotaId: limitName(policy.name, limit),
    quotaValue: BigInt(toWhole(quota)),
  };
}

/**
 * A whole number of milliseconds, or -1: do not retry. A wait beyond the deadline must not be told, since grpc-js then says
 * DEADLINE_EXCEEDED in place of our status; and whatever is not a whole number makes it retry at once.
 */
function pushbackMs(denial: Denial, remainingMs: number): number {
  const rule = DENY_CLASS_RULES[denial.class];
  const wait = announcedWait(denial);
  if (rule.shouldRetry === 'false' || wait === undefined || wait.ms >= remainingMs) return -1;
  return wait.ms;
}
