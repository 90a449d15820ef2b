// Converts the Backpressure object of `core/denial/backpressure.ts` to its protobuf message, field by field.

import { create } from '@bufbuild/protobuf';
import type { Backpressure } from '../../../core/denial/backpressure.ts';
import {
  BackpressureSchema,
  type Backpressure as Message,
  type PolicyReference,
  PolicyReferenceSchema,
} from '../../../proto/gen/flyball/v1/backpressure_pb.ts';

/** The protobuf message. The gRPC API never executes a call, so `executed` is always false. */
export function toBackpressureMessage(object: Backpressure): Message {
  const { retryAfterMs, policy, violations } = object;
  const reduce = object.alternatives[0];
  return create(BackpressureSchema, {
    v: object.v,
    decisionId: object.decisionId,
    class: object.class,
    reason: object.reason,
    action: object.action,
    executed: false,
    retryable: object.retryable,
    ...(retryAfterMs === null ? {} : { retryAfterMs: BigInt(retryAfterMs) }),
    scope: object.scope ?? '',
    ...(policy === null ? {} : { policy: toReference(policy) }),
    violations: violations.map(({ policy: violated, limit }) => ({
      policy: toReference(violated),
      unit: limit.unit,
      quota: BigInt(limit.quota),
      windowSeconds: BigInt(limit.windowSeconds),
      remaining: BigInt(limit.remaining),
      requested: BigInt(limit.requested),
    })),
    attempt: object.attempt,
    approvalId: object.approvalId ?? '',
    ...(reduce === undefined ? {} : { reduceToUnits: BigInt(reduce.maxUnits) }),
  });
}

function toReference(policy: NonNullable<Backpressure['policy']>): PolicyReference {
  return create(PolicyReferenceSchema, {
    namespace: policy.namespace ?? '',
    name: policy.name,
    limit: policy.limit ?? '',
    revision: BigInt(policy.revision),
  });
}
