// A workflow run has the agent name `report`, but stops and policies may also match its run name, `report-x7k2p`.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../operator/control-world.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { call, startControlled } from '../control/controlled.ts';
import { policyOf, startGoverned } from '../governed.ts';

useVirtualTime();

const runOf = (agentAlias: string) => ({ agent: 'report', agentAlias, pod: agentAlias });
const ROOMY = '{name: calls, unit: Requests, rates: [{limit: 1000, window: 1m}]}';
const forbidding = (match: string) => policyOf([`{name: none, match: ${match}, unit: Concurrency, max: 0}`]);
const stopping = (agent: string) => policyOf([ROOMY], `  stops: [{agent: '${agent}'}]\n`);

it.each([
  ['a stop of the run', stopping('report-x7k2p'), 403],
  ['a stop of all runs by a glob', stopping('report-*'), 403],
  ['a stop of the agent', stopping('report'), 403],
  ['a stop of another run', stopping('report-9fjq2'), 200],
  ['a limit on all runs by a glob', forbidding(`{agents: ['report-*']}`), 403],
  ['a limit on another run', forbidding('{agents: [report-9fjq2]}'), 200],
  ['an expression on all runs', forbidding(`{when: 'call.agent.startsWith("report-")'}`), 403],
  ['an expression on the agent', forbidding(`{when: 'call.agent == "report"'}`), 403],
  ['an exception for all runs', forbidding(`{when: '!call.agent.startsWith("report-")'}`), 200],
  ['an exception for the agent', forbidding(`{when: 'call.agent != "report"'}`), 200],
])('matches policies against both the run name and the agent name: %s', async (_rule, policies, status) => {
  const governed = await startGoverned({ policies, workload: runOf('report-x7k2p') });
  onTestFinished(() => governed.close());
  expect((await call(governed)).status).toBe(status);
});

it("a second run shares the first run's budget under a policy that matches run names", async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const budget = `{name: daily, match: {agents: ['report-*']}, per: [agent], unit: Requests, budget: {limit: 1, period: Year}}`;
  const { address } = await world.start(policyOf([budget]));
  const statuses = [];
  for (const run of ['report-x7k2p', 'report-9fjq2']) {
    const sidecar = await startControlled([address], { workload: runOf(run) });
    await idle();
    expect(await sidecar.metrics()).toMatch(/replicas\{state="connected"[^}]*\} 1/);
    statuses.push((await call(sidecar)).status);
  }
  expect(statuses).toEqual([200, 429]);
});
