// Tests what the web UI shows about blocked agents (cause and end time) and about limit usage.

import { describe, expect, it } from 'vitest';
import type { LimitedDecision } from '../../../core/page/agent-activity.ts';
import { describeAmount } from '../../../core/page/amount-words.ts';
import { daysAt } from '../../../core/page/days.ts';
import { toOverview } from '../../../core/page/overview.ts';
import type { PageState } from '../../../core/page/page-source.ts';
import { Scene } from '../../../core/page/scene.ts';
import { describeTime } from '../../../core/page/sentences.ts';
import type { ViewerContext } from '../../../core/page/viewer-context.ts';
import type { KeyView } from '../../../core/view/limit-view.ts';
import {
  agentOf,
  budgetOf,
  DAY,
  denialOf,
  MINUTE,
  NOW,
  requestOf,
  stateOf,
  stopOf,
  USD,
  VIOLATION,
} from './samples.ts';

const CONTEXT: ViewerContext = {
  reads: 'all',
  acts: 'all',
  shown: 'all',
  wallMs: NOW,
  timeZone: 'UTC',
  toId: String,
};

function look(state: Partial<PageState>, { context = {} as Partial<ViewerContext>, spent = 0 } = {}) {
  const scene = new Scene(stateOf(state), { ...CONTEXT, ...context });
  const spending = {
    days: daysAt(CONTEXT),
    past: [],
    guessed: [0],
    subscription: [],
    hours: [spent],
    rest: null,
    namespaces: [],
  };
  return { ...toOverview(scene, { ...spending, agents: { count: 0, only: null } }), scene };
}

const denied = (given: Partial<LimitedDecision> = {}, limits = [budgetOf('x', '0.10')]) => ({
  agents: [agentOf('x', { decisions: [denialOf(given)] })],
  limits,
});
const { period: _, ...RATE } = {
  ...VIOLATION,
  unit: 'TotalTokens',
  quota: 2e6,
  windowSeconds: 3_600,
} as const;
/** A call for 500,000 tokens did not fit, and the latest of many denials had a retry delay of one hour. */
const deniedByRate = (given: Partial<KeyView>) =>
  denied({ reason: 'TOKEN_RATE_EXCEEDED', waitMs: 60 * MINUTE, violation: { ...RATE, requested: 5e5 } }, [
    {
      policy: 'a/team',
      limit: 'day',
      unit: 'TotalTokens',
      mode: 'Enforce',
      match: {},
      key: { agent: 'x' },
      quota: 2e6,
      burst: 2e6,
      windowSeconds: 3_600,
      usedPercent: 90,
      remaining: 2e5,
      resetSeconds: 54 * 60,
      ...given,
    },
  ]);
const POLICY = { namespace: 'a', name: 'team', revision: 1 };
const LOOP = 'x made no progress in 61 calls';

