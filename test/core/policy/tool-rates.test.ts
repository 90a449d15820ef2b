import { expect, it } from 'vitest';
import { planOf } from '../action/tool-calls.ts';

const HOURLY = { limit: 5, window: '1h' };

/** The most that the limit's first rule allows in one window. */
function mostPerWindow(limit: object): number {
  const { rules } = planOf({ limits: [{ name: 'a', unit: 'ToolCalls', rates: [HOURLY], ...limit }] });
  const { side, capacity = 0, limit: refill = 0 } = rules[0]?.shape ?? {};
  return side === 'Log' ? capacity : capacity + refill;
}

it.each([
  [{}, 5],
  [{ rates: [{ limit: 1, window: '24h' }] }, 1],
  [{ rates: [{ limit: 1_000, window: '24h' }] }, 1_000],
  [{ rates: [{ limit: 50_000, window: '1h' }] }, 50_000],
  [{ unit: 'Requests', match: { tools: ['send_email'] } }, 5],
  [{ unit: 'Requests', match: { kinds: ['Tool'] } }, 5],
  [{ unit: 'ArgumentSum', argument: 'amount', match: { tools: ['refund'] } }, 5_000_000],
])('a slow rate on tool calls allows its limit in any window: %j', (limit, most) => {
  expect(mostPerWindow(limit)).toBe(most);
});

it.each([
  [{ rates: [{ ...HOURLY, burst: 5 }] }],
  [{ rates: [{ limit: 5, window: '59m' }] }],
  [{ unit: 'Requests' }],
  [{ unit: 'Requests', match: { kinds: ['Tool', 'LLM'] } }],
])('any other rate is a token bucket: %j', (limit) => {
  expect(mostPerWindow(limit)).toBe(10);
});

it('a small override makes a large rate a log, so that its key can use the whole amount', () => {
  const overrides = [{ key: { user: 'ann' }, limit: 1 }];
  const rates = [{ limit: 50_000, window: '1h' }];
  const [rule] = planOf({
    limits: [{ name: 'a', unit: 'ToolCalls', per: ['user'], rates, overrides }],
  }).rules;
  expect([rule?.shape.side, rule?.overrides?.[0]?.rule.shape.side]).toEqual(['Log', 'Log']);
});
