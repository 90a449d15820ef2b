// Renders a denial in Google's error format, which is `google.rpc.Status` as JSON. It includes the details that
// Google's clients expect, and the Backpressure object.

import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { DENY_CLASS_RULES, httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { announcedWait } from '../../../core/denial/retry-after.ts';
import { countedViolations, limitName, toReadingWords } from '../../../core/denial/violation.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';

const TYPE = 'type.googleapis.com/google.rpc.';

/** Gemini CLI retries a 429 that has no retry delay, unless the message contains this text. */
const NO_RETRY_TEXT = 'Spending cap reached.';

/** Renders a denial for Google's SDKs. The body is JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext): HttpResponse {
  const status = httpStatusOf(denial);
  // A policy's own message stands alone, except for a known agent.
  const needsNoRetryText =
    denial.class === 'EXHAUSTED' && (denial.message === undefined || context.form !== undefined);
  return renderDenial(denial, context, {
    status,
    contentType: 'application/json',
    headers: [],
    toBody: (fitted) => ({
      error: {
        code: status,
        message: needsNoRetryText ? `${NO_RETRY_TEXT} ${toMessage(fitted)}` : toMessage(fitted),
        status: DENY_CLASS_RULES[fitted.class].grpcCode,
        details: toDetails(fitted),
        flyball: toBackpressure(fitted, context),
      },
    }),
  });
}

/**
 * Google writes errors in a stream without `data:`. With that prefix, its JavaScript client would treat the error as an
 * empty response.
 */
export function toErrorEvent(body: string): string {
  return `${body}\n`;
}

function toDetails(denial: Denial): readonly object[] {
  const details: object[] = [{ '@type': `${TYPE}ErrorInfo`, reason: denial.reason, domain: 'flyball.dev' }];
  const wait = announcedWait(denial);
  if (wait !== undefined) details.push({ '@type': `${TYPE}RetryInfo`, retryDelay: `${wait.ms / 1_000}s` });
  const violations = countedViolations(denial);
  if (violations.length > 0)
    details.push({
      '@type': `${TYPE}QuotaFailure`,
      // Omit `quotaId`, because Gemini CLI shows its own text instead if that field contains "PerDay".
      violations: violations.map((violation) => ({
        subject: limitName(violation.policy.name, violation.limit),
        description: toReadingWords(violation),
      })),
    });
  return details;
}
