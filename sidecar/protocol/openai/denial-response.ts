// Renders a denial in the OpenAI API's error format, which its SDKs and frameworks understand. The error includes the
// Backpressure object.

import { toTenths } from '../../../core/denial/amount.ts';
import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial, DenyClass } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import type { Header } from '../denial-form.ts';
import { type FamilyReading, type LimitFamily, readFamilies } from '../limit-families.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';

/**
 * The error `type` and `code` for each denial class. `insufficient_quota` makes frameworks stop instead of backing off.
 * The other classes use OpenAI's own code if one exists.
 */
const ERROR_NAMES: Readonly<Record<DenyClass, { readonly type: string; readonly code: string }>> = {
  THROTTLED: { type: 'rate_limit_error', code: 'rate_limit_exceeded' },
  DEFERRED: { type: 'insufficient_quota', code: 'insufficient_quota' },
  EXHAUSTED: { type: 'insufficient_quota', code: 'insufficient_quota' },
  TOO_LARGE: { type: 'invalid_request_error', code: 'request_too_large' },
  FORBIDDEN: { type: 'permission_error', code: 'permission_denied' },
  INVALID: { type: 'invalid_request_error', code: 'invalid_request' },
  UNAUTHENTICATED: { type: 'authentication_error', code: 'identity_invalid' },
  UPSTREAM_FAILED: { type: 'server_error', code: 'upstream_failed' },
  UNAVAILABLE: { type: 'server_error', code: 'unavailable' },
};

/** Dollar, tool call and concurrency limits have no corresponding rate limit headers. */
const FAMILIES: readonly LimitFamily[] = [
  { name: 'requests', units: ['Requests'] },
  { name: 'tokens', units: ['TotalTokens', 'InputTokens', 'OutputTokens'] },
];

/** Renders a denial for OpenAI SDKs. The body is JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext): HttpResponse {
  return renderDenial(denial, context, {
    status: httpStatusOf(denial),
    contentType: 'application/json',
    // The SDKs show this header as the error's request id.
    headers: [
      ['x-request-id', context.decisionId],
      ...readFamilies(denial, FAMILIES).flatMap(toFamilyHeaders),
    ],
    toBody: (fitted) => ({
      error: {
        message: toMessage(fitted),
        ...ERROR_NAMES[fitted.class],
        param: null,
        flyball: toBackpressure(fitted, context),
      },
    }),
  });
}

/**
 * Error events in the Responses API need a type and an increasing sequence number. They also have the error's fields at
 * the top level.
 */
export function toErrorEvent(body: string, path: string): string {
  if (!/\/responses(?:\/|$)/.test(path)) return `data: ${body}\n\n`;
  const { error } = JSON.parse(body);
  const { code, message, param } = error;
  const event = { type: 'error', sequence_number: 2 ** 31 - 1, code, message, param, error };
  return `event: error\ndata: ${JSON.stringify(event)}\n\n`;
}

function toFamilyHeaders({ family, limit, remaining, resetMs }: FamilyReading): readonly Header[] {
  const headers: Header[] = [
    [`x-ratelimit-limit-${family}`, String(limit)],
    [`x-ratelimit-remaining-${family}`, String(remaining)],
  ];
  if (resetMs !== undefined) headers.push([`x-ratelimit-reset-${family}`, `${toTenths(resetMs)}s`]);
  return headers;
}