it.each<[Partial<PageState>, string]>([
  [
    denied({ waitMs: 574 * MINUTE }, [budgetOf('x', '0')]),
    'The agent has spent its $25.00 for today. It continues at 00:00, or immediately if you top up the budget.',
  ],
  [
    denied({ violation: { ...VIOLATION, per: ['user'] } }),
    'The next call would exceed the remaining $0.10 of $25.00 for today, for each user. It continues at 00:00, or immediately if you top up the budget.',
  ],
  [
    denied({ waitMs: 0, violation: { ...VIOLATION, period: 'Total', per: ['user'] } }, [budgetOf('x', '0')]),
    'The limit of $25.00 in total, for each user, is exhausted. It continues if you top up the budget.',
  ],
  [
    denied({ reason: 'TOKEN_RATE_EXCEEDED', waitMs: 21 * MINUTE, violation: RATE }, []),
    'The agent has used its 2M tokens per hour. The next call can be allowed at 14:50.',
  ],
  [deniedByRate({}), 'The agent has used its 2M tokens per hour. The next call can be allowed at 14:39.'],
  [
    deniedByRate({ strict: true }),
    'The agent has used its 2M tokens per hour. The next call can be allowed at 15:24.',
  ],
  [
    denied({ violation: { ...VIOLATION, remaining: 12 * USD, requested: 13 * USD } }, [
      budgetOf('x', '12.00'),
    ]),
    'The next call would exceed the remaining $12.00 of $25.00 for today. It continues at 00:00, or immediately if you top up the budget.',
  ],
  [
    { approvals: [requestOf('x', { isWaiting: false })], limits: [budgetOf('x', '0')] },
    'The agent has spent its $25.00 for today. Its run stopped waiting; its next call will be allowed if you top up the budget.',
  ],
  [
    { approvals: [requestOf('x', { isWaiting: undefined })], limits: [budgetOf('x', '0')] },
    'The agent has spent its $25.00 for today. Its run may have timed out; its next call will be allowed if you top up the budget.',
  ],
  [
    denied({ reason: 'PACE_EXCEEDED', waitMs: 21 * MINUTE }),
    'Its spending is ahead of the pace for a budget of $25.00 for today. The next call can be allowed at 14:50.',
  ],
  [
    denied({ reason: 'OWNER_MISSING' }),
    'A shared limit cannot be checked, because the control plane is not responding (limit a/team/day). Flyball retries automatically.',
  ],
  [
    denied({ reason: 'APPROVAL_UNAVAILABLE', waitMs: 2 * MINUTE }),
    'The call requires approval, but approvals are currently unavailable (limit a/team/day). The next call will request approval again.',
  ],
  [
    denied({ reason: 'LIMIT_IS_ZERO', waitMs: 0 }, [budgetOf('x', '0', { quota: '0', burst: '0' })]),
    'The limit a/team/day is 0, so it allows no such calls. That lasts until the policy changes.',
  ],
  [
    { approvals: [requestOf('x')], limits: [budgetOf('x', '0.10')] },
    'The next call would exceed the remaining $0.10 of $25.00 for today. Its run is waiting, and will continue where it left off if you top up the budget.',
  ],
  [
    { stops: [stopOf({ namespace: 'a', agent: 'x' }, { by: 'Ben (page)' })] },
    'Ben stopped it at 13:40 with no end time. It continues when a user resumes it.',
  ],
  [
    {
      agents: [agentOf('x')],
      stops: [{ target: {}, untilMs: Number.POSITIVE_INFINITY, reason: 'audit', by: POLICY }],
    },
    'The policy team has stopped it: audit. It continues when the policy changes.',
  ],
  [
    {
      ...denied({ reason: 'STOPPED', detail: `Stopped by the policy team: ${LOOP}` }),
      stops: [stopOf({ runaway: '0a' }, { by: 'the policy team', reason: LOOP, untilMs: NOW + 35 * MINUTE })],
    },
    `${LOOP}. It continues at 15:05, or immediately if you resume it.`,
  ],
])('each message states what happened and then how to resolve it (%#)', (state, sentence) => {
  expect(look(state).blocked).toMatchObject([{ sentence, count: 1, agents: [{ name: 'x' }] }]);
});

