import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Unit } from '../../../core/call/unit.ts';
import type { DenyClass, Reason, Violation } from '../../../core/denial/denial.ts';
import { executedOf } from '../../../core/denial/deny-class.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { announcedWait } from '../../../core/denial/retry-after.ts';
import { anyDenial, CARRIED, denialOf, sampleDenial, sampleViolation } from './denials.ts';

/** What LangChain.js looks for in the text of a 429: a wait, and phrases that disable retries. */
const WAIT = /(?:try again in|retry after)\s+(\d+(?:\.\d+)?)\s*s\b/i;
const STOP =
  /insufficient.?quota|exceeded (?:your|the current|the available).+quota|usage quota|quota (?:has been )?exhausted|billing|credit balance|out of credits|will reset at/i;

describe('toMessage', () => {
  it.each<[DenyClass, Reason, string]>([
    [
      'THROTTLED',
      'TOKEN_RATE_EXCEEDED',
      'Rate limit reached for code-review/output (output tokens per 60 s): limit 50000, left 200, requested 900. The requested amount is an estimate; actual usage may be lower. The call was not executed. Please try again in 3.2s.',
    ],
    [
      'THROTTLED',
      'CONCURRENCY_EXCEEDED',
      'Rate limit reached for code-review/at-once (concurrent calls): limit 10, left 0, requested 1. The call was not executed. Please try again in 3.2s.',
    ],
    [
      'DEFERRED',
      'SPEND_RATE_EXCEEDED',
      'Limit reached for code-review/dollars (dollars per 86400 s): limit 25.00, left 0.12, requested 0.4515. The requested amount is an estimate; actual usage may be lower. The call was not executed. It fits again in 7413 s (2.1 h): do not repeat the call before then. Continue with other work, or stop and report the delay.',
    ],
    [
      'EXHAUSTED',
      'BUDGET_EXHAUSTED',
      'Budget used up for code-review/budget (dollars): limit 25.00, left 0.00, requested 0.4515. The call was not executed. Waiting does not help: stop, report the problem, and ask the owner of policy code-review to raise the limit.',
    ],
    [
      'TOO_LARGE',
      'REQUEST_EXCEEDS_LIMIT',
      'The call is too large for code-review/output (output tokens per 60 s): at most 10000 fit in one call, requested 60000. The call was not executed. Waiting does not help: reduce the call to at most 10000 output tokens, for example by setting max_tokens to 10000 or less.',
    ],
    [
      'FORBIDDEN',
      'LIMIT_IS_ZERO',
      'The call is not allowed by code-review/output (output tokens per 60 s): its limit is 0. The call was not executed. Do not repeat it: continue without it, or ask the owner of policy code-review to allow it.',
    ],
    [
      'FORBIDDEN',
      'MODEL_WITHOUT_PRICE',
      'A limit counts dollars, but the model is not in the price table. The call was not executed. Do not repeat it: continue without it, or ask the owner of policy code-review to allow it.',
    ],
    [
      'INVALID',
      'MALFORMED_REQUEST',
      'The request is malformed. The call was not executed. Correct the request before sending it again.',
    ],
    [
      'UNAUTHENTICATED',
      'IDENTITY_INVALID',
      'The identity of the caller is missing or inconsistent. The call was not executed. Repeating it does not help: correct the identity first.',
    ],
    [
      'UPSTREAM_FAILED',
      'UPSTREAM_UNREACHABLE',
      'No connection to the upstream could be made. The call was not executed. It is safe to repeat the call.',
    ],
    [
      'UPSTREAM_FAILED',
      'UPSTREAM_TIMEOUT',
      'The upstream did not respond in time. The upstream may have executed the call. Repeat the call only if it is safe to run twice.',
    ],
    [
      'UNAVAILABLE',
      'POLICIES_MISSING',
      'No policies have been received yet, so no call can be allowed. The call was not executed. Please try again in 2.5s.',
    ],
  ])('explains the cause and the remedy for %s %s', (denyClass, reason, text) => {
    expect(toMessage(denialOf(denyClass, reason, 1))).toBe(text);
  });

  it.each([
    ['Month', 2_678_400, 'dollars per month'],
    ['Day', 86_400, 'dollars per day'],
    ['Quarter', 7_948_800, 'dollars per quarter'],
    ['Year', 31_622_400, 'dollars per year'],
    ['Total', 0, 'dollars in total'],
  ] as const)('shows the budget period %s by name, not in seconds', (period, windowSeconds, words) => {
    const budget = sampleViolation({ limit: 'budget', unit: 'USD', period, windowSeconds });
    expect(toMessage(sampleDenial({ class: 'DEFERRED', violations: [budget] }))).toContain(
      `code-review/budget (${words}): `,
    );
  });

  it.each<[string, Partial<Violation>, string]>([
    ['a burst', { maxPerCall: 3_000 }, 'requested 900. Its burst allows at most 3000 at once.'],
    ['debt', { remaining: 0, debt: 70 }, 'Earlier calls left a debt of 70, which is repaid first.'],
    ['running calls', { reserved: 4_000 }, 'Running calls have reserved 4000, and may use less.'],
    [
      'calls queued ahead',
      { remaining: 950, reserved: 9, ahead: 3 },
      'requested 900. 3 other calls are ahead of this one.',
    ],
    [
      'a slow upstream',
      { limit: 'q:shrunk' },
      'requested 900. This limit is currently lowered, because the upstream is slow, failing or near its own limit',
    ],
    [
      'a pause',
      { limit: 'q:paused', quota: 0, debt: 5 },
      'for code-review/q:paused: the upstream is failing or has asked for a pause, so calls to it are paused. The call was',
    ],
    [
      'the pause of one model',
      { limit: 'q:paused', per: ['model'], quota: 0 },
      'calls to this model are paused',
    ],
  ])('explains the cause when it is %s', (_, changes, words) => {
    expect(toMessage(sampleDenial({ violations: [sampleViolation(changes)] }))).toContain(words);
  });

  it("includes the detail as a sentence when the limit's amounts did not cause the denial", () => {
    const text = toMessage({
      ...denialOf('INVALID', 'MALFORMED_REQUEST', 0),
      detail: 'messages is missing',
    });
    expect(text).toMatch(/^messages is missing\. The call was not executed\. /);
  });

  it.each(CARRIED)(
    'states whether the call was executed for %s %s, with or without limits',
    (denyClass, reason) => {
      for (const limits of [0, 1, 3] as const) {
        const text = toMessage(denialOf(denyClass, reason, limits));
        expect(text.includes('The call was not executed.')).toBe(executedOf({ reason }) === false);
        expect(WAIT.test(text)).toBe(denyClass === 'THROTTLED' || denyClass === 'UNAVAILABLE');
      }
    },
  );

  it('words a THROTTLED message so that clients that parse it wait long enough and keep retrying', async () => {
    await fc.assert(
      fc.property(anyDenial, ({ waitMs, violations }) => {
        const denial = sampleDenial({ waitMs, violations });
        const text = toMessage(denial);
        const seconds = Number(WAIT.exec(text)?.[1]);
        // The text has millisecond precision, but multiplying by 1000 may introduce a rounding error.
        expect(Math.round(seconds * 1000)).toBeGreaterThanOrEqual(announcedWait(denial)?.ms ?? Number.NaN);
        expect(text).not.toMatch(STOP);
      }),
      { numRuns: 2000 },
    );
  });

  it.each(['billing', 'usage-quota', 'credit-balance'])(
    'includes the policy name %s only in non-retryable denials',
    (name) => {
      const violations = [sampleViolation({ policy: { namespace: 'agents', name, revision: 1 } })];
      expect(toMessage(sampleDenial({ violations }))).toMatch(
        /^Rate limit reached for this call \(output tokens/,
      );
      expect(toMessage(sampleDenial({ class: 'DEFERRED', violations }))).toContain(name);
    },
  );

  it('omits the detail from retryable denials, because its wording could stop client retries', () => {
    const text = toMessage(sampleDenial({ violations: [], detail: 'The quota is exhausted.' }));
    expect(text).toBe('Rate limit reached. The call was not executed. Please try again in 3.2s.');
  });

  it.each([
    [61_000, '61 s:'],
    [119_000, '119 s:'],
    [120_000, '120 s (2 min):'],
    [7_200_000, '7200 s (2 h):'],
    [172_800_000, '172800 s (2 days):'],
    [2_592_000_000, '2592000 s (30 days):'],
  ])('formats a deferred wait of %d ms as %j', (waitMs, words) => {
    expect(toMessage(sampleDenial({ class: 'DEFERRED', waitMs }))).toContain(`It fits again in ${words}`);
  });

  it.each<[Unit, number, string]>([
    ['USD', 25_000_000, '25.00'],
    ['USD', 1500, '0.0015'],
    ['USD', 1, '0.000001'],
    ['USD', 10_100_000, '10.10'],
    ['ComputeSeconds', 1500, '1.5'],
    ['Requests', 3, '3'],
    ['TotalTokens', 7.9, '7'],
  ])('formats %s %d as %s', (unit, quota, words) => {
    expect(toMessage(sampleDenial({ violations: [sampleViolation({ unit, quota })] }))).toContain(
      `limit ${words}, `,
    );
  });

  it.each<[Unit, string]>([
    ['InputTokens', 'at most 10 input tokens by shortening the input.'],
    ['OutputTokens', 'at most 10 output tokens, for example by setting max_tokens to 10 or less.'],
    ['TotalTokens', 'at most 10 total tokens by shortening the input or lowering max_tokens.'],
    ['ToolCalls', 'at most 10 tool calls.'],
  ])('explains how to make a call fit under a %s limit', (unit, advice) => {
    const violations = [sampleViolation({ unit, quota: 10 })];
    const text = toMessage({ ...denialOf('TOO_LARGE', 'REQUEST_EXCEEDS_LIMIT', 1), violations });
    expect(text).toContain(advice);
  });
});
