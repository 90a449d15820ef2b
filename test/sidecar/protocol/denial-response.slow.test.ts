import { validateHeaderName, validateHeaderValue } from 'node:http';
import * as fc from 'fast-check';
import { parseList } from 'structured-headers';
import { describe, expect, it } from 'vitest';
import { DENY_CLASSES, type Denial, type DenyClass, type Reason } from '../../../core/denial/denial.ts';
import { DENY_CLASS_RULES } from '../../../core/denial/deny-class.ts';
import * as anthropic from '../../../sidecar/protocol/anthropic/denial-response.ts';
import * as gemini from '../../../sidecar/protocol/gemini/denial-response.ts';
import * as http from '../../../sidecar/protocol/http/denial-response.ts';
import * as openai from '../../../sidecar/protocol/openai/denial-response.ts';
import type { DenialContext, HttpResponse } from '../../../sidecar/protocol/protocol.ts';
import { anyDenial, CARRIED, denialOf, sampleDenial, sampleViolation } from '../../core/denial/denials.ts';
import { expectGolden } from '../../golden-file.ts';

const DIALECTS = { openai, anthropic, http, gemini };
const NAMES = ['openai', 'anthropic', 'http', 'gemini'] as const;

const CONTEXT: DenialContext = {
  decisionId: '01J9ZK3Q6V7N2M5R8T0W4X1Y3B',
  wallClockMs: Date.parse('2026-11-24T16:00:00.123Z'),
  attempt: 1,
};

const UPSTREAM_TIMEOUT: Reason = 'UPSTREAM_TIMEOUT';

/**
 * An independent copy of each dialect's native errors: OpenAI status/type/code | Anthropic | problem type | Google
 * status.
 */
const NATIVE: Readonly<
  Record<DenyClass, readonly [openai: string, anthropic: string, http: string, gemini: string]>
> = {
  THROTTLED: [
    '429 rate_limit_error rate_limit_exceeded',
    '429 rate_limit_error',
    '429 quota-exceeded',
    '429 RESOURCE_EXHAUSTED',
  ],
  DEFERRED: [
    '429 insufficient_quota insufficient_quota',
    '429 rate_limit_error',
    '429 quota-exceeded',
    '429 RESOURCE_EXHAUSTED',
  ],
  EXHAUSTED: [
    '429 insufficient_quota insufficient_quota',
    '429 rate_limit_error',
    '429 quota-exceeded',
    '429 RESOURCE_EXHAUSTED',
  ],
  TOO_LARGE: [
    '413 invalid_request_error request_too_large',
    '413 request_too_large',
    '413 Content Too Large',
    '413 OUT_OF_RANGE',
  ],
  FORBIDDEN: [
    '403 permission_error permission_denied',
    '403 permission_error',
    '403 Forbidden',
    '403 PERMISSION_DENIED',
  ],
  INVALID: [
    '400 invalid_request_error invalid_request',
    '400 invalid_request_error',
    '400 Bad Request',
    '400 INVALID_ARGUMENT',
  ],
  UNAUTHENTICATED: [
    '401 authentication_error identity_invalid',
    '401 authentication_error',
    '401 Unauthorized',
    '401 UNAUTHENTICATED',
  ],
  UPSTREAM_FAILED: [
    '502 server_error upstream_failed',
    '502 api_error',
    '502 Bad Gateway',
    '502 UNAVAILABLE',
  ],
  UNAVAILABLE: [
    '503 server_error unavailable',
    '529 overloaded_error',
    '503 temporary-reduced-capacity',
    '503 UNAVAILABLE',
  ],
};

function headersOf(answer: HttpResponse): Record<string, string> {
  const headers = Object.fromEntries(answer.headers);
  expect(Object.keys(headers).length, 'a header is sent once').toBe(answer.headers.length);
  return headers;
}

function toTranscript(name: keyof typeof DIALECTS): string {
  const cases = CARRIED.flatMap(([denyClass, reason]) =>
    (reason === 'TOKEN_RATE_EXCEEDED' ? ([0, 1, 3] as const) : ([0, 1] as const)).map((limits) => {
      const answer = DIALECTS[name].toDenialResponse(denialOf(denyClass, reason, limits), CONTEXT);
      const headers = answer.headers.map(([header, value]) => `${header}: ${value}\n`).join('');
      return `# ${denyClass} ${reason}, limits: ${limits}\n${answer.status}\n${headers}\n${answer.body}\n`;
    }),
  );
  return cases.join('\n');
}

