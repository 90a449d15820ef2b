// Encodes a denial as a gRPC error. Its trailers carry a `google.rpc.Status` with the standard details
// (google/rpc/error_details.proto) and the Backpressure object.

import { create, toBinary } from '@bufbuild/protobuf';
import { type Any, anyPack } from '@bufbuild/protobuf/wkt';
import { Metadata, type ServerErrorResponse, status } from '@grpc/grpc-js';
import { UNIT_TABLE } from '../../../core/call/unit.ts';
import { toBoundedInteger } from '../../../core/denial/amount.ts';
import { type BackpressureContext, toBackpressure } from '../../../core/denial/backpressure.ts';
import { type CapacityReason, denyAtCapacity } from '../../../core/denial/capacity.ts';
import type { Denial, Violation } from '../../../core/denial/denial.ts';
import { DENY_CLASS_RULES } from '../../../core/denial/deny-class.ts';
import { fitDenial } from '../../../core/denial/fit-denial.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { announcedWait } from '../../../core/denial/retry-after.ts';
import { countedViolations, limitName, toReadingWords } from '../../../core/denial/violation.ts';
import { BackpressureSchema } from '../../../proto/gen/flyball/v1/backpressure_pb.ts';
import {
  BadRequestSchema,
  ErrorInfoSchema,
  QuotaFailureSchema,
  RetryInfoSchema,
} from '../../../proto/gen/google/rpc/error_details_pb.ts';
import { StatusSchema } from '../../../proto/gen/google/rpc/status_pb.ts';
import { randomJitter } from '../../call/denials.ts';
import { toBackpressureMessage } from './backpressure-message.ts';
import type { FieldProblem } from './field-problems.ts';

/** The `domain` of Flyball's reasons in ErrorInfo. */
const DOMAIN = 'flyball.dev';

/**
 * The size limit of the error details. They are sent base64-encoded in a header, and many libraries reject headers
 * larger than 8 KiB.
 */
export const MAX_DETAILS_BYTES = 4_096;

/** The gRPC error for a denied call or a rejected request. */
export type GrpcDenial = Required<
  Pick<ServerErrorResponse, 'code' | 'details' | 'metadata' | 'name' | 'message'>
>;

/** The context needed to build the gRPC error for a denial. */
export type GrpcDenialContext = BackpressureContext & {
  /** Milliseconds until the caller's deadline; Infinity if it has none. */
  readonly remainingMs: number;
};

/** The gRPC error for a denied call. For an INVALID denial, `problems` lists the invalid fields. */
export function toGrpcDenial(
  denial: Denial,
  context: GrpcDenialContext,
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

/** The gRPC error for a request that reached an internal bound. It is not a decision, so it has no id. */
export function toGrpcCapacityDenial(
  reason: CapacityReason,
  detail: string,
  remainingMs: number,
): GrpcDenial {
  return toGrpcDenial(denyAtCapacity(reason, randomJitter(), detail), {
    decisionId: '',
    attempt: 1,
    remainingMs,
  });
}

/** The trailer that carries the decision id of a denial. */
const DECISION_TRAILER = 'flyball-decision';

/**
 * Builds an error that is unrelated to limits. Use it if the target does not exist, or if the operation does not apply
 * to the target. For a lack of capacity, use `toGrpcCapacityDenial`.
 */
export function toGrpcError(
  code: Exclude<status, status.RESOURCE_EXHAUSTED>,
  message: string,
  reason: string,
): GrpcDenial {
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
  const { wire } = UNIT_TABLE[unit].label;
  return {
    subject: `${policy.namespace}/${policy.name}`,
    description: toReadingWords(violation),
    quotaMetric: wire,
    quotaId: limitName(policy.name, limit),
    quotaValue: BigInt(toBoundedInteger(quota)),
  };
}

/**
 * Returns the value of `grpc-retry-pushback-ms`, in whole milliseconds, or -1 for "do not retry". The wait must end
 * before the deadline, or grpc-js would report DEADLINE_EXCEEDED instead of our status. It must be an integer, or
 * grpc-js would retry immediately.
 */
function pushbackMs(denial: Denial, remainingMs: number): number {
  const rule = DENY_CLASS_RULES[denial.class];
  const wait = announcedWait(denial);
  if (rule.shouldRetry === 'false' || wait === undefined || wait.ms >= remainingMs) return -1;
  return wait.ms;
}
