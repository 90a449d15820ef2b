// Tests what the web UI shows about blocked agents (cause and end time) and about limit usage.

import { describe, expect, it } from 'vitest';
import type { Approval } from '../../../core/approvals/approval.ts';
import type { AgentCaller, LimitedDecision } from '../../../core/page/agent-activity.ts';
import { describeAmount } from '../../../core/page/amount-words.ts';
import { listBlocked } from '../../../core/page/blocked.ts';
import { daysAt } from '../../../core/page/days.ts';
import { toOverview } from '../../../core/page/overview.ts';
import type { PageLimit, PageState } from '../../../core/page/page-source.ts';
import { Scene } from '../../../core/page/scene.ts';
import { describeTime } from '../../../core/page/sentences.ts';
import type { ViewerContext } from '../../../core/page/viewer-context.ts';
import type { KeyView } from '../../../core/view/limit-view.ts';
import {
  agentOf,
  budgetOf,
  CONTEXT,
  DAY,
  denialOf,
  MIDNIGHT,
  MINUTE,
  NOW,
  requestOf,
  shortOf,
  stateOf,
  stopOf,
  USD,
  VIOLATION,
} from './samples.ts';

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

/** An agent whose last call was denied. */
const denied = (limits: PageLimit[], given: Partial<LimitedDecision> = {}, callers: AgentCaller[] = []) => ({
  agents: [agentOf('x', { decisions: [denialOf(given)], callers })],
  limits,
});
const { period: _, ...RATE } = {
  ...VIOLATION,
  unit: 'TotalTokens',
  quota: 2e6,
  windowSeconds: 3_600,
} as const;
const { period: __, ...TOKENS } = shortOf('x', 0, {
  unit: 'TotalTokens',
  quota: 2e6,
  burst: 2e6,
  windowSeconds: 3_600,
});
const until = (untilMs: number | null, more = {}) => ({
  shortage: { missing: USD, available: 0, untilMs, ...more },
});
const POLICY = { namespace: 'a', name: 'team', revision: 1 };
const LOOP = 'x made no progress in 61 calls';
const DAY_LIMIT = 'The limit a/team/day ($25.00 for today, for each agent)';
const UNTIL_MIDNIGHT = 'at 00:00, or immediately if you top up the budget by at least';

