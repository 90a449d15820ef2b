// Tests what limits are charged for a job whose result has not been fetched yet, in combination with other features.

import { expect, it, onTestFinished } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { listOpenJobs } from '../../../sidecar/jobs/sqlite-job-store.ts';
import { sendCall } from '../../send-call.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { startAgent } from '../a2a/agent.ts';
import { begin, connect } from '../a2a/world.ts';
import { readLimits, readUsed } from '../front-ends/http/books.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../governed.ts';
import { startSharedProvider } from './jobs.ts';

useVirtualTime();

async function start(options: GovernedOptions): Promise<Governed> {
  const governed = await startGoverned(options);
  onTestFinished(() => governed.close());
  return governed;
}

function postJob(baseUrl: string, fields: object = {}, headers = {}): Promise<Response> {
  return sendCall(
    `${baseUrl}/responses`,
    { model: 'gpt-5', input: 'Hello.', background: true, ...fields },
    headers,
  );
}

const readOpenJob = async (state: string) => {
  await idle();
  const job = listOpenJobs(state)[0];
  expect(job).toBeDefined();
  return job;
};

it('a stream whose client disconnects stays charged for the output already sent', async () => {
  const state = temporaryFolder();
  const policies = policyOf(['{name: out, unit: OutputTokens, budget: {limit: 1M, period: Total}}']);
  const first = await start({ policies, settings: { state } });
  const headers = { 'x-provider-output-tokens': '9000', 'x-provider-fault': 'stall:8000' };
  const { body } = await postJob(first.openaiBaseUrl, { stream: true }, headers);
  let events = 0;
  for await (const chunk of body ?? []) {
    events += Buffer.from(chunk).toString().split('\n\n').length - 1;
    if (events > 7_900) break;
  }
  await readOpenJob(state);
  await first.close();
  expect((await readUsed(await start({ policies, settings: { state } }))).out).toBeGreaterThan(7_800);
});

it("a delegating agent's strict budget is not charged beyond the output cap derived from that budget", async () => {
  const [state, agent] = [temporaryFolder(), await startAgent({})];
  const budget =
    '{name: all, match: {agents: [planner]}, unit: USD, reserve: Strict, budget: {limit: "0.50", period: Total}}';
  const governed = await start({
    policies: policyOf([budget]),
    settings: { state },
    parts: {
      upstreams: new Map([
        ...(await startSharedProvider()).parts.upstreams,
        ['researcher', new URL(agent.url)],
      ]),
    },
  });
  await begin(await connect(`${governed.url}/@planner/upstream/researcher`));
  const { baggage } = agent.jobs[0]?.headers ?? {};
  const response = await postJob(`${governed.url}/@researcher/openai/v1`, {}, { baggage });
  expect(response.headers.has('flyball-output-cap')).toBe(true);
  expect((await readOpenJob(state))?.spendMicros).toBeLessThanOrEqual(500_000);
});

it('a job on a self-hosted server stays charged for its compute time', async () => {
  const state = temporaryFolder();
  const policies = policyOf(['{name: gpu, unit: ComputeSeconds, budget: {limit: 1000, period: Total}}']);
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const parts = { upstreams: new Map([['vllm', new URL(provider.openaiBaseUrl)]]) };
  const first = await start({ policies, parts, settings: { state } });
  await postJob(`${first.url}/vllm/v1`);
  await readOpenJob(state);
  await first.close();
  const [gpu] = (await readLimits(await start({ policies, settings: { state } }))).limits;
  expect(gpu?.remaining).toBeLessThan(1_000);
});

it.each([1, 16])(
  'a call that an open job blocks after %i minutes is told to fetch its result',
  async (minutes) => {
    const budget = '{name: day, unit: USD, budget: {limit: "1.00", period: Total}, onLimit: {action: Deny}}';
    const { openaiBaseUrl } = await start({ policies: policyOf([budget]) });
    const started = await postJob(openaiBaseUrl, {}, { 'x-provider-pending-polls': '0' });
    const { id } = (await started.json()) as { id: string };
    await advance(minutes * MINUTE_MS);
    const call = () => sendCall(`${openaiBaseUrl}/responses`, { model: 'gpt-5', input: 'Hello.' });
    expect(await (await call()).text()).toContain('Fetch the results');
    await (await fetch(`${openaiBaseUrl}/responses/${id}`)).text();
    await idle();
    expect((await call()).status).toBe(200);
  },
);
