// Tests A2A tasks, using the official client and the official server.

import { TaskState } from '@a2a-js/sdk';
import { describe, expect, it } from 'vitest';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { readGauges, readUsed } from '../front-ends/http/books.ts';
import { type Governed, policyOf } from '../governed.ts';
import { type AgentOptions, startAgent } from './agent.ts';
import { type Binding, begin, connect, DIALECTS, govern, listTasks, toMessage } from './world.ts';

useVirtualTime();

const SLOT = '{name: slot, unit: Concurrency, max: 1, onLimit: {action: Deny}}';
const TIME = '{name: time, unit: ComputeSeconds, budget: {limit: 1000, period: Total}}';
const STOPPED = policyOf([SLOT], '  stops: [{agent: agent}]\n');

async function start(options: AgentOptions = {}, binding: Binding = 'JSONRPC', limits = [SLOT]) {
  const agent = await startAgent(options);
  const governed = await govern(policyOf(limits), { researcher: agent.url });
  return { agent, governed, client: await connect(`${governed.url}/upstream/researcher`, binding) };
}

type Client = Awaited<ReturnType<typeof connect>>;

async function readEnded({ url }: Governed) {
  await settled();
  const [task] = await listTasks(url);
  expect(task?.status ?? 'running').not.toBe('running');
  return task;
}

async function expectNothingOpen(governed: Governed): Promise<void> {
  await settled();
  expect(await readGauges(governed)).toEqual([0, 0, 0]);
}

async function cancel({ url }: Governed) {
  const [task] = await listTasks(url);
  return (await fetch(url + task?.links.cancel, { method: 'POST' })).json();
}

describe.each(DIALECTS)('A2A over %s, version %s', (binding, version) => {
  it('a task keeps its slot until the remote agent ends the task, even if no client polls', async () => {
    const { agent, governed, client } = await start({ version }, binding);
    const { id } = await begin(client);
    expect(await listTasks(governed.url)).toMatchObject([
      { status: 'running', remoteTaskId: id, upstream: 'researcher' },
    ]);
    await expect(begin(client)).rejects.toThrow(/slot/);
    agent.jobs[0]?.end('COMPLETED');
    expect(await readEnded(governed)).toMatchObject({ status: 'succeeded', executed: true });
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
    expect(agent.jobs).toHaveLength(1);
  });

  it('a message that the agent rejects does not count as a tool call', async () => {
    const calls = '{name: calls, unit: ToolCalls, rates: [{limit: 100, window: 744h}]}';
    const { agent, governed, client } = await start({ version }, binding, [calls]);
    await expect(begin(client, { taskId: 'unknown' })).rejects.toThrow();
    expect([agent.jobs, await readUsed(governed)]).toEqual([[], { calls: 0 }]);
  });

  it('the :cancel route cancels the task at the remote agent', async () => {
    const { agent, governed, client } = await start({ version }, binding);
    await begin(client);
    expect(await cancel(governed)).toMatchObject({ task: { status: 'cancelled', executed: null } });
    await expectNothingOpen(governed);
    expect(agent.jobs).toMatchObject([{ isCancelled: true }]);
  });

  it("a stop ends a stream with an error and cancels the stream's task", async () => {
    const { agent, governed, client } = await start({ version }, binding);
    const stream = client.sendMessageStream(toMessage('go'));
    await stream.next();
    governed.change(STOPPED);
    await expect(stream.next()).rejects.toThrow(/Stopped by the policy test/);
    expect(await readEnded(governed)).toMatchObject({ status: 'failed', reason: 'INTERRUPTED' });
    await expectNothingOpen(governed);
    expect(agent.jobs).toMatchObject([{ isCancelled: true }]);
  });
});

