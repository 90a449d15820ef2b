// Tests the ways a remote task can end that would take too long with a real clock.

import { expect, it } from 'vitest';
import { MAX_TTL_MS } from '../../../core/tasks/task.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { Delegations, LINGER_MS } from '../../../sidecar/a2a/delegations.ts';
import { RemoteTasks } from '../../../sidecar/a2a/remote-task.ts';
import type { A2aUpdate } from '../../../sidecar/a2a/response.ts';
import { createMetrics } from '../../../sidecar/call/metrics.ts';
import { SqliteTaskStore } from '../../../sidecar/tasks/store/sqlite-task-store.ts';
import { TaskRecords } from '../../../sidecar/tasks/store/task-records.ts';
import { Tasks } from '../../../sidecar/tasks/tasks.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

const CALLER = 'c'.repeat(32);
const WORKING: A2aUpdate = { kind: 'task', id: 't', state: 'working' };

function createStorage() {
  return {
    store: new SqliteTaskStore(undefined, clock),
    worker: { place: 'a', instance: 'b' },
    isDurable: true,
  };
}

function follow(answer: A2aUpdate | undefined) {
  const context = { clock, log: SILENT, metrics: createMetrics(createTelemetry(clock)) };
  const tasks = new Tasks(new TaskRecords(createStorage(), context), context);
  const seen = { verbs: new Set<string>(), settled: 0 };
  const ask = async (verb: string): Promise<A2aUpdate | undefined> => {
    seen.verbs.add(verb);
    return answer;
  };
  new RemoteTasks(tasks).follow('/rpc', {
    user: 'ann',
    caller: CALLER,
    upstream: 'researcher',
    tool: 'rpc',
    remoteId: 't',
    agent: { sendRequest: ask },
    isStopped: () => false,
    renew: () => undefined,
    checkOverrun: () => undefined,
    settle: () => ++seen.settled,
  });
  return { tasks, seen };
}

it('one gateway caller can use at most a quarter of the open tasks and of the waiting requests', async () => {
  // This clock never advances, so the tasks and watches that stay open do not run during later tests.
  const frozen = new VirtualClock(clock.wallMs());
  const context = {
    clock: frozen,
    log: SILENT,
    metrics: createMetrics(createTelemetry(frozen)),
    isGateway: true,
  };
  const tasks = new Tasks(new TaskRecords(createStorage(), context), context);
  const remote = new RemoteTasks(tasks);
  const followFor = (user: string, caller: string): void =>
    remote.follow('/rpc', {
      user,
      caller,
      upstream: 'researcher',
      tool: 'rpc',
      remoteId: 't',
      agent: { sendRequest: async () => undefined },
      isStopped: () => false,
      renew: () => undefined,
      checkOverrun: () => undefined,
      settle: () => undefined,
    });
  const BENS = 'b'.repeat(32);
  for (let count = 0; count < 300; count++) followFor('ann', CALLER);
  followFor('ben', BENS);
  expect(tasks.open).toBe(250 + 1);
  await idle();
  const [anns, bens] = [await tasks.list(CALLER), await tasks.list(BENS)];
  for (const task of anns) void tasks.watch(task, { id: 1, isOpen: true }, 60_000);
  const watches = [...anns.slice(0, 1), ...bens].map((task) => tasks.watch(task, { id: 1, isOpen: true }, 0));
  expect(await Promise.allSettled(watches)).toMatchObject([
    { reason: { code: 'EXHAUSTED' } },
    { status: 'fulfilled' },
  ]);
});

it("releases a task's slot after the remote agent has been unresponsive for a minute", async () => {
  const { tasks, seen } = follow(undefined);
  await advance(59_000);
  expect(seen.settled).toBe(0);
  await advance(10_000);
  expect([seen.settled, tasks.open]).toEqual([1, 0]);
  expect(await tasks.list(CALLER)).toMatchObject([{ state: 'failed', reason: 'REMOTE_LOST' }]);
});

it.each(['working', 'completed'] as const)(
  'ignores a status update for a different task: %s',
  async (state) => {
    const { tasks, seen } = follow({ kind: 'task', id: 'other', state });
    await advance(59_000);
    expect(seen.settled).toBe(0);
    await advance(10_000);
    expect(await tasks.list(CALLER)).toMatchObject([{ state: 'failed', reason: 'REMOTE_LOST' }]);
  },
);

it('retries a cancellation if the response is about another task', async () => {
  const { tasks, seen } = follow({ kind: 'task', id: 'other', state: 'canceled' });
  await advance(500);
  for (const task of await tasks.list(CALLER)) await tasks.cancel(task);
  await advance(20_000);
  expect(seen).toEqual({ verbs: new Set(['cancel']), settled: 0 });
});

it('a task that never ends is cancelled after a day', async () => {
  const { tasks, seen } = follow(WORKING);
  await advance(120_000);
  expect(seen).toEqual({ verbs: new Set(['get']), settled: 0 });
  clock.skip(MAX_TTL_MS);
  await advance(1_000);
  expect([seen, tasks.open]).toEqual([{ verbs: new Set(['get', 'cancel']), settled: 1 }, 0]);
});

it('a cancellation from another pod reaches the remote agent within 11 s', async () => {
  const { tasks, seen } = follow(WORKING);
  const context = { clock, log: SILENT, metrics: createMetrics(createTelemetry(clock)) };
  const storage = { ...tasks.records.storage, worker: { place: 'other', instance: 'c' } };
  const other = new Tasks(new TaskRecords(storage, context), context);
  await advance(1_000);
  for (const task of await other.list(CALLER)) await other.cancel(task);
  await advance(11_000);
  expect(seen.verbs).toContain('cancel');
});

it('at shutdown, the sidecar settles the call and leaves the remote task running', async () => {
  const { tasks, seen } = follow(WORKING);
  await tasks.stop();
  expect(seen).toEqual({ verbs: new Set(), settled: 1 });
  expect(await tasks.list(CALLER)).toMatchObject([{ state: 'failed', reason: 'WORKER_LOST' }]);
});

it('other sidecars can look up a delegation while it is open, and only briefly after it closes', async () => {
  const storage = createStorage();
  const [here, there] = [new Delegations(storage, clock), new Delegations(storage, clock)];
  const payer = {
    agent: 'a',
    agentListed: true,
    user: 'u',
    userVerified: true,
    session: 's',
    podSession: false,
  };
  const { member, close } = here.open({ payers: [payer], depth: 1 }, () => ['default/test']);
  await advance(5 * LINGER_MS);
  close(false);
  await advance(LINGER_MS - 1);
  expect(await here.find(member)).toEqual({ payers: [payer], depth: 1 });
  expect(await there.find(member)).toEqual({ payers: [{ ...payer, policies: ['default/test'] }], depth: 1 });
  await advance(LINGER_MS);
  expect([await here.find(member), await there.find(member)]).toEqual([undefined, undefined]);
});