describe.each(NAMES)('the %s denial response', (name) => {
  const { toDenialResponse } = DIALECTS[name];

  it('matches the golden file for every class and reason, with and without limits', () => {
    expectGolden(import.meta.url, `answers-${name}.txt`, toTranscript(name));
  });

  it('has valid headers and a JSON body of at most 2 KiB for any denial', async () => {
    await fc.assert(
      fc.property(anyDenial, (denial) => {
        const answer = toDenialResponse(denial, CONTEXT);
        for (const [header, value] of answer.headers) {
          validateHeaderName(header);
          validateHeaderValue(header, value);
          expect(header).toBe(header.toLowerCase());
        }
        expect(answer.body).toMatch(/^[\x20-\x7e]*$/);
        expect(answer.body.length).toBeLessThanOrEqual(2048);
        expect(objectOf(answer)).toMatchObject({ v: 1, class: denial.class, reason: denial.reason });
      }),
      { numRuns: 1500 },
    );
  });

  it('fits the longest legal names within 2 KiB, however many limits were violated', () => {
    const longest = sampleViolation({
      policy: { namespace: 'n'.repeat(63), name: 'p'.repeat(253), revision: Number.MAX_SAFE_INTEGER },
      quota: 999_999_999_999_999,
      remaining: 999_999_999_999_999,
      requested: 999_999_999_999_999,
      windowSeconds: 2_678_400,
      maxPerCall: 999_999_999_999_999,
    });
    for (const [denyClass, reason] of CARRIED) {
      for (const count of [1, 2, 5, 40]) {
        const violations = Array.from({ length: count }, (_, index) => ({
          ...longest,
          limit: `${index}`.padEnd(63, 'l'),
        }));
        const waitMs = Number.MAX_SAFE_INTEGER;
        const detail = 'd'.repeat(5000);
        const { body } = toDenialResponse(
          { class: denyClass, reason, waitMs, violations, detail, remedy: detail },
          CONTEXT,
        );
        expect(body.length).toBeLessThanOrEqual(2048);
        expect(JSON.parse(body)).toBeTypeOf('object');
      }
    }
  });

  it('uses only the documented denial fields', () => {
    const canary = 'CANARY-prompt-or-key';
    const violation = {
      ...sampleViolation(),
      key: canary,
      policy: { ...sampleViolation().policy, spec: canary },
    };
    for (const [denyClass, reason] of CARRIED) {
      const denial = {
        ...denialOf(denyClass, reason, 0),
        violations: [violation],
        call: canary,
        user: canary,
      };
      expect(JSON.stringify(toDenialResponse(denial, { ...CONTEXT, path: canary }))).not.toContain('CANARY');
    }
  });

  it("omits a limit's name if it would make a client stop retrying", () => {
    const violations = [sampleViolation({ policy: { namespace: 'agents', name: 'billing', revision: 1 } })];
    expect(textOf(bodyOf(toDenialResponse(sampleDenial({ violations }), CONTEXT)))).not.toContain('billing');
  });

  it.each(DENY_CLASSES)('renders %s in the native format', (denyClass) => {
    const reason = CARRIED.find(([candidate]) => candidate === denyClass)?.[1] ?? UPSTREAM_TIMEOUT;
    expect(nativeOf(toDenialResponse(denialOf(denyClass, reason, 1), CONTEXT))).toBe(
      NATIVE[denyClass][NAMES.indexOf(name)],
    );
  });

  it('returns 504 for an upstream timeout', () => {
    const answer = toDenialResponse(denialOf('UPSTREAM_FAILED', UPSTREAM_TIMEOUT, 0), CONTEXT);
    expect(answer.status).toBe(504);
    expect(bodyOf(answer).title).toBe(name === 'http' ? 'Gateway Timeout' : undefined);
  });

  it('has the same message as the other dialects', () => {
    const denial = denialOf('DEFERRED', 'SPEND_RATE_EXCEEDED', 1);
    const texts = NAMES.map((dialect) =>
      textOf(JSON.parse(DIALECTS[dialect].toDenialResponse(denial, CONTEXT).body)),
    );
    expect(new Set(texts).size).toBe(1);
  });
});

