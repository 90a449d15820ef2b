import { expect, onTestFinished, test } from 'vitest';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Store } from '../../../operator/store/store.ts';
import { putTask, TASKS_PREFIX, toTaskEntry } from '../../../operator/tasks/task-layout.ts';
import { sampleTask } from '../../core/tasks/sample-task.ts';
import { startRecorder, startTaskSidecar, taskPolicy } from '../../sidecar/tasks/world.ts';
import { until } from '../../sidecar/until.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { ControlClient } from '../sidecars/control-client.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const KEY = { 'idempotency-key': 'k' };

/** No call here waits for the owner of a limit. */
const POLICIES = taskPolicy({
  limits: ['{name: other, match: {tools: [other]}, unit: Concurrency, max: 1}'],
});

async function startCluster(wrap = (store: Store) => store) {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(POLICIES, { store: wrap(createMemoryStore(clock, world.keys)) });
  const tool = await startRecorder();
  const startPod = (pod: string, addresses = [replica.address]) =>
    startTaskSidecar(tool.url, {
      workload: { pod },
      settings: { control: { addresses, isEncrypted: false } },
    });
  return { world, replica, tool, startPod };
}

test("an agent's pods share a task, which outlives the pod and the replica that created it", async () => {
  const { world, replica, tool, startPod } = await startCluster();
  const [a, b] = [await startPod('a'), await startPod('b')];
  const [{ task }, twin] = await Promise.all([a.submit(KEY), b.submit(KEY)]);
  expect(twin.task.taskId).toBe(task.taskId);
  (await tool.call()).response.end('done');
  await Promise.all([a.expectNothingOpen(), b.expectNothingOpen()]);
  await Promise.all([a.sidecar.close(), b.sidecar.close(), replica.close()]);
  const c = await startPod('c', [(await world.start(POLICIES)).address]);
  expect((await c.ended(task)).result?.body).toBe('done');
  expect(tool.calls).toHaveLength(1);
});

test.each(['cancelled', 'failed'])(
  'a task that another pod has marked as %s keeps that state when the tool responds',
  async (status) => {
    const { world, tool, startPod } = await startCluster();
    const [a, b] = [await startPod('a'), await startPod('b')];
    const { task } = await a.submit();
    expect((await b.get(task.links.self)).task.status).toBe('running');
    const entries = world.keys.read(TASKS_PREFIX).entries.flatMap((entry) => toTaskEntry(entry) ?? []);
    if (status === 'cancelled') await b.cancel(task);
    else
      world.keys.write(
        [],
        entries.map((each) => putTask(each.key, { ...each.task, leaseEndMs: clock.wallMs() }, 0)),
      );
    expect(await b.ended(task)).toMatchObject({ status, executed: null });
    (await tool.call()).response.end('late');
    expect((await a.ended(task)).status).toBe(status);
    await a.expectNothingOpen();
  },
);

test('a result that is too large for etcd is served only by the pod that ran the task, and other pods return 410', async () => {
  const { tool, startPod } = await startCluster();
  const [a, b] = [await startPod('a'), await startPod('b')];
  const { task } = await a.submit();
  (await tool.call()).response.end('x'.repeat(600_000));
  expect((await a.get(task.links.result, { prefer: 'wait=50' })).body).toHaveLength(600_000);
  expect((await b.get(task.links.result)).status).toBe(410);
});

test.each([false, true])(
  'a lost write reply (written: %s) neither loses a task nor runs it twice',
  async (isWritten) => {
    let isLosing = false;
    const { tool, startPod } = await startCluster((store) => ({
      ...store,
      write: async (conditions, changes) => {
        if (!isLosing || !changes[0]?.key.startsWith(TASKS_PREFIX)) return store.write(conditions, changes);
        isLosing = false;
        if (isWritten) await store.write(conditions, changes);
        throw new Problem('UNAVAILABLE', 'lost');
      },
    }));
    const { submit, ended } = await startPod('a');
    isLosing = true;
    expect((await submit({ 'idempotency-key': 'unacknowledged' })).status).toBe(503);
    const { task } = await submit(KEY);
    isLosing = true;
    (await tool.call()).response.end('done');
    expect((await ended(task)).result?.body).toBe('done');
    expect(tool.calls).toHaveLength(1);
  },
);

