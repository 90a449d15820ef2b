// Denied calls in Activity, and the tools and limits in an agent's view.

import { expect, it } from 'vitest';
import type { ActivityReply } from '../../../core/page/action-api.ts';
import type { AgentReply } from '../../../core/page/page-api.ts';
import { agentOf, budgetOf, denialOf, NOW } from '../../core/page/samples.ts';
import { startPage, sumOf } from './page-world.ts';

it('Activity lists the denied calls that the viewer may see, newest first, and counts repeats', async () => {
  const wipe = {
    subject: 'wipe',
    reason: 'TOOL_RESTRICTED',
    violation: undefined,
    limit: '',
    detail: 'No.',
  } as const;
  const decisions = [
    denialOf({ id: 'held', atMs: NOW, outcome: 'hold' }),
    denialOf({ id: 'third', atMs: NOW - 1 }),
    denialOf({ id: 'tool', atMs: NOW - 3, ...wipe }),
    denialOf({ id: 'first', atMs: NOW - 4 }),
  ];
  const other = agentOf('y', { namespace: 'b', decisions: [denialOf({ id: 'other', atMs: NOW - 2 })] });
  const { as } = await startPage({ agents: [agentOf('x', { decisions }), other] });
  expect((await as('root').send<ActivityReply>('activity')).denials).toMatchObject([
    {
      id: 'third',
      agent: { name: 'x' },
      call: 'gpt-5',
      count: 2,
      why: expect.stringContaining('a/team/day ($25.00'),
    },
    { id: 'other', agent: { name: 'y', namespace: 'b' }, count: 1 },
    { id: 'tool', call: 'wipe', count: 1, why: 'No.' },
  ]);
  const { denials } = await as('ann').send<ActivityReply>('activity');
  expect(denials.map(({ id }) => id)).toEqual(['third', 'tool']);
});

it('Activity reports how many rows of denied calls it omits', async () => {
  const agents = Array.from({ length: 25 }, (_, at) => agentOf(`${at}`, { decisions: [denialOf()] }));
  const { root } = await startPage({ agents });
  const { denials, denialsNotListed } = await root.send<ActivityReply>('activity');
  expect([denials.length, denialsNotListed]).toEqual([20, 5]);
});

it('shows the denial count of a denied tool', async () => {
  const { root } = await startPage({}, [sumOf('x', 0, NOW, { tool: 'wipe', calls: 0, denied: 3 })]);
  expect((await root.send<AgentReply>('agents/x')).tools).toMatchObject([
    { name: 'wipe', calls: 0, denied: 3 },
  ]);
});

it("an agent's view lists its own limits before shared limits, and omits those that may not apply to it", async () => {
  const shared = (limit: string, given = {}) => budgetOf('', '1.00', { limit, key: {}, ...given });
  const { as } = await startPage({
    agents: [agentOf('x', { callers: [{ pod: 'here' }] }), agentOf('y')],
    pod: 'here',
    policiesWithSelectors: new Set(['a/some']),
    limits: [
      budgetOf('x', '20.00', { limit: 'own' }),
      shared('month', { period: 'Month' }),
      shared('company', { policy: '/company' }),
      shared('this run', { key: { pod: 'here' } }),
      shared('unused', { per: ['agent'], remaining: '25.00' }),
      budgetOf('y', '1.00', { limit: 'of another agent' }),
      shared('of another run', { key: { pod: 'there' } }),
      shared('of another namespace', { policy: 'b/team' }),
      shared('of another tenant', { policy: '/company', key: { tenant: 'b' } }),
      shared('for other names', { match: { agents: ['y*'] } }),
      shared('for some pods', { policy: 'a/some' }),
    ],
  });
  const namesFor = async (viewer: string) =>
    (await as(viewer).send<AgentReply>('agents/x')).limits.map(({ name }) => name);
  expect(await namesFor('root')).toEqual(['this run', 'own', 'month', 'company', 'unused']);
  expect(await namesFor('ann')).toEqual(['this run', 'own', 'month', 'unused']);
});
