// Renders a denial in the AI Gateway's error format. The AI SDK chooses an error class from the `type` field.

import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial, DenyClass } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';

const ERROR_TYPES: Readonly<Record<DenyClass, string>> = {
  THROTTLED: 'rate_limit_exceeded',
  DEFERRED: 'rate_limit_exceeded',
  EXHAUSTED: 'rate_limit_exceeded',
  TOO_LARGE: 'invalid_request_error',
  FORBIDDEN: 'forbidden',
  INVALID: 'invalid_request_error',
  // Avoid `authentication_error`, because the SDK would replace the message with advice about the gateway's key.
  UNAUTHENTICATED: 'forbidden',
  UPSTREAM_FAILED: 'internal_server_error',
  UNAVAILABLE: 'internal_server_error',
};

/** Renders a denial for the AI SDK. The body is JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext): HttpResponse {
  return renderDenial(denial, context, {
    status: httpStatusOf(denial),
    contentType: 'application/json',
    headers: [],
    toBody: (fitted) => ({
      error: {
        message: toMessage(fitted),
        type: ERROR_TYPES[fitted.class],
        flyball: toBackpressure(fitted, context),
      },
    }),
  });
}

/** Renders the body of a denial as a stream part. */
export function toErrorEvent(body: string): string {
  return `data: ${JSON.stringify({ type: 'error', ...JSON.parse(body) })}\n\n`;
}