test('a running task is stored through another replica when its original replica is down', async () => {
  const { world, replica, tool, startPod } = await startCluster();
  const { submit, ended, metrics } = await startPod('a');
  const { task } = await submit();
  await world.start(POLICIES);
  await advance(1_100);
  expect(await metrics()).toContain('{state="connected"} 2');
  await replica.close();
  (await tool.call()).response.end('done');
  expect((await ended(task)).result?.body).toBe('done');
});

test('during a control plane outage, the sidecar that ran a task still reports that the tool has responded', async () => {
  const { replica, tool, startPod } = await startCluster();
  const { submit, get, sidecar } = await startPod('a');
  const { task } = await submit();
  const { response } = await tool.call();
  await replica.close();
  expect((await get(task.links.self)).task.statusMessage).toBe('The tool is running.');
  response.end('done');
  await until(
    () => sidecar.openCalls,
    (open) => open === 0,
  );
  expect((await get(task.links.self)).task).toMatchObject({
    status: 'running',
    statusMessage: expect.stringMatching(/^The tool has responded.*once the task store is available again/),
  });
  expect(await get(task.links.result)).toMatchObject({
    status: 404,
    detail: expect.stringMatching(/^the tool has responded.*once the task store is available again/),
  });
  expect(await get('/v1/tasks')).toMatchObject({
    status: 503,
    detail: expect.stringMatching(/^the control plane, which stores tasks, is unavailable/),
  });
});

test('a task cancelled during a control plane outage is reported as ended, not as having a tool response', async () => {
  const { replica, tool, startPod } = await startCluster();
  const { submit, get, cancel } = await startPod('a');
  const { task } = await submit();
  await tool.call();
  await replica.close();
  expect((await cancel(task)).status).toBe(503);
  expect((await get(task.links.self)).task.statusMessage).toMatch(/^The call has ended/);
  expect((await get(task.links.result)).body).toContain('the call has ended');
});

test("a sidecar can access only its namespace's tasks and can store only tasks", async () => {
  const { replica } = await startCluster();
  type Said = Extract<Parameters<ControlClient['say']>[0], { case: 'taskRequest' }>['value'];
  const ask = (namespace: string, operation: NonNullable<Said['operation']>) => {
    const client = new ControlClient(replica.address);
    client.hello({ namespace, instance: namespace });
    client.say({ case: 'taskRequest', value: { operation } });
    return client.hear('taskReply').finally(() => client.close());
  };
  const task = sampleTask(1, clock.wallMs());
  const key = { caller: task.caller, id: task.id };
  const put = (change: object, body = Buffer.from('done')) =>
    ask('team', { case: 'put', value: { json: JSON.stringify({ ...task, ...change }), body } });
  const { revision } = await put({});
  expect((await ask('tea', { case: 'list', value: key.caller })).tasks).toEqual([]);
  expect((await ask('tea', { case: 'body', value: key })).body).toHaveLength(0);
  expect((await ask('tea', { case: 'remove', value: { key, revision } })).revision).toBe(0n);
  expect((await ask('team', { case: 'get', value: key })).tasks).toHaveLength(1);
  expect((await ask('team', { case: 'list', value: '' })).problem).toContain('caller');
  expect((await put({ tool: 'x'.repeat(5_000) })).problem).toContain('not a valid task');
  expect((await put({ leaseEndMs: 8e15 })).problem).toContain('clock');
  expect((await put({ caller: 'b'.repeat(32) }, Buffer.alloc(300_000))).exhausted).toBe(true);
});