describe('the headers of every denial', () => {
  const anyDialect = fc.constantFrom(...NAMES);

  it('identify the decision and its reason, and forbid caching', () => {
    for (const name of NAMES) {
      expect(headersOf(DIALECTS[name].toDenialResponse(sampleDenial(), CONTEXT))).toMatchObject({
        'flyball-decision': CONTEXT.decisionId,
        'flyball-origin': 'flyball',
        'flyball-reason': 'TOKEN_RATE_EXCEEDED',
        'cache-control': 'no-store',
        'content-type': name === 'http' ? 'application/problem+json' : 'application/json',
      });
    }
  });

  it('report the retry delay for each denial class as a positive integer, with seconds rounded up', async () => {
    await fc.assert(
      fc.property(anyDenial, anyDialect, (denial, name) => {
        const headers = headersOf(DIALECTS[name].toDenialResponse(denial, CONTEXT));
        const rule = DENY_CLASS_RULES[denial.class];
        expect('retry-after' in headers).toBe(rule.retryAfter.kind === 'wait');
        expect('retry-after-ms' in headers).toBe(rule.retryAfter.kind === 'wait' && rule.retryAfter.inMs);
        expect(headers['x-should-retry']).toBe(rule.shouldRetry === 'false' ? 'false' : undefined);
        for (const header of ['retry-after', 'retry-after-ms']) {
          expect(headers[header] ?? '1').toMatch(/^[1-9][0-9]*$/);
        }
        const milliseconds = Number(headers['retry-after-ms'] ?? 1);
        expect(Number(headers['retry-after'] ?? 1) * 1000).toBeGreaterThanOrEqual(milliseconds);
      }),
      { numRuns: 5000 },
    );
  });

  it('describe the violated limits in well-formed RateLimit fields, with reset times no later than Retry-After', async () => {
    await fc.assert(
      fc.property(anyDenial, anyDialect, (denial, name) => {
        const headers = headersOf(DIALECTS[name].toDenialResponse(denial, CONTEXT));
        const policies = parseList(headers['ratelimit-policy'] ?? '');
        const states = parseList(headers.ratelimit ?? '');
        expect(states.map(([limit]) => limit)).toEqual(policies.map(([limit]) => limit));
        expect(policies.length).toBeLessThanOrEqual(8);
        for (const [, parameters] of states) {
          const resetSeconds = Number(parameters.get('t') ?? 0);
          expect(resetSeconds).toBeLessThanOrEqual(Number(headers['retry-after'] ?? 0));
        }
      }),
      { numRuns: 10_000 },
    );
  });

  it('list a limit once, even if two of its windows were violated', () => {
    const violations = [sampleViolation(), sampleViolation({ windowSeconds: 3600, quota: 1_000_000 })];
    const headers = headersOf(openai.toDenialResponse(sampleDenial({ violations }), CONTEXT));
    expect(headers['ratelimit-policy']).toBe('"code-review/output";q=50000;qu="flyball:output_tokens";w=60');
  });

  it('give a reset time only for the binding limit', () => {
    const headers = headersOf(
      http.toDenialResponse(denialOf('THROTTLED', 'TOKEN_RATE_EXCEEDED', 3), CONTEXT),
    );
    expect(headers.ratelimit).toBe(
      '"code-review/output";r=200;t=4, "code-review/hourly";r=0, "code-review/requests";r=0',
    );
  });

  it('omit bucket levels that did not cause the denial', () => {
    for (const name of NAMES) {
      const answer = DIALECTS[name].toDenialResponse(
        denialOf('FORBIDDEN', 'MODEL_WITHOUT_PRICE', 1),
        CONTEXT,
      );
      expect(answer.headers.filter(([header]) => header.includes('ratelimit'))).toEqual([]);
      expect(answer.body).not.toContain('violated-policies');
    }
  });

  it('include an authentication challenge only with a 401', () => {
    for (const [denyClass, reason] of CARRIED) {
      const headers = headersOf(http.toDenialResponse(denialOf(denyClass, reason, 0), CONTEXT));
      expect(headers['www-authenticate']).toBe(denyClass === 'UNAUTHENTICATED' ? 'Flyball' : undefined);
    }
  });
});

