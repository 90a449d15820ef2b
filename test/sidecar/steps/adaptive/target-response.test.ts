import { describe, expect, it } from 'vitest';
import { toTargetResponse } from '../../../../sidecar/steps/adaptive/target-response.ts';

const WALL_MS = Date.parse('2026-01-01T00:00:00Z');

describe('an upstream response', () => {
  it.each([
    [['Retry-After', '3'], 3_000],
    [['retry-after', '1', 'retry-after-ms', '250'], 250],
    [['retry-after', 'Thu, 01 Jan 2026 00:00:07 GMT'], 7_000],
    [['retry-after', 'Wed, 31 Dec 2025 00:00:07 GMT'], 0],
    [['retry-after', 'soon GMT'], 0],
    [['retry-after', '-5'], 0],
    [[], 0],
  ])('is parsed for its retry delay (headers: %j, delay: %d ms)', (fields, ms) => {
    expect(toTargetResponse(429, fields, WALL_MS).retryAfterMs).toBe(ms);
  });

  it('reports the OpenAI and Anthropic limits whose headers are complete and valid', () => {
    const fields = Object.entries({
      'X-RateLimit-Limit-Tokens': '30000',
      'x-ratelimit-remaining-tokens': '12',
      'x-ratelimit-limit-requests': '500',
      'anthropic-ratelimit-output-tokens-limit': '8000',
      'anthropic-ratelimit-output-tokens-remaining': '0',
      'anthropic-ratelimit-requests-limit': '0',
      'anthropic-ratelimit-requests-remaining': '0',
      'anthropic-ratelimit-tokens-limit': '100',
      'anthropic-ratelimit-tokens-remaining': '-1',
    }).flat();
    expect(toTargetResponse(200, fields, WALL_MS).limits).toEqual([
      { name: 'tokens', perMinute: 30_000, remaining: 12 },
      { name: 'output-tokens', perMinute: 8_000, remaining: 0 },
    ]);
  });
});
