import { describe, expect, it } from 'vitest';
import { toPastQuery, toPastUsage } from '../../../core/budgets/past-usage.ts';
import { UNKNOWN } from '../../../core/call/call.ts';
import {
  type HourSum,
  NO_AMOUNTS,
  NO_CAUSE,
  NO_LOCAL_NAMES,
  OTHERS,
} from '../../../core/history/hour-sum.ts';
import type { HistoryRow } from '../../../core/history/usage-history.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { ruleOf } from '../policy/planned-rules.ts';

const at = (time: string): number => Date.parse(`2026-12-${time}Z`);
const NOW_MS = at('16T15:10');

function budgetOf(limit: object = {}, budget: object = {}): LimitRule {
  return ruleOf({ unit: 'USD', rates: undefined, budget: { limit: 1, period: 'Day', ...budget }, ...limit });
}

const MODEL_CALL: HourSum = {
  hourMs: at('16T14:00'),
  namespace: 'agents',
  agent: 'coder',
  user: 'ann',
  session: 's1',
  tool: UNKNOWN,
  model: 'gpt-5',
  upstream: 'openai',
  labels: '',
  claims: '',
  tags: '',
  ...NO_LOCAL_NAMES,
  ...NO_CAUSE,
  ...NO_AMOUNTS,
  calls: 1,
  spendMicros: 100,
};

/** The usage by key. Like a store, it passes on only the hours and the fields that the query asks for. */
function usageOf(rule: LimitRule, ...changes: Partial<HourSum>[]): Record<string, number> {
  const query = toPastQuery(rule, NOW_MS);
  if (query === undefined) throw new Error('the rule has no query');
  const rows = changes
    .map((change) => ({ ...MODEL_CALL, ...change }))
    .filter(({ hourMs }) => hourMs >= query.fromMs && hourMs < query.toMs)
    .map((sum): HistoryRow => {
      const fields = Object.entries(sum).filter(
        ([name]) => name in NO_AMOUNTS || query.by.some((each) => each === name),
      );
      return { ...NO_AMOUNTS, ...Object.fromEntries(fields) };
    });
  return Object.fromEntries(toPastUsage(rule, rows).map(({ values, used }) => [values.join(), used]));
}

describe('the query', () => {
  it('covers the current period, and groups only by what the rule reads', () => {
    const rule = budgetOf(
      { per: ['tenant', 'claim:team'], match: { models: ['gpt-*'] } },
      { period: 'Month' },
    );
    expect(toPastQuery(rule, NOW_MS)).toEqual({
      fromMs: at('01T00:00'),
      toMs: Date.parse('2027-01-01T00:00Z'),
      by: ['namespace', 'model', 'claims'],
    });
  });

  it('covers the whole history for a budget that never resets, with bounds that JSON can hold', () => {
    const query = toPastQuery(budgetOf({}, { period: 'Total' }), NOW_MS);
    expect(query).toEqual({ fromMs: 0, toMs: Number.MAX_SAFE_INTEGER, by: [] });
  });

  it.each<[string, LimitRule]>([
    ['a rate', ruleOf({})],
    ['another unit', budgetOf({ unit: 'ToolCalls' })],
    ['a budget per pod', budgetOf({ per: ['pod'] })],
    ['resetAfterIdle', budgetOf({ per: ['session'] }, { period: 'Total', resetAfterIdle: '1h' })],
    ['a condition', budgetOf({ match: { when: 'call.user == "ann"' } })],
    ['a budget for actions', budgetOf({ unit: 'Requests', match: { tools: ['action:Push'] } })],
    ["a gateway's caps", { ...budgetOf({ per: ['user'] }), listsUsers: true }],
    ["another agent's budget", { ...budgetOf(), isDelegated: true }],
  ])('is undefined for %s', (_, rule) => {
    expect(toPastQuery(rule, NOW_MS)).toBeUndefined();
  });
});