describe('provider rate limit headers', () => {
  const violations = [
    sampleViolation({ unit: 'Requests', quota: 5, remaining: 0 }),
    sampleViolation({ unit: 'USD' }),
    sampleViolation({ unit: 'InputTokens', quota: 70, remaining: 7 }),
    sampleViolation({ unit: 'OutputTokens', quota: 90, remaining: 9 }),
  ];
  const rateHeaders = (answer: HttpResponse) =>
    answer.headers.filter(([header]) => header.includes('-ratelimit-'));

  it("report the first violated request limit and token limit, and the binding limit's reset time, in OpenAI's format", () => {
    expect(rateHeaders(openai.toDenialResponse(sampleDenial({ violations }), CONTEXT))).toEqual([
      ['x-ratelimit-limit-requests', '5'],
      ['x-ratelimit-remaining-requests', '0'],
      ['x-ratelimit-reset-requests', '3.2s'],
      ['x-ratelimit-limit-tokens', '70'],
      ['x-ratelimit-remaining-tokens', '7'],
    ]);
  });

  it("report input and output tokens separately, with the reset time rounded to a second, in Anthropic's format", () => {
    expect(rateHeaders(anthropic.toDenialResponse(sampleDenial({ violations }), CONTEXT))).toEqual([
      ['anthropic-ratelimit-requests-limit', '5'],
      ['anthropic-ratelimit-requests-remaining', '0'],
      ['anthropic-ratelimit-requests-reset', '2026-11-24T16:00:04Z'],
      ['anthropic-ratelimit-input-tokens-limit', '70'],
      ['anthropic-ratelimit-input-tokens-remaining', '7'],
      ['anthropic-ratelimit-output-tokens-limit', '90'],
      ['anthropic-ratelimit-output-tokens-remaining', '9'],
    ]);
  });

  it('omit the reset time for Anthropic if there is no wait', () => {
    const denial: Denial = denialOf('TOO_LARGE', 'REQUEST_EXCEEDS_LIMIT', 1);
    const names = rateHeaders(anthropic.toDenialResponse(denial, CONTEXT)).map(([header]) => header);
    expect(names.some((header) => header.endsWith('-reset'))).toBe(false);
  });
});

describe('Google error details', () => {
  const detailsOf = (denial: Denial) => {
    const { details } = JSON.parse(gemini.toDenialResponse(denial, CONTEXT).body).error;
    return Object.fromEntries(
      details.map(({ '@type': type, ...detail }: { '@type': string }) => [
        type.replace('type.googleapis.com/google.rpc.', ''),
        detail,
      ]),
    );
  };

  it('include the reason, the wait and the limits, for any limit names', () => {
    const violations = [sampleViolation({ limit: 'PerDay' })];
    expect(detailsOf({ ...sampleDenial({ violations }), waitMs: 3141 })).toEqual({
      ErrorInfo: { reason: 'TOKEN_RATE_EXCEEDED', domain: 'flyball.dev' },
      RetryInfo: { retryDelay: '3.141s' },
      QuotaFailure: { violations: [{ subject: 'code-review/PerDay', description: expect.any(String) }] },
    });
  });

  it('omit the wait for non-retryable denials', () => {
    expect(detailsOf(denialOf('EXHAUSTED', 'BUDGET_EXHAUSTED', 1))).not.toHaveProperty('RetryInfo');
  });

  it('mention a spending cap if a budget never resets, so that Gemini CLI stops retrying', () => {
    const { body } = gemini.toDenialResponse(denialOf('EXHAUSTED', 'BUDGET_EXHAUSTED', 1), CONTEXT);
    expect(JSON.parse(body).error.message).toMatch(/\b(spending|spend)\s+cap\b/i);
  });
});

type Body = {
  readonly type?: string;
  readonly title?: string;
  readonly detail?: string;
  readonly error?: {
    readonly type: string;
    readonly code?: string;
    /** Present only in Google's errors. */
    readonly status?: string;
    readonly message: string;
    readonly flyball?: unknown;
  };
  readonly flyball?: unknown;
};

function bodyOf(answer: HttpResponse): Body {
  return JSON.parse(answer.body);
}

/** The Backpressure object, wherever the dialect carries it. */
function objectOf(answer: HttpResponse): unknown {
  const body = bodyOf(answer);
  return body.flyball ?? body.error?.flyball;
}

function textOf(body: Body): string | undefined {
  return body.detail ?? body.error?.message;
}

/** The response's status and error names in its own dialect, formatted as in NATIVE. */
function nativeOf(answer: HttpResponse): string {
  const { type, title, error } = bodyOf(answer);
  const name =
    error === undefined
      ? type === 'about:blank'
        ? title
        : type?.replace('https://iana.org/assignments/http-problem-types#', '')
      : (error.status ?? [error.type, error.code].filter((part) => part !== undefined).join(' '));
  return `${answer.status} ${name}`;
}