it.each<[Partial<PageState>, string]>([
  [
    { limits: [shortOf('x', -0.61)] },
    `${DAY_LIMIT} is used up. The agent continues ${UNTIL_MIDNIGHT} $1.61.`,
  ],
  [
    denied([shortOf('x', 0.1)]),
    `${DAY_LIMIT} is too low for the next call, with $0.10 left. The agent continues ${UNTIL_MIDNIGHT} $0.90.`,
  ],
  [
    { agents: [agentOf('x')], limits: [shortOf('x', 0.1)] },
    `${DAY_LIMIT} has $0.10 left. It denies only calls that need more than $0.10. Those calls continue ${UNTIL_MIDNIGHT} $0.90.`,
  ],
  [
    denied([shortOf('', 0, { period: 'Total', key: { user: 'ann' }, ...until(null) })], {}, [
      { user: 'ann' },
    ]),
    'The limit a/team/day ($25.00 in total, for each user) is used up. The agent continues if you top up the budget by at least $1.00.',
  ],
  [
    {
      limits: [
        shortOf('x', 0),
        shortOf('', 0, { limit: 'week', key: {}, period: 'Week', ...until(MIDNIGHT + 6 * DAY) }),
      ],
    },
    'The limit a/team/week ($25.00 for this week) is used up. Calls are also denied by a/team/day. The agent continues at 00:00 on 21 Dec, or immediately if you top up a/team/week by at least $1.00 and a/team/day by at least $1.00.',
  ],
  [
    { limits: [shortOf('x', 0, { match: { models: ['o3*'] } })] },
    `${DAY_LIMIT} is used up. It denies only calls to the model o3*. Those calls continue ${UNTIL_MIDNIGHT} $1.00.`,
  ],
  [
    { limits: [{ ...TOKENS, ...until(NOW + 9 * MINUTE) }] },
    'The limit a/team/day (2M tokens per hour, for each agent) is used up. The agent continues at 14:39.',
  ],
  [
    { limits: [{ ...TOKENS, unit: 'ToolCalls', quota: 3, burst: 3, key: { agent: 'x', tool: 'search' } }] },
    'The limit a/team/day (3 tool calls per hour, for each agent and tool) is used up. It denies only calls to the tool search. Those calls continue at 00:00.',
  ],
  [
    { limits: [shortOf('x', 12, until(NOW + 20 * MINUTE, { isPaced: true }))] },
    `${DAY_LIMIT} is being spent ahead of its pace. The agent continues at 14:50, or immediately if you top up the budget by at least $1.00.`,
  ],
  [
    { limits: [shortOf('x', 0, { quota: '0', burst: '0', ...until(null) })] },
    'The limit a/team/day is 0. The agent continues when the policy changes.',
  ],
  [
    { approvals: [requestOf('x', { isWaiting: false })], limits: [shortOf('x', 0)] },
    `${DAY_LIMIT} is used up. Its run stopped waiting; its next call will be allowed if you top up the budget.`,
  ],
  [
    { approvals: [requestOf('x', { isWaiting: undefined })], limits: [shortOf('x', 0)] },
    `${DAY_LIMIT} is used up. Its run may have timed out; its next call will be allowed if you top up the budget.`,
  ],
  [
    { approvals: [requestOf('x')], limits: [shortOf('x', 0.1)] },
    `${DAY_LIMIT} is too low for the next call, with $0.10 left. Its run is waiting, and will continue where it left off if you top up the budget.`,
  ],
  [
    denied([], { reason: 'TOKEN_RATE_EXCEEDED', waitMs: 21 * MINUTE, violation: { ...RATE, per: ['pod'] } }),
    'The call would have exceeded the limit a/team/day (2M tokens per hour). The next call can be allowed at 14:50.',
  ],
  [
    denied([], { reason: 'OWNER_MISSING' }),
    'A shared limit cannot be checked, because the control plane is not responding (limit a/team/day). Flyball retries automatically.',
  ],
  [
    denied([], { reason: 'APPROVAL_UNAVAILABLE', waitMs: 2 * MINUTE }),
    'The call requires approval, but approvals are currently unavailable (limit a/team/day). The next call will request approval again.',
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
      ...denied([], { reason: 'STOPPED', detail: `Stopped by the policy team: ${LOOP}` }, [{ session: 's' }]),
      stops: [stopOf({ runaway: '0a' }, { by: 'the policy team', reason: LOOP, untilMs: NOW + 35 * MINUTE })],
    },
    `${LOOP}. It continues at 15:05, or immediately if you resume it.`,
  ],
])('each message states what happened and then how to resolve it (%#)', (state, sentence) => {
  expect(look(state).blocked).toMatchObject([{ sentence, count: 1, agents: [{ name: 'x' }] }]);
});