describe('amounts', () => {
  const tokens = { inputTokens: 1_000, cacheReadTokens: 600, cacheUnknownTokens: 100, outputTokens: 20 };

  it.each([
    ['USD', undefined, 100],
    ['Requests', undefined, 1],
    ['OutputTokens', undefined, 20],
    ['InputTokens', 'Ignore', 300],
    ['InputTokens', 'Count', 1_000],
    ['TotalTokens', 'Ignore', 320],
    ['TotalTokens', 'Count', 1_020],
  ])('%s with cacheReads %s counts %d', (unit, cacheReads, used) => {
    expect(usageOf(budgetOf({ unit, cacheReads }), { ...tokens, denied: 7 })).toEqual({ '': used });
  });

  it('dollars include what a subscription paid, as a budget does', () => {
    expect(usageOf(budgetOf(), { subscriptionMicros: 60 })).toEqual({ '': 100 });
  });

  it('tool calls in responses are requests only for a budget that names the tool', () => {
    const asked = { tool: 'Bash', calls: 0, askedTools: 5 };
    expect(usageOf(budgetOf({ unit: 'Requests' }), {}, asked)).toEqual({ '': 1 });
    expect(usageOf(budgetOf({ unit: 'Requests', match: { tools: ['bash'] } }), {}, asked)).toEqual({ '': 5 });
  });
});

describe('keys', () => {
  it('sums the rows of each key, in the order of `per`, and omits keys without usage', () => {
    const rule = budgetOf({ per: ['user', 'agent'], match: { upstreams: ['open*'] } });
    const rows = [{}, { upstream: 'openrouter' }, { user: UNKNOWN }, { user: 'bob', spendMicros: 0 }];
    const key = (user: string): string => rule.per.map((part) => (part === 'user' ? user : 'coder')).join();
    expect(usageOf(rule, ...rows)).toEqual({ [key('ann')]: 200, [key(UNKNOWN)]: 100 });
  });

  it('merged names count only for a budget that does not read them', () => {
    expect(usageOf(budgetOf(), { user: OTHERS })).toEqual({ '': 100 });
    expect(usageOf(budgetOf({ per: ['user'] }), { user: OTHERS })).toEqual({});
    expect(usageOf(budgetOf({ match: { agents: ['*s*'] } }), { agent: OTHERS })).toEqual({});
  });

  it('a custom part counts only if the history has its single value', () => {
    const claims = [
      '{"claim:team":"red"}',
      '{"claim:team":"red,blue"}',
      `{"claim:team":"${OTHERS}"}`,
      OTHERS,
      '',
    ];
    const rows = claims.map((each) => ({ claims: each }));
    expect(usageOf(budgetOf({ per: ['claim:team'] }), ...rows)).toEqual({ red: 100 });
    const matching = budgetOf({ match: { keys: { 'claim:team': ['r*', UNKNOWN] } } });
    expect(usageOf(matching, ...rows)).toEqual({ '': 100 });
  });
});

describe('matching', () => {
  it.each([
    [['LLM'], 1],
    [['Tool'], 10],
    [['HTTP'], 0],
    [['Tool', 'HTTP'], 10],
    [['LLM', 'Tool', 'HTTP'], 1_111],
  ])('kinds %j count a call only if it was certainly of one of them', (kinds, used) => {
    const rows = [
      {},
      { model: UNKNOWN, tool: 'search', calls: 10 },
      { model: UNKNOWN, calls: 100 },
      { model: OTHERS, tool: OTHERS, calls: 1_000 },
    ];
    expect(usageOf(budgetOf({ unit: 'Requests', match: { kinds } }), ...rows)[''] ?? 0).toBe(used);
  });

  it('an action matches no row, because it depends on the arguments', () => {
    const rule = budgetOf({ unit: 'Requests', match: { tools: ['action:Push', 'search'] } });
    expect(usageOf(rule, { tool: 'Bash', askedTools: 5 }, { tool: 'search' })).toEqual({ '': 1 });
  });
});

describe('the start of the period', () => {
  it('an hour that began in the previous period does not count', () => {
    const rule = budgetOf({}, { timeZone: 'Asia/Kolkata' });
    expect(usageOf(rule, { hourMs: at('15T18:00') }, { hourMs: at('15T19:00') })).toEqual({ '': 100 });
  });

  it('a merged day counts only if its first call was in the period', () => {
    const rule = budgetOf({}, { period: 'Month', timeZone: 'America/New_York' });
    const hourMs = at('01T12:00');
    expect(usageOf(rule, { hourMs, firstMs: at('01T04:59') }, { hourMs, firstMs: 0 })).toEqual({});
    expect(usageOf(rule, { hourMs, firstMs: at('01T05:00') }, { hourMs: at('02T12:00') })).toEqual({
      '': 200,
    });
  });
});
