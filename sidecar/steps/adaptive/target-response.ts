// Parses the upstream response headers that adaptive limits use: the requested retry delay and the remaining quota.

import type { ProviderLimit } from '../../../core/adaptive/provider-headroom.ts';
import type { TargetResponse } from '../../../core/adaptive/watched-call.ts';
import { parseRetryAfterMs } from '../../../lib/runtime/retry-after.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';

/** The rate limit header names for each limit. OpenAI and Anthropic both use per-minute windows. */
const LIMITS = [
  ...['requests', 'tokens'].map((name) => ({
    name,
    limit: `x-ratelimit-limit-${name}`,
    remaining: `x-ratelimit-remaining-${name}`,
  })),
  ...['requests', 'tokens', 'input-tokens', 'output-tokens'].map((name) => ({
    name,
    limit: `anthropic-ratelimit-${name}-limit`,
    remaining: `anthropic-ratelimit-${name}-remaining`,
  })),
];

const NUMBER = /^\d{1,15}(\.\d+)?$/;

/** Parses the status and rate limit headers of an upstream's response. Invalid headers are treated as absent. */
export function toTargetResponse(status: number, fields: Fields, wallMs: number): TargetResponse {
  const limits = LIMITS.flatMap(({ name, limit, remaining: left }): ProviderLimit[] => {
    const perMinute = numberOf(fields, limit);
    if (perMinute === undefined || perMinute === 0) return [];
    const remaining = numberOf(fields, left);
    return remaining === undefined ? [] : [{ name, perMinute, remaining }];
  });
  return { status, retryAfterMs: numberOf(fields, 'retry-after-ms') ?? retryAfterMs(fields, wallMs), limits };
}

/** Parses `Retry-After`: seconds, or a date (RFC 9110, 10.2.3). Returns 0 if it is absent, in the past or invalid. */
export function retryAfterMs(fields: Fields, wallMs: number): number {
  return parseRetryAfterMs(fieldValue(fields, 'retry-after'), wallMs);
}

function numberOf(fields: Fields, name: string): number | undefined {
  const value = fieldValue(fields, name);
  return value !== undefined && NUMBER.test(value) ? Number(value) : undefined;
}
