// The answers to Envoy. It adds their headers to its response, and sends the body of a denial with its own status.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { durationFromMs } from '@bufbuild/protobuf/wkt';
import { windowSecondsOf } from '../../../core/bucket/bucket-shape.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { countedViolations, limitName } from '../../../core/denial/violation.ts';
import type { Standing } from '../../../core/view/standing.ts';
import {
  RateLimitResponse_Code as Code,
  type RateLimitResponse,
  type RateLimitResponse_DescriptorStatusSchema,
  RateLimitResponseSchema,
  RateLimitResponse_RateLimit_Unit as TimeUnit,
} from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { appendLimitHeaders } from '../../http-proxy/limit-headers.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';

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

/** The status of each descriptor shows the tightest enforced limit of the call. */
export function toAllowedResponse(
  descriptors: number,
  standings: readonly Standing[],
  decisionId?: string,
): RateLimitResponse {
  const fields = decisionId === undefined ? [] : ['flyball-decision', decisionId];
  appendLimitHeaders(fields, standings);
  const [tightest] = standings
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

/** Every denial is OVER_LIMIT. Envoy takes a gRPC error for a broken service, and by default lets the call pass. */
export function toDeniedResponse(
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

function toShownLimit({ rule, remaining, resetMs }: Standing): ShownLimit {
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
    // Envoy drops fractions of a second, and a client that waits less is denied again.
    ...(Number.isFinite(resetMs) && {
      durationUntilReset: durationFromMs(Math.ceil(resetMs / 1_000) * 1_000),
    }),
  };
}

function toUint32(amount: number): number {
  return Math.min(MAX_UINT32, Math.max(0, Math.floor(amount)));
}
