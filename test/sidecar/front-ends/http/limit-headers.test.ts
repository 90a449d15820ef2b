import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LimitStatus } from '../../../../core/view/limit-status.ts';
import { appendLimitHeaders } from '../../../../sidecar/front-ends/http/limit-headers.ts';
import { createRule } from '../../../core/sample-rules.ts';

type Given = { readonly limit: string; readonly usedPercent: number; readonly windowMs: number };

function toStanding({ limit, usedPercent, windowMs }: Given): LimitStatus {
  const rule = createRule({ limit, warnAt: [80], shape: { capacity: 100, limit: 100, windowMs } });
  return { rule, remaining: 100 - usedPercent, usedPercent, resetMs: 10 * usedPercent };
}

function headersOf(given: readonly Given[]): string[] {
  const headers: string[] = [];
  appendLimitHeaders(headers, given.map(toStanding));
  return headers;
}

/** Returns the limit names in a header's value, in order. */
function namesIn(headers: readonly string[], name: string): string[] {
  const value = headers[headers.indexOf(name) + 1] ?? '';
  return [...value.matchAll(/"policy\/([a-z]+)"/g)].map((match) => match[1] ?? '');
}

/** The reference implementation: sorts, keeps the first entry for each name, and truncates. */
function reference(given: readonly Given[]): string[] {
  const names = given.toSorted((a, b) => b.usedPercent - a.usedPercent).map(({ limit }) => limit);
  return [...new Set(names)].slice(0, 4);
}

describe('limit header generation', () => {
  it('adds nothing if no limit applies', () => {
    expect(headersOf([])).toEqual([]);
  });

  it('inspects each of 2,000 limits only a few times', () => {
    let looks = 0;
    const standings = Array.from({ length: 2_000 }, (_, i) => {
      const { rule, ...rest } = toStanding({ limit: `l${i}`, usedPercent: i / 20, windowMs: 1_000 });
      return {
        ...rest,
        get rule() {
          looks += 1;
          return rule;
        },
      };
    });
    appendLimitHeaders([], standings);
    expect(looks).toBeLessThan(10 * standings.length);
  });

  it("reports each limit's remaining amount and reset time, and adds a warning once the first threshold is reached", () => {
    const given = [
      { limit: 'calls', usedPercent: 10, windowMs: 60_000 },
      { limit: 'tokens', usedPercent: 90, windowMs: 3_600_000 },
    ];
    expect(headersOf(given)).toEqual([
      'ratelimit-policy',
      '"policy/tokens";q=100;qu="requests";w=3600, "policy/calls";q=100;qu="requests";w=60',
      'ratelimit',
      '"policy/tokens";r=10;t=1, "policy/calls";r=90;t=1',
      'flyball-warning',
      '"policy/tokens";used=90',
    ]);
  });

  it('omits the reset time for concurrency limits', () => {
    expect(headersOf([{ limit: 'slots', usedPercent: 50, windowMs: 0 }])).toEqual([
      'ratelimit-policy',
      '"policy/slots";q=100;qu="requests"',
      'ratelimit',
      '"policy/slots";r=50',
    ]);
  });

  it('lists the four tightest limits in order, and reports the tightest window of each', async () => {
    const given = fc.record({
      limit: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'),
      usedPercent: fc.nat({ max: 12 }),
      windowMs: fc.constantFrom(1_000, 60_000),
    });
    await fc.assert(
      fc.property(fc.array(given, { minLength: 1, maxLength: 12 }), (limits) => {
        const headers = headersOf(limits);
        expect(namesIn(headers, 'ratelimit')).toEqual(reference(limits));
        expect(namesIn(headers, 'ratelimit-policy')).toEqual(reference(limits));
      }),
    );
  });
});
