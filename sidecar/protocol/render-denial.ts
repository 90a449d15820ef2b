// The parts of a denial response that are the same in every API: the common headers, and the size limit of the body.

import { MAX_SIGNAL_BYTES } from '../../core/denial/backpressure.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { DENY_CLASS_RULES } from '../../core/denial/deny-class.ts';
import { fitDenial, MAX_VIOLATIONS } from '../../core/denial/fit-denial.ts';
import { type RateLimitState, toLimitText, toRateLimitFields } from '../../core/denial/rate-limit-fields.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import { countedViolations, limitName } from '../../core/denial/violation.ts';
import { withLead } from '../../core/page/denial-lead.ts';
import { localTimeZone } from '../../lib/runtime/clock.ts';
import { applyForm, type DenialDialect, type Header } from './denial-form.ts';
import type { DenialContext, HttpResponse } from './protocol.ts';

/** Renders a denial: the common headers, then the dialect's headers, and a body of at most MAX_SIGNAL_BYTES. */
export function renderDenial(given: Denial, context: DenialContext, usual: DenialDialect): HttpResponse {
  const { form, wallClockMs } = context;
  const denial = form?.hasLead ? withLead(given, { wallMs: wallClockMs, timeZone: localTimeZone() }) : given;
  const dialect = form === undefined ? usual : applyForm(usual, form, denial, wallClockMs);
  return {
    status: dialect.status,
    headers: [['content-type', dialect.contentType], ...toDenialHeaders(denial, context), ...dialect.headers],
    body: fitDenial(
      denial,
      (fitted) => JSON.stringify(dialect.toBody(fitted)),
      (body) => Buffer.byteLength(body) <= MAX_SIGNAL_BYTES,
    ),
  };
}

/**
 * The headers of every denial: the decision and its reason, how long to wait, and the violated limits. The sender adds
 * `content-length`.
 */
function toDenialHeaders(denial: Denial, context: DenialContext): readonly Header[] {
  return [
    ['flyball-decision', context.decisionId],
    ['flyball-origin', 'flyball'],
    ['flyball-reason', denial.reason],
    ['cache-control', 'no-store'],
    ...toWaitHeaders(denial).filter(([name]) => name !== 'retry-after' || !context.form?.omitsRetryAfter),
    ...toLimitHeaders(denial),
    // RFC 9110, 15.5.2 requires a challenge with a 401, although identity comes from the pod and not from a login.
    ...(denial.class === 'UNAUTHENTICATED' ? [['www-authenticate', 'Flyball'] as const] : []),
    // RFC 9110, 15.5.22 requires a 426 to name the protocol to use.
    ...(denial.reason === 'UPGRADE_NOT_FORWARDED' ? UPGRADE_TO_HTTP : []),
  ];
}

const UPGRADE_TO_HTTP: readonly Header[] = [
  ['connection', 'upgrade'],
  ['upgrade', 'HTTP/1.1'],
];

function toWaitHeaders(denial: Denial): readonly Header[] {
  const rule = DENY_CLASS_RULES[denial.class];
  const wait = announcedWait(denial);
  const headers: Header[] = [];
  if (wait !== undefined) headers.push(['retry-after', String(wait.seconds)]);
  if (wait !== undefined && rule.retryAfter.kind === 'wait' && rule.retryAfter.inMs) {
    headers.push(['retry-after-ms', String(wait.ms)]);
  }
  if (rule.shouldRetry === 'false') headers.push(['x-should-retry', 'false']);
  return headers;
}

function toLimitHeaders(denial: Denial): readonly Header[] {
  const fields = toRateLimitFields(toStates(denial));
  return fields.policy === ''
    ? []
    : [
        ['ratelimit-policy', fields.policy],
        ['ratelimit', fields.rateLimit],
      ];
}

/**
 * Returns one state for each violated limit. If a limit has several windows, it uses the first, which is the binding
 * one.
 */
function toStates(denial: Denial): readonly RateLimitState[] {
  const states = new Map<string, RateLimitState>();
  for (const violation of countedViolations(denial)) {
    const name = limitName(violation.policy.name, violation.limit);
    if (states.has(name) || states.size === MAX_VIOLATIONS) continue;
    states.set(name, {
      text: toLimitText({ ...violation, name }),
      remaining: violation.remaining,
      // Only the binding limit gets a reset time, because the denial's wait time is only an upper bound for the other
      // limits.
      resetSeconds: states.size === 0 ? announcedWait(denial)?.seconds : undefined,
      warnUsedPercent: undefined,
    });
  }
  return [...states.values()];
}
