import { describe, expect, it } from 'vitest';
import { UsageRates } from '../../../cli/top/usage-rates.ts';
import type { TopView } from '../../../sidecar/observe/views/top-view.ts';

/** A view at this time in which agent `a` has made the given number of calls of 10 tokens, a third of them denied. */
function view(atMs: number, calls: number): TopView {
  const agent = { agent: 'a', openCalls: 0, heldNow: 0, held: 0, wouldRefuse: 0, spendMicros: 0 };
  const third = Math.floor(calls / 3);
  const use = { admitted: calls - third, refused: third, inputTokens: 6 * calls, outputTokens: 4 * calls };
  const agents = calls === 0 ? [] : [{ ...agent, ...use }];
  return { flyball: '0.0.0', namespace: 'default', revision: 1, atMs, limits: [], omittedKeys: 0, agents };
}

function ratesAfter(...views: readonly TopView[]): ReturnType<UsageRates['of']> {
  const rates = new UsageRates();
  for (const each of views) rates.add(each);
  return rates.of('a');
}

describe('rates for a sidecar that does not report last-minute totals', () => {
  it('are the difference between two samples, including denied calls, without extrapolation', () => {
    expect(ratesAfter(view(1_000, 3), view(2_000, 9))).toEqual({ callsPerSecond: 0.1, tokensPerMinute: 60 });
  });

  it('are zero after the first sample, regardless of earlier usage', () => {
    expect(ratesAfter(view(1_000, 900))).toEqual({ callsPerSecond: 0, tokensPerMinute: 0 });
  });

  it('start from zero for a new agent', () => {
    expect(ratesAfter(view(0, 0), view(1_000, 2)).tokensPerMinute).toBe(20);
  });

  it('cover only the last minute', () => {
    const views = [
      view(0, 600),
      ...Array.from({ length: 70 }, (_, i) => view((i + 1) * 1_000, 600 + (i < 5 ? 100 * i : 400))),
    ];
    expect(ratesAfter(...views).callsPerSecond).toBe(0);
  });

  it('are reset when a different sidecar process responds', () => {
    expect(ratesAfter(view(90_000, 900), view(500, 1), view(1_500, 2)).tokensPerMinute).toBe(10);
  });
});