describe('no agent is shown as blocked', () => {
  const withSelectors = { policiesWithSelectors: new Set(['a/team']) };
  const shared = shortOf('', 0, { key: {} });
  it.each<[string, Partial<PageState>]>([
    ['by a forbidden tool', denied([], { reason: 'TOOL_RESTRICTED' })],
    ['by a limit of 0 on one model', denied([shortOf('x', 0, { burst: '0', match: { models: ['o'] } })])],
    ['by a denial of a budget that has room again', denied([budgetOf('x', '5.10', { extra: '5.00' })])],
    ['by a denial of a budget that was removed', denied([])],
    ['once the wait of a fault is over', denied([], { reason: 'OWNER_MISSING', waitMs: MINUTE })],
    ['once a later call was allowed', denied([], { reason: 'OWNER_MISSING', atMs: NOW - 3 * MINUTE })],
    ['by the key of another user', denied([{ ...shared, key: { user: 'ben' } }], {}, [{ user: 'ann' }])],
    [
      'by the key of an unverified user with the same name',
      denied([{ ...shared, key: { user: 'ann' } }], {}, [{ user: 'ann', isVerified: true }]),
    ],
    ['by a budget of another namespace', denied([{ ...shared, policy: 'b/team' }])],
    ['by a budget for other agents', denied([{ ...shared, match: { agents: ['y*'] } }])],
    ['by a policy that its sidecar does not list', denied([shared], {}, [{ scopes: ['a/other'] }])],
    ['by a policy whose selector may not match it', { ...denied([shared]), ...withSelectors }],
    [
      'by such a cluster policy, whose key may be that of an equally named agent in another namespace',
      { ...denied([shortOf('x', 0, { policy: '/some' })]), policiesWithSelectors: new Set(['/some']) },
    ],
    [
      'by the stop of such a policy',
      { ...denied([]), ...withSelectors, stops: [{ ...stopOf({ namespace: 'a' }), by: POLICY }] },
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
      ...denied([], {}, [{ keys: { 'label:team': 'sales' } }]),
      stops: ['sales', 'legal'].map((team) => stopOf({ key: `label:team=${team}` }, { reason: '' })),
    });
    expect(Object.fromEntries(blocked.map(({ target, count }) => [target, count]))).toEqual({
      'key label:team=sales': 1,
      'key label:team=legal': 0,
    });
  });

  it('by a stop on a tool, but the stop is still listed so that it can be lifted', () => {
    const { blocked, headline } = look({ ...denied([]), stops: [stopOf({ tool: 'Bash' })] });
    expect([headline.blocked, blocked]).toMatchObject([0, [{ count: 0, target: 'tool Bash', mayAct: true }]]);
  });
});

it('groups agents by cause and end time, counts each once, and sorts approvals first and partial denials last', () => {
  const { blocked, headline } = look({
    limits: [
      ...['d1', 'd2', 'd3', 'd4', 'd5', 'd6', 'd7', 'q1', 's'].map((name) => shortOf(name, 0)),
      shortOf('debtor', -50, until(MIDNIGHT + 2 * DAY)),
      shortOf('p', 0, { limit: 'o3', match: { models: ['o3'] } }),
    ],
    approvals: [requestOf('q1'), requestOf('q2')],
    stops: [stopOf({ agent: 's' })],
  });
  expect(blocked).toMatchObject([
    { state: 'asks', count: 2, asks: { amount: 10 * USD } },
    { state: 'denied', count: 8, mayAct: false, until: '2026-12-15T00:00:00.000Z' },
    { state: 'denied', count: 1, mayAct: true, until: '2026-12-17T00:00:00.000Z' },
    { state: 'stopped', count: 1, by: { person: 'Ben' }, until: null },
    { state: 'partly', count: 1, mayAct: true },
  ]);
  expect([blocked[1]?.agents.length, headline]).toEqual([3, { blocked: 11, asking: 2 }]);
});

it('gives each of a few agents its own line and top-up, also in a command', () => {
  const state = stateOf({ limits: [shortOf('x', 0), shortOf('y', -1)] });
  expect(listBlocked(state, CONTEXT).map(({ limit }) => limit?.topUp)).toEqual([2 * USD, USD]);
});

