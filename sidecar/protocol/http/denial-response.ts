// Renders a denial for any other HTTP client: problem details (RFC 9457) with the problem types of the RateLimit draft.

import { toBackpressure } from '../../../core/denial/backpressure.ts';
import type { Denial, DenyClass } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { countedViolations, limitName } from '../../../core/denial/violation.ts';
import type { DenialContext, HttpResponse } from '../protocol.ts';
import { renderDenial } from '../render-denial.ts';

type Problem = { readonly type: string; readonly title: string };

const QUOTA_EXCEEDED: Problem = {
  type: 'https://iana.org/assignments/http-problem-types#quota-exceeded',
  title: 'Request cannot be satisfied as assigned quota has been exceeded',
};

const TEMPORARY_REDUCED_CAPACITY: Problem = {
  type: 'https://iana.org/assignments/http-problem-types#temporary-reduced-capacity',
  title: 'Request cannot be satisfied due to temporary server capacity constraints',
};

/** RFC 9457, 4.2.1: with `about:blank` the title is the HTTP status phrase. */
function plain(title: string): Problem {
  return { type: 'about:blank', title };
}

const PROBLEMS: Readonly<Record<DenyClass, Problem>> = {
  THROTTLED: QUOTA_EXCEEDED,
  DEFERRED: QUOTA_EXCEEDED,
  EXHAUSTED: QUOTA_EXCEEDED,
  TOO_LARGE: plain('Content Too Large'),
  FORBIDDEN: plain('Forbidden'),
  INVALID: plain('Bad Request'),
  UNAUTHENTICATED: plain('Unauthorized'),
  UPSTREAM_FAILED: plain('Bad Gateway'),
  UNAVAILABLE: TEMPORARY_REDUCED_CAPACITY,
};

/** The problem types for denials whose HTTP status is not the usual one for their class. */
const PROBLEMS_BY_STATUS: ReadonlyMap<number, Problem> = new Map([
  [426, plain('Upgrade Required')],
  [504, plain('Gateway Timeout')],
]);

/** Renders a denial as problem+json. The body is JSON of at most 2 KiB, and never quotes the request. */
export function toDenialResponse(denial: Denial, context: DenialContext, toText = toMessage): HttpResponse {
  const status = httpStatusOf(denial);
  // A `DenialForm` applies only to the error formats of model APIs.
  return renderDenial(
    denial,
    { ...context, form: undefined },
    {
      status,
      contentType: 'application/problem+json',
      headers: [],
      toBody: (fitted) => ({
        ...(PROBLEMS_BY_STATUS.get(status) ?? PROBLEMS[fitted.class]),
        status,
        detail: toText(fitted),
        instance: `urn:flyball:decision:${context.decisionId}`,
        ...toViolatedPolicies(fitted),
        flyball: toBackpressure(fitted, context),
      }),
    },
  );
}

/**
 * Builds the `violated-policies` member of the RateLimit draft. It lists the names from `RateLimit-Policy`, without
 * duplicates.
 */
function toViolatedPolicies(denial: Denial): { readonly 'violated-policies'?: readonly string[] } {
  const names = countedViolations(denial).map(({ policy, limit }) => limitName(policy.name, limit));
  return names.length === 0 ? {} : { 'violated-policies': [...new Set(names)] };
}
