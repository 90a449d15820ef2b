import { fork } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { TASK_WRITES, type TaskWrite } from '../../../core/tasks/task.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { Secret } from '../../../lib/runtime/secret.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import type { TaskView } from '../../../sidecar/tasks/http/task-responses.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { type Etcd, startEtcd } from '../../operator/store/etcd.ts';
import { until } from '../until.ts';
import type { CrashPlan } from './crashing-main.ts';
import {
  callerAt,
  createState,
  startRecorder,
  startTaskSidecar,
  startWorld,
  taskPolicy,
  WEBHOOK_KEY,
} from './world.ts';

/** The limit `slow` queues the task behind a call to `gate`. */
const withBudget = (calls: number) =>
  taskPolicy({
    limits: [
      `{name: few, per: [agent], match: {tools: [report]}, unit: ToolCalls, budget: {limit: ${calls}, period: Total}}`,
      '{name: slow, per: [agent], match: {tools: [gate]}, unit: ToolCalls, rates: [{limit: 1, window: 10m}]}',
    ],
  });

/**
 * Budgets for the task and one more call. With --state, a crash also costs the one unit that was persisted in advance.
 */
const POLICIES = { etcd: withBudget(2), state: withBudget(3) };

const POINTS = TASK_WRITES.flatMap((write) =>
  (['before', 'after'] as const).map((when) => ({ when, write })),
);

const replicas = new ControlWorld();
const control = { addresses: [] as string[], isEncrypted: false };
let etcd: Etcd;

beforeAll(async () => {
  etcd = await startEtcd();
  const store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
  const replica = await replicas.start(POLICIES.etcd, { store });
  await until(
    () => replica.state.shards.size,
    (shards) => shards === 64,
  );
  control.addresses.push(replica.address);
});

afterAll(async () => {
  await replicas.close();
  await etcd.stop();
});

async function startCrashing(plan: CrashPlan) {
  const child = fork(new URL('./crashing-main.ts', import.meta.url), [JSON.stringify(plan)], {
    execArgv: [],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  const [url] = await once(child, 'message');
  return { ...callerAt(String(url)), exited };
}

/** Whether the tool's response was stored before the crash, or no task was stored and the retry runs it. */
function succeeds(when: string, write: TaskWrite): boolean {
  return (
    ['before create', 'after end'].includes(`${when} ${write}`) || write === 'claim' || write === 'notified'
  );
}

describe.each(['--state', 'etcd'])('tasks stored with %s', (store) => {
  test.each(POINTS)(
    'no task is lost or charged twice if the sidecar is killed $when the "$write" write',
    async ({ when, write }) => {
      let isRestarted = false;
      const tool = await startRecorder((response) => isRestarted && response.end('done'));
      const receiver = await startRecorder((response) => response.end());
      const workload = { agent: `${when}-${write}`, pod: `${when}-${write}-${process.pid}` };
      const [policies, settings] =
        store === 'etcd' ? [undefined, { control }] : [POLICIES.state, { state: createState() }];
      const first = await startCrashing({
        when,
        write,
        policies,
        settings,
        workload,
        tool: tool.url.href,
        receiver: receiver.url.href,
      });
      const call = [
        { 'idempotency-key': 'k', 'flyball-callback': receiver.url.href },
        '{"task":1}',
        'report/gate',
      ] as const;

      let acknowledged: TaskView | undefined;
      const live = async (): Promise<void> => {
        if (write === 'renew') await Promise.race([first.get('/upstream/tools/gate'), tool.call()]);
        acknowledged = (await first.submit(...call)).task;
        await first.submit(...call);
        await first.submit({ prefer: 'wait=50', 'idempotency-key': 'denied' }, '{}', 'delete_all');
        if (write !== 'renew') (await tool.call()).response.end('done');
      };
      await live().catch(() => undefined);
      expect(await first.exited).toEqual([null, 'SIGKILL']);
      expect(acknowledged === undefined).toBe(write === 'create');

      isRestarted = true;
      const webhooks = { taskWebhooks: [receiver.url], taskWebhookKeys: new Secret([WEBHOOK_KEY]) };
      const second = await startTaskSidecar(tool.url, {
        policies,
        workload,
        settings: { ...settings, ...webhooks },
      });
      if (acknowledged !== undefined) expect((await second.get(acknowledged.links.self)).status).toBe(200);
      const task = await second.ended((await second.submit(...call)).task);
      expect(task).toMatchObject(
        succeeds(when, write)
          ? { status: 'succeeded', result: { body: 'done' } }
          : { status: 'failed', executed: null, statusMessage: expect.stringContaining('may have run') },
      );
      expect(JSON.parse((await receiver.call()).body).data).toMatchObject({
        taskId: task.taskId,
        status: task.status,
      });
      expect((await second.submit({ prefer: '' })).status).toBe(200);
      expect(tool.calls.filter(({ body }) => body === call[1]).length).toBeLessThanOrEqual(1);
    },
  );
});

test('a task that ends during an etcd outage is stored once etcd recovers', async () => {
  const { tool, submit, ended, metrics } = await startWorld({ settings: { control } });
  const { task } = await submit();
  const { response } = await tool.call();
  await etcd.kill();
  response.end('done');
  await until(metrics, (text) => /flyball_task_writes_total\{.*"failed"/.test(text));
  await etcd.restart();
  expect((await until(() => ended(task), Boolean)).result?.body).toBe('done');
});