describe('an agent is shown with its own key', () => {
  const spent = (quota: string, given: Partial<PageLimit>) =>
    shortOf('', 0, { quota, burst: quota, ...given });
  /** More used than the key of any agent, so it comes first. */
  const overdrawn = (given: Partial<PageLimit>) => spent('0.50', { remaining: '-0.30', ...given });

  it.each<[string, AgentCaller, Partial<PageLimit>, Partial<PageLimit>]>([
    ['run', { pod: 'vm:pid-1' }, { key: { pod: 'vm:pid-1' } }, { key: { pod: 'vm:pid-2' } }],
    ['team', { keys: { 'label:team': 'r' } }, { key: { 'label:team': 'r' } }, { key: { 'label:team': 's' } }],
    [
      'verified user with the same session name',
      { user: 'ann', isVerified: true, session: 's' },
      { key: { session: 's' }, verifiedUser: 'ann' },
      { key: { session: 's' }, verifiedUser: 'ben' },
    ],
  ])('and not with that of another %s', (_, caller, own, other) => {
    const { blocked, scene } = look(denied([overdrawn(other), spent('2.00', own)], {}, [caller]));
    const row = { key: own.key, quota: 2 * USD, used: 2 * USD };
    expect(blocked).toMatchObject([{ limit: row, mayAct: true, sentence: expect.stringContaining('$2.00') }]);
    expect(scene.limitsOf('a', 'x')).toMatchObject([row]);
  });

  it('and is partly denied if only one of its runs has spent its budget', () => {
    const callers = [{ pod: 'vm:pid-1' }, { pod: 'vm:pid-2' }];
    const { blocked, headline } = look(
      denied([spent('2.00', { key: { pod: 'vm:pid-1' }, runOf: 'x' })], {}, callers),
    );
    expect([headline.blocked, blocked]).toMatchObject([
      0,
      [{ state: 'partly', sentence: expect.stringContaining('It denies only calls of x (run 1).') }],
    ]);
  });

  it('and a Shadow limit never comes before an enforced one', () => {
    const limits = [budgetOf('x', '-5.00', { limit: 'trial', mode: 'Shadow' }), budgetOf('x', '20.00')];
    expect(look({ limits }).scene.limitsOf('a', 'x')).toMatchObject([{ name: 'day' }, { name: 'trial' }]);
  });
});

it('a cluster budget blocks the agents of a viewer who may not see its usage', () => {
  const reads = new Set(['a']);
  const limits = [shortOf('', 0.37, { policy: '/company', key: {}, extra: '7.00' })];
  const state = { limits, agents: [agentOf('x')] };
  const { blocked, scene } = look(state, { context: { reads, shown: reads, acts: reads } });
  expect([blocked, scene.limitsOf('a', 'x')]).toMatchObject([[{ count: 1, limit: null, mayAct: false }], []]);
  expect(blocked[0]?.sentence).not.toMatch(/0\.37|0\.63|32/);
});

it("a policy's stop reaches the agents whose sidecars list that policy", () => {
  const agents = ['x', 'y', 'z'].map((name) =>
    agentOf(name, { callers: [{ scopes: name === 'z' ? [] : ['a/team'] }] }),
  );
  const stops = [{ ...stopOf({ namespace: 'a' }), by: POLICY }];
  expect(look({ agents, stops }).blocked).toMatchObject([{ count: 2, mayAct: false }]);
});

it('agents that share a budget all wait for the same approval request', () => {
  const budget = {
    ...requestOf('x').budget,
    rule: 'RateLimitPolicy/a/team/day/USD//Day',
    key: ['trusted', ''],
  };
  const approvals = [requestOf('x', { id: 'ab12', budget } as Partial<Approval>)];
  const state = { agents: [agentOf('y')], approvals, limits: [shortOf('', 0, { key: {} })] };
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
    const limits = [spending(1, '', { key: { pod: 'vm:pid-7' }, runOf: 'x' })];
    const { next, scene } = look({ limits, agents: [agentOf('x', { callers: [{ pod: 'vm:pid-7' }] })] });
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
    const limits = [spending(1, 'x', until(MIDNIGHT))];
    expect([outlookOf({ limits }), look({ limits }).next]).toEqual([['blocks'], null]);
  });

  it('is labelled with the name of a shared budget on a machine', () => {
    expect(look({ limits: [{ ...shared, policy: 'default/team' }] }).next?.name).toBe('team/all');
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