describe('no agent is shown as blocked', () => {
  it.each<[string, Partial<PageState>]>([
    ['by a forbidden tool', denied({ reason: 'TOOL_RESTRICTED' })],
    ['by a call that is too large', denied({ reason: 'REQUEST_EXCEEDS_LIMIT' })],
    [
      'by a limit of 0 on one model',
      denied({ reason: 'LIMIT_IS_ZERO' }, [budgetOf('x', '0', { burst: '0', match: { models: ['o'] } })]),
    ],
    ['once the wait is over', denied({ waitMs: MINUTE })],
    ['once a later call was allowed', denied({ atMs: NOW - 3 * MINUTE })],
    [
      'once a rate has capacity, regardless of the retry delay',
      deniedByRate({ remaining: 5e5, resetSeconds: 45 * 60 }),
    ],
    ['once a strict rate has capacity', deniedByRate({ remaining: 5e5, strict: true })],
    ['after a top-up', denied({}, [budgetOf('x', '5.10', { extra: '5.00' })])],
    ['once the budget is removed', denied({}, [])],
    [
      'by an approval request that has been decided',
      denied({ reason: 'APPROVAL_PENDING', detail: 'request r1' }),
    ],
    [
      'by a stop that has ended',
      { agents: [agentOf('x')], stops: [stopOf({ agent: 'x' }, { untilMs: NOW })] },
    ],
  ])('%s', (_, state) => {
    const { blocked, headline, scene } = look(state);
    expect([blocked, headline.blocked, scene.stateOf('a', 'x')]).toEqual([[], 0, 'running']);
  });

  it('by a stop on a different key', () => {
    const { blocked } = look({
      ...denied({ reason: 'STOPPED', keys: { 'label:team': 'sales' } }),
      stops: ['sales', 'legal'].map((team) => stopOf({ key: `label:team=${team}` }, { reason: '' })),
    });
    expect(Object.fromEntries(blocked.map(({ target, count }) => [target, count]))).toEqual({
      'key label:team=sales': 1,
      'key label:team=legal': 0,
    });
  });

  it('by a stop on a tool, but the stop is still listed so that it can be lifted', () => {
    const { blocked, headline } = look({
      ...denied({ reason: 'STOPPED' }),
      stops: [stopOf({ tool: 'Bash' })],
    });
    expect([headline.blocked, blocked]).toMatchObject([0, [{ count: 0, target: 'tool Bash', mayAct: true }]]);
  });
});

it("an agent is still shown as blocked after an insufficient top-up, another agent's top-up, or a forbidden tool call", () => {
  const decisions = [denialOf({ reason: 'TOOL_RESTRICTED' }), denialOf()];
  const limits = [budgetOf('y', '30.00', { extra: '30.00' }), budgetOf('x', '0.60', { extra: '0.50' })];
  expect(look({ agents: [agentOf('x', { decisions })], limits }).headline.blocked).toBe(1);
});

it('groups agents by cause, counts each once, and sorts approvals first, then by earliest end time', () => {
  const decisions = [denialOf()];
  const { blocked, headline } = look({
    agents: ['d1', 'd2', 'd3', 'd4', 'q1', 's'].map((name) => agentOf(name, { decisions })),
    limits: ['d1', 'd2', 'd3', 'd4'].map((name) => budgetOf(name, '0.10')),
    approvals: [requestOf('q1'), requestOf('q2')],
    stops: [stopOf({ agent: 's' })],
  });
  expect(blocked).toMatchObject([
    { state: 'asks', count: 2, asks: { amount: 10 * USD } },
    {
      state: 'denied',
      count: 4,
      mayAct: false,
      sentence: expect.stringMatching(/would exceed the remainder/),
    },
    { state: 'stopped', count: 1, by: { person: 'Ben' }, until: null },
  ]);
  expect([blocked[1]?.agents.length, headline]).toEqual([3, { blocked: 7, asking: 2 }]);
});

