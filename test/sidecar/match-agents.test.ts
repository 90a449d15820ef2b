import { expect, it, onTestFinished } from 'vitest';
import { parsePolicy } from '../../core/policy/parse.ts';
import { withSpec, writtenLimit } from '../core/policy/policies.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { useVirtualTime } from '../time/virtual-time.ts';
import { startControlled } from './control/controlled.ts';
import { type Governed, policyOf, startGoverned } from './governed.ts';

useVirtualTime();

const POLICY = policyOf([
  '{name: reviewers, match: {agents: ["review-*"]}, unit: Requests, budget: {limit: 2, period: Total}, onLimit: {action: Deny}}',
]);

async function statusesOf(calls: readonly (readonly [Governed, string])[]): Promise<number[]> {
  const statuses: number[] = [];
  for (const [{ url }, agent] of calls)
    statuses.push((await fetch(`${url}/@${agent}/openai/v1/models`)).status);
  return statuses;
}

it('agents that match a limit share it on one sidecar, and other agents can neither consume nor see it', async () => {
  const sidecar = await startGoverned({ policies: POLICY });
  onTestFinished(() => sidecar.close());
  const agents = ['coder', 'review-a', 'coder', 'review-b', 'review-a', 'coder'];
  expect(await statusesOf(agents.map((agent) => [sidecar, agent]))).toEqual([200, 200, 200, 200, 429, 200]);
  const viewOf = async (agent: string) => (await fetch(`${sidecar.url}/@${agent}/v1/limits`)).json();
  expect(await viewOf('coder')).toMatchObject({ limits: [] });
  expect(await viewOf('review-b')).toMatchObject({
    limits: [{ match: { agents: ['review-*'] }, remaining: 0 }],
  });
});

it('matching agents on two sidecars share the limit through its owner', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(POLICY);
  const start = (pod: string) => startControlled([address], { workload: { pod } });
  const [one, two] = [await start('one'), await start('two')];
  const calls = [
    [one, 'review-a'],
    [two, 'coder'],
    [two, 'review-b'],
    [one, 'review-c'],
    [one, 'coder'],
  ] as const;
  expect(await statusesOf(calls)).toEqual([200, 200, 200, 429, 200]);
});

it.each([
  [['review-*'], 0],
  [['coder'], 1],
])(
  'warns about a per-user limit unless an overall limit matches the same agent (agents: %j)',
  (agents, warnings) => {
    const perUser = writtenLimit({ name: 'each', per: ['user'], match: { agents: ['review-a'] } });
    const parsed = parsePolicy(withSpec({ limits: [perUser, writtenLimit({ match: { agents } })] }));
    expect(parsed.kind === 'valid' && parsed.warnings.length).toBe(warnings);
  },
);