it.each([
  ['FAILED', { status: 'tool_failed', executed: true }],
  ['REJECTED', { status: 'tool_failed', reason: 'REMOTE_REJECTED' }],
  ['CANCELED', { status: 'cancelled' }],
  ['INPUT_REQUIRED', { status: 'succeeded', reason: 'AWAITS_INPUT' }],
  ['AUTH_REQUIRED', { status: 'succeeded', reason: 'AWAITS_AUTH' }],
])('releases the slot once the client reads the task state %s', async (state, shown) => {
  const { agent, governed, client } = await start();
  const { id } = await begin(client);
  agent.jobs[0]?.end(state);
  await idle();
  expect((await client.getTask({ id, tenant: '' })).status?.state).not.toBe(TaskState.TASK_STATE_WORKING);
  expect(await readGauges(governed)).toEqual([0, 0, 0]);
  expect(await readEnded(governed)).toMatchObject(shown);
});

it('no task stays open after its stream is fully read', async () => {
  const { agent, governed, client } = await start();
  const events = [];
  for await (const { payload } of client.sendMessageStream(toMessage('go'))) {
    events.push(payload?.$case);
    agent.jobs[0]?.end('COMPLETED');
  }
  expect(events).toEqual(['task', 'statusUpdate']);
  await expectNothingOpen(governed);
  expect(await listTasks(governed.url)).toEqual([]);
});

it('a task is charged for its full run time even if the client abandons the stream', async () => {
  const { agent, governed, client } = await start({}, 'JSONRPC', [SLOT, TIME]);
  const leaving = new AbortController();
  await client.sendMessageStream(toMessage('go'), { signal: leaving.signal }).next();
  leaving.abort();
  await idle();
  expect(await listTasks(governed.url)).toHaveLength(1);
  const { time: before = 0 } = await readUsed(governed);
  await advance(2_000);
  expect((await readUsed(governed)).time).toBeGreaterThan(before);
  agent.jobs[0]?.end('COMPLETED');
  await expectNothingOpen(governed);
});

it.each([
  ['polls', (client: Client) => begin(client)],
  [
    'streams',
    (client: Client) => Array.fromAsync(client.sendMessageStream(toMessage('go'))).catch(() => undefined),
  ],
])(
  'a task that has used a whole budget of compute time is cancelled while its client %s',
  async (_how, send) => {
    const { agent, governed, client } = await start({}, 'JSONRPC', [TIME.replace('1000', '2')]);
    await send(client);
    expect(await readEnded(governed)).toMatchObject({ status: 'failed', reason: 'BUDGET_OVERRUN' });
    await expectNothingOpen(governed);
    expect(agent.jobs).toMatchObject([{ isCancelled: true }]);
  },
);

it('a stop cancels a task, and the client can still read the cancelled task', async () => {
  const { governed, client } = await start();
  const { id } = await begin(client);
  governed.change(STOPPED);
  await expectNothingOpen(governed);
  expect((await client.getTask({ id, tenant: '' })).status?.state).toBe(TaskState.TASK_STATE_CANCELED);
});

it('a cancellation that the agent ignores does not free the slot', async () => {
  const { agent, governed, client } = await start({ ignoresCancellations: true });
  await begin(client);
  await cancel(governed);
  await idle();
  expect(agent.jobs[0]?.isCancelled).toBe(true);
  await expect(begin(client)).rejects.toThrow(/slot/);
  agent.jobs[0]?.end('COMPLETED');
  await expectNothingOpen(governed);
  expect(await listTasks(governed.url)).toMatchObject([{ status: 'cancelled' }]);
});

it.each(['JSONRPC', 'HTTP+JSON'] as const)(
  'releases the slot of a task that the remote agent has lost (%s)',
  async (binding) => {
    const { agent, governed, client } = await start({}, binding);
    await begin(client);
    agent.forget();
    expect(await readEnded(governed)).toMatchObject({
      status: 'failed',
      reason: 'REMOTE_LOST',
      executed: null,
    });
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
  },
);

it('a read request uses no slot, even if a policy counts it', async () => {
  const onPath = '{name: slot, match: {tools: [rpc]}, unit: Concurrency, max: 1, onLimit: {action: Deny}}';
  const { client } = await start({}, 'JSONRPC', [onPath]);
  const { id } = await begin(client);
  expect(await client.getTask({ id, tenant: '' })).toMatchObject({ id });
  await expect(begin(client)).rejects.toThrow(/slot/);
});