describe('a denial refers to the key that denied the call', () => {
  const spent = (quota: string, given: Partial<KeyView>) =>
    budgetOf('', '0', { quota, burst: quota, ...given });
  /** More used than the key of any agent, so it comes first. */
  const overdrawn = (given: Partial<KeyView>) => spent('0.50', { remaining: '-0.30', ...given });

  it.each<[string, Partial<LimitedDecision>, Partial<KeyView>, Partial<KeyView>]>([
    ['run', { pod: 'vm:pid-1' }, { key: { pod: 'vm:pid-1' } }, { key: { pod: 'vm:pid-2' } }],
    ['upstream', { upstream: 'openai' }, { key: { upstream: 'openai' } }, { key: { upstream: 'groq' } }],
    [
      'verified user with the same session name',
      { user: 'ann', session: 's' },
      { key: { session: 's' }, verifiedUser: 'ann' },
      { key: { session: 's' }, verifiedUser: 'ben' },
    ],
  ])('and not to that of another %s', (_, decision, own, other) => {
    const { blocked, scene } = look(denied(decision, [overdrawn(other), spent('2.00', own)]));
    const row = { key: own.key, quota: 2 * USD, used: 2 * USD };
    expect(blocked).toMatchObject([{ limit: row, mayAct: true, sentence: expect.stringContaining('$2.00') }]);
    expect(scene.limitsOf('a', 'x')).toMatchObject([row]);
  });

  it('or to no key, if the decision does not name the pod', () => {
    const { blocked } = look(denied({}, [overdrawn({ key: { pod: 'vm:pid-2' } })]));
    expect(blocked).toMatchObject([{ limit: null, mayAct: false }]);
  });

  it('so runs with different budgets get separate rows', () => {
    const { blocked } = look({
      agents: ['x', 'y'].map((name) => agentOf(name, { decisions: [denialOf({ pod: name })] })),
      limits: [spent('2.00', { key: { pod: 'x' } }), overdrawn({ key: { pod: 'y' } })],
    });
    expect(blocked).toMatchObject([
      { agents: [{ name: 'x' }], limit: { quota: 2 * USD }, mayAct: true },
      { agents: [{ name: 'y' }], limit: { quota: USD / 2 }, mayAct: true },
    ]);
    expect(blocked[0]?.id).not.toBe(blocked[1]?.id);
  });
});

it("shows a policy's stop as one line, however many parts it has", () => {
  const stops = ['x', 'y'].map((agent) => ({ ...stopOf({ namespace: 'a', agent }), by: POLICY }));
  expect(look({ agents: [agentOf('x'), agentOf('y')], stops }).blocked).toMatchObject([
    { count: 2, mayAct: false },
  ]);
});

it('agents that share a budget all wait for the same approval request', () => {
  const decisions = [
    denialOf({ reason: 'APPROVAL_PENDING', detail: 'the approval request ab12. After a yes' }),
  ];
  const state = { agents: [agentOf('y', { decisions })], approvals: [requestOf('x', { id: 'ab12' })] };
  expect(look(state).blocked).toMatchObject([{ id: 'ab12', count: 2, asks: { amount: 5 * USD } }]);
});

it('an unblocked agent is shown as held, running or idle', () => {
  const lastAllowedMs = NOW - 6 * MINUTE;
  const agents = [{ heldCalls: 1 }, { openCalls: 1 }, {}].map((each, at) =>
    agentOf(`${at}`, { lastAllowedMs, ...each }),
  );
  const { scene } = look({ agents });
  expect(['0', '1', '2', 'other'].map((name) => scene.stateOf('a', name))).toEqual([
    'held',
    'running',
    'idle',
    'idle',
  ]);
});

