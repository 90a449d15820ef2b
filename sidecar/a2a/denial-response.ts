// Renders a denial as an A2A error. A2A has no error for limits, and counts them among its internal errors. The Python
// SDK drops the message and the data of any error that A2A does not name.

import { toBackpressure } from '../../core/denial/backpressure.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { DENY_CLASS_RULES, httpStatusOf } from '../../core/denial/deny-class.ts';
import { toMessage } from '../../core/denial/message.ts';
import type { DenialContext, HttpResponse } from '../protocol/protocol.ts';
import { renderDenial } from '../protocol/render-denial.ts';
import type { A2aRequest } from './request.ts';

const INTERNAL_ERROR = -32_603;
const TYPE = 'type.googleapis.com/google.rpc.';

/** The status is that of the deny class. The body is JSON of at most 2 KiB, and quotes only the request's id. */
export function toA2aDenialResponse(
  request: A2aRequest,
  denial: Denial,
  context: DenialContext,
): HttpResponse {
  return renderDenial(denial, context, {
    status: httpStatusOf(denial),
    contentType: 'application/json',
    headers: [],
    toBody: (fitted) => toBody(request, fitted, context),
  });
}

function toBody(
  { binding, isLegacy, id }: A2aRequest,
  denial: Denial,
  context: DenialContext,
): Record<string, unknown> {
  const message = toMessage(denial);
  const flyball = toBackpressure(denial, context);
  if (isLegacy) {
    const error = { code: INTERNAL_ERROR, message, data: { flyball } };
    // In HTTP+JSON, the JavaScript SDK reads `code` and the Python SDK reads `type`.
    return binding === 'JSONRPC' ? { jsonrpc: '2.0', id, error } : { ...error, type: 'InternalError' };
  }
  const details = toDetails(flyball);
  if (binding === 'JSONRPC')
    return { jsonrpc: '2.0', id, error: { code: INTERNAL_ERROR, message, data: details, flyball } };
  const status = DENY_CLASS_RULES[denial.class].grpcCode;
  return { error: { code: httpStatusOf(denial), status, message, details, flyball } };
}

function toDetails(backpressure: ReturnType<typeof toBackpressure>): object[] {
  const { decisionId, reason, action, retryable, retryAfterMs } = backpressure;
  const metadata = {
    ...{ decisionId, reason, action, class: backpressure.class, retryable: String(retryable) },
    ...(retryAfterMs !== null && { retryAfterMs: String(retryAfterMs) }),
  };
  const info = {
    '@type': `${TYPE}ErrorInfo`,
    reason: 'INTERNAL_ERROR',
    domain: 'a2a-protocol.org',
    metadata,
  };
  if (retryAfterMs === null) return [info];
  return [info, { '@type': `${TYPE}RetryInfo`, retryDelay: `${retryAfterMs / 1_000}s` }];
}
