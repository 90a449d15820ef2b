// Renders a denial in the Anthropic API's error format, with the Backpressure object as an extra field.

import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial, DenyClass } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import type { DenialDialect, Header } from '../denial-form.ts';
import { type FamilyReading, type LimitFamily, readFamilies } from '../limit-families.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';

/** Maps each denial class to the `error.type` that Anthropic uses in its own error responses. */
const ERROR_TYPES: Readonly<Record<DenyClass, string>> = {
  THROTTLED: 'rate_limit_error',
  DEFERRED: 'rate_limit_error',
  EXHAUSTED: 'rate_limit_error',
  TOO_LARGE: 'request_too_large',
  FORBIDDEN: 'permission_error',
  INVALID: 'invalid_request_error',
  UNAUTHENTICATED: 'authentication_error',
  UPSTREAM_FAILED: 'api_error',
  UNAVAILABLE: 'overloaded_error',
};

/** Anthropic's groups of rate limit headers. Dollar, tool call and concurrency limits have no corresponding headers. */
const FAMILIES: readonly LimitFamily[] = [
  { name: 'requests', units: ['Requests'] },
  { name: 'tokens', units: ['TotalTokens'] },
  { name: 'input-tokens', units: ['InputTokens'] },
  { name: 'output-tokens', units: ['OutputTokens'] },
];

/** Anthropic's status for an overloaded service, which clients retry. */
const OVERLOADED = 529;

/** Renders a denial for Anthropic SDKs. The body is JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext): HttpResponse {
  return renderDenial(denial, context, {
    status: denial.class === 'UNAVAILABLE' ? OVERLOADED : httpStatusOf(denial),
    contentType: 'application/json',
    // The SDKs show this header as the error's request id.
    headers: [
      ['request-id', context.decisionId],
      ...readFamilies(denial, FAMILIES).flatMap((reading) => toFamilyHeaders(reading, context.wallClockMs)),
    ],
    toBody: (fitted) => toEnvelope(fitted, context),
  });
}

function toEnvelope(denial: Denial, context: DenialContext): ReturnType<DenialDialect['toBody']> {
  const message = toMessage(denial);
  return {
    type: 'error',
    error: { type: ERROR_TYPES[denial.class], message },
    request_id: context.decisionId,
    // Without a top-level message, the TypeScript SDK uses the whole body as the error text, including policy names.
    // Frameworks that search this text could then match unintended words.
    message,
    flyball: toBackpressure(denial, context),
  };
}

function toFamilyHeaders(reading: FamilyReading, wallClockMs: number): readonly Header[] {
  const prefix = `anthropic-ratelimit-${reading.family}`;
  const headers: Header[] = [
    [`${prefix}-limit`, String(reading.limit)],
    [`${prefix}-remaining`, String(reading.remaining)],
  ];
  if (reading.resetMs !== undefined) {
    headers.push([`${prefix}-reset`, toTimestamp(wallClockMs + reading.resetMs)]);
  }
  return headers;
}

/** RFC 3339 in UTC, rounded up to a whole second. */
function toTimestamp(wallClockMs: number): string {
  return new Date(Math.ceil(wallClockMs / 1000) * 1000).toISOString().replace('.000Z', 'Z');
}