describe('the projected exhaustion time', () => {
  /** $5 is left. */
  const spending = (dollarsPerMinute: number, agent = 'x', given: Partial<KeyView> = {}) =>
    budgetOf(agent, '5.00', { ...given, stepsPerMinute: dollarsPerMinute * USD });
  const shared = spending(1, '', { limit: 'all', key: {} });
  const outlookOf = (state: Partial<PageState>) =>
    look(state).scene.limits.all.map(({ row }) => (row.isBlocking ? 'blocks' : row.usedUpAt?.slice(11, 16)));

  it('extrapolates the spending rate if the budget runs out within the period', () => {
    const limits = [spending(1), spending(0.1, 'y'), spending(0.001, 'z'), budgetOf('old replica', '5.00')];
    expect(outlookOf({ limits })).toEqual(['14:35', '15:20', undefined, undefined]);
    expect(look({ limits }).next).toMatchObject({ name: 'x' });
  });

  it("is labelled with the agent's name for a run's budget", () => {
    const limits = [spending(1, '', { key: { pod: 'vm:pid-7' } })];
    const { next, scene } = look({ limits, pod: 'vm:pid-7', agents: [agentOf('x')] });
    expect([next?.name, scene.limitsOf('a', 'x').length]).toEqual(['x', 1]);
  });

  it.each([
    [90_000, '14:31'],
    [180_002, '14:32'],
  ])(
    'is not shown for an agent that a plan ceiling blocks for %d ms, until %s as in its denial',
    (waitMs, time) => {
      const { violation: _, ...denial } = denialOf({ reason: 'PLAN_CEILING_REACHED', limit: '', waitMs });
      const { next, blocked } = look({
        limits: [spending(1)],
        agents: [agentOf('x', { decisions: [denial] })],
      });
      expect([next, blocked[0]?.until?.slice(11, 16)]).toEqual([null, time]);
    },
  );

  it('is not shown for a key that already blocks its agent', () => {
    const decisions = [denialOf({ violation: { ...VIOLATION, remaining: 5 * USD } })];
    const agents = ['x', 'y'].map((name) => agentOf(name, { decisions }));
    const limits = ['x', 'y', 'p', 'q'].map((name) => spending(1, name));
    const state = { agents, limits, approvals: [requestOf('p'), requestOf('q')] };
    expect([outlookOf(state), look(state).next]).toEqual([new Array(4).fill('blocks'), null]);
  });

  it('is not shown once every agent that uses the key is stopped', () => {
    const state = { limits: [spending(1), shared], stops: [stopOf({ agent: 'x' })] };
    expect(outlookOf({ ...state, agents: [agentOf('x')] })).toEqual([undefined, undefined]);
    expect(outlookOf({ ...state, agents: [agentOf('x'), agentOf('y')] })).toEqual([undefined, '14:35']);
  });
});

const month = (given: Partial<KeyView> = {}) =>
  budgetOf('', '60.00', { key: {}, period: 'Month', quota: '100.00', burst: '100.00', ...given });

it.each<[string, KeyView[], number | null]>([
  [
    'the budget that covers all spending, including top-ups',
    [month({ extra: '10.00', remaining: '70.00' })],
    110,
  ],
  [
    'the sum of the namespace budgets',
    [month({ remaining: '80.00' }), month({ policy: 'b/p', remaining: '80.00' })],
    200,
  ],
  [
    'the cluster budget if it is smaller',
    [month(), month({ policy: '/all', burst: '50.00', remaining: '10.00' })],
    50,
  ],
  [
    'never a per-agent, per-model or Shadow budget',
    [month({ key: { agent: 'x' } }), month({ match: { models: ['o'] } }), month({ mode: 'Shadow' })],
    null,
  ],
  ['never a budget that covers only part of the spending', [month({ remaining: '90.00' })], null],
])("the month's budget is %s", (_, limits, dollars) => {
  expect(look({ limits }, { spent: 40 * USD }).month.budget).toBe(dollars && dollars * USD);
});

it('formats amounts and times for humans', () => {
  const amounts = [
    describeAmount('USD', 1_234_567_890),
    describeAmount('USD', 1_500),
    describeAmount('Requests', 1),
  ];
  expect(amounts).toEqual(['$1,234.57', '$0.0015', '1 request']);
  const times = [NOW, NOW + DAY, NOW + 20 * DAY].map((ms) =>
    describeTime(ms, { wallMs: NOW, timeZone: 'Asia/Kolkata' }),
  );
  expect(times).toEqual(['20:00', '20:00 on 15 Dec', '20:00 on 3 Jan 2027']);
});

it("a denial under a per-team limit shows the denied team's amount, not the busiest team's amount", () => {
  const ofTeam = (team: string, quota: string, left: string) =>
    budgetOf('', left, { key: { 'label:team': team }, quota, burst: quota });
  const { blocked } = look({
    limits: [ofTeam('sales', '25.00', '0'), ofTeam('research', '90.00', '0.10')],
    agents: [agentOf('coder', { decisions: [denialOf({ keys: { 'label:team': 'research' } })] })],
  });
  expect(blocked).toMatchObject([{ limit: { key: { 'label:team': 'research' }, quota: 90 * USD } }]);
});
