// Renders a denial as a Bedrock exception, with the Backpressure object as an extra field.

import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial, DenyClass } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { announcedWait } from '../../../core/denial/retry-after.ts';
import type { Header } from '../denial-form.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';
import { toFrame } from './event-stream/frame.ts';

/** AWS SDKs retry every 429 and ignore `x-should-retry`, so denials that should not be retried use 400. */
const EXCEPTIONS: Readonly<Record<DenyClass, readonly [name: string, status?: number]>> = {
  THROTTLED: ['ThrottlingException'],
  DEFERRED: ['ServiceQuotaExceededException', 400],
  EXHAUSTED: ['ServiceQuotaExceededException', 400],
  TOO_LARGE: ['ValidationException', 400],
  FORBIDDEN: ['AccessDeniedException'],
  INVALID: ['ValidationException'],
  UNAUTHENTICATED: ['UnrecognizedClientException'],
  UPSTREAM_FAILED: ['InternalServerException'],
  UNAVAILABLE: ['ServiceUnavailableException'],
};

/** Renders a denial for AWS SDKs. The body is JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext): HttpResponse {
  const [type, status = httpStatusOf(denial)] = EXCEPTIONS[denial.class];
  const wait = status === 400 ? undefined : announcedWait(denial);
  const retry: Header[] = wait === undefined ? [] : [['x-amz-retry-after', String(wait.ms)]];
  return renderDenial(denial, context, {
    status: context.form?.statusAtBedrock ?? status,
    contentType: 'application/json',
    headers: [['x-amzn-errortype', type], ['x-amzn-requestid', context.decisionId], ...retry],
    toBody: (fitted) => {
      const message = toMessage(fitted);
      // Include `error`, because the OpenAI and Anthropic SDKs can also call Bedrock and they read that field.
      return { message, error: { type, message }, flyball: toBackpressure(fitted, context) };
    },
  });
}

/**
 * Renders a denial as an exception frame that ends a stream. Clients retry every type of stream exception except
 * `validationException`, so only a temporary fault of Flyball has another type.
 */
export function toExceptionFrame({ status, body }: HttpResponse): Buffer {
  return toFrame('exception', status === 503 ? 'serviceUnavailableException' : 'validationException', body);
}
