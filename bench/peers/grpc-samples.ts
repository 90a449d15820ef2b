// The messages of the gRPC benchmark: the requests to flyball, and the responses of the echo servers. They have the
// same fields and value lengths as flyball's, so every subject reads and writes the same number of bytes.

import { create } from '@bufbuild/protobuf';
import {
  RateLimitResponse_Code as Code,
  RateLimitRequestSchema,
  RateLimitResponseSchema,
  RateLimitResponse_RateLimit_Unit as TimeUnit,
} from '../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { CallKind } from '../../proto/gen/flyball/v1/call_pb.ts';
import {
  CheckResponseSchema,
  Ending,
  ReserveResponseSchema,
  SettleResponseSchema,
  Verdict,
} from '../../proto/gen/flyball/v1/limits_service_pb.ts';

/** A model call whose tokens are known. */
export const CALL = {
  kind: CallKind.LLM,
  agent: 'sh',
  user: 'user-17',
  session: 'session-1234',
  model: 'gpt-5-mini',
  upstream: 'openai',
  inputTokens: 1_200n,
  maxOutputTokens: 400n,
} as const;

/** The usage of that call. */
export const USAGE = { inputTokens: 1_180n, outputTokens: 260n } as const;

/** A call to a tool, as Envoy describes it. */
export const DESCRIBED = create(RateLimitRequestSchema, {
  descriptors: [
    { entries: [{ key: 'user', value: CALL.user }] },
    { entries: [{ key: 'tool', value: 'search' }] },
  ],
});

const STANDINGS = [
  { limit: 'calls', unit: 'requests', quota: 100_000_000n, burst: 100_000_000n, remaining: 99_999_968n },
  {
    limit: 'tokens',
    unit: 'total_tokens',
    quota: 100_000_000_000n,
    burst: 100_000_000_000n,
    remaining: 99_999_948_800n,
  },
  { limit: 'at-once', unit: 'concurrency', quota: 1_000n, burst: 1_000n, remaining: 968n },
].map((status) => ({ policy: 'default/bench', windowSeconds: 60n, usedPercent: 1, ...status }));

/** The echo servers' responses. */
export const RESERVED = create(ReserveResponseSchema, {
  reservationId: 'abc-0123456789abcdef01234567',
  decisionId: '01M8G8Z3DE0WMKYDJ900000001',
  ...(STANDINGS[2] === undefined ? {} : { tightest: STANDINGS[2] }),
});
export const SETTLED = create(SettleResponseSchema, { ending: Ending.SETTLED });
export const CHECKED = create(CheckResponseSchema, {
  verdict: Verdict.ADMIT,
  limits: STANDINGS,
  revision: 1n,
});
const STATUS = {
  code: Code.OK,
  currentLimit: { name: 'bench/calls', requestsPerUnit: 100_000_000, unit: TimeUnit.MINUTE },
  limitRemaining: 99_999_968,
  durationUntilReset: { seconds: 1n },
};
export const ALLOWED = create(RateLimitResponseSchema, {
  overallCode: Code.OK,
  statuses: [STATUS, STATUS],
  responseHeadersToAdd: Object.entries({
    'flyball-decision': RESERVED.decisionId,
    'ratelimit-policy':
      '"bench/calls";q=100000000;qu="requests";w=60, "bench/tokens";q=100000000000;qu="flyball:total_tokens";w=60, "bench/at-once";q=1000;qu="concurrent-requests"',
    ratelimit: '"bench/calls";r=99999968;t=1, "bench/tokens";r=100000000000;t=0, "bench/at-once";r=1000',
  }).map(([key, value]) => ({ key, value })),
});
