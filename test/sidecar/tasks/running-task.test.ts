// States that cannot be reproduced with a complete sidecar. The test simulates the exchange and controls the clock.

import { expect, test } from 'vitest';
import { SharedCapacity } from '../../../core/common/caller-share.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { LEASE_MS } from '../../../core/tasks/task.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { stopping } from '../../../sidecar/call/denials.ts';
import { createMetrics } from '../../../sidecar/call/metrics.ts';
import { sendResponse, toJsonResponse } from '../../../sidecar/protocol/response/send-response.ts';
import { RunningTask } from '../../../sidecar/tasks/running-task.ts';
import { SqliteTaskStore } from '../../../sidecar/tasks/store/sqlite-task-store.ts';
import { Spool, TaskRecords } from '../../../sidecar/tasks/store/task-records.ts';
import type { TaskRequest } from '../../../sidecar/tasks/task-request.ts';
import { BufferedResponse } from '../../../sidecar/transport/buffered-response.ts';
import type { RequestHead } from '../../../sidecar/transport/http1/head.ts';
import type { Messages } from '../../../sidecar/transport/http1/request-handler.ts';
import { sampleTask, WORKER } from '../../core/tasks/sample-task.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

const WAIT: Denial = { ...stopping(1), waitMs: 500 };

const REQUEST: TaskRequest = {
  tool: 'report',
  ttlMs: 3_600_000,
  head: {} as RequestHead,
  body: Buffer.from('{}'),
  waitMs: 0,
  idempotency: { key: 'k', content: '' },
  toAccepted: () => toJsonResponse(202, {}),
  toOutcome: (response) => ({ state: 'succeeded', executed: true, response }),
};

/** The first attempts get `denials`, and the next one reaches the tool. */
async function run(denials: readonly Denial[], { freeBytes = 1_000, isOpen = true } = {}) {
  const store = new SqliteTaskStore(undefined, clock);
  const metrics = createMetrics(createTelemetry(clock));
  const records = new TaskRecords(
    { store, worker: WORKER, isDurable: true },
    { clock, log: SILENT, metrics },
  );
  let attempts = 0;
  const startCall = ({ response }: Messages) => {
    sendResponse(response, toJsonResponse(200, {}));
    return { isHeld: false, denial: denials[attempts++], sent: [] };
  };
  const task = sampleTask(1, clock.wallMs());
  const budget = () => new SharedCapacity(freeBytes).shareOf(undefined);
  const connection = { id: 1, isOpen };
  const running = new RunningTask(
    { request: REQUEST, startCall, connection, records, clock, budget: budget(), done: () => undefined },
    { task, revision: (await store.put(task, 0)) ?? 0 },
  );
  const response = new BufferedResponse(budget(), { overflowed: () => undefined, ended: () => undefined });
  running.start({ response, connection });
  await idle();
  return { running, store, attempts: () => attempts };
}

test("a queued call does not start while its task's lease is expired", async () => {
  const { store, attempts } = await run([WAIT]);
  store.close();
  clock.skip(LEASE_MS);
  await advance(5_000);
  expect(attempts()).toBe(1);
});

test('a queued call starts once its expired lease is renewed', async () => {
  const { running } = await run([WAIT]);
  clock.suspend(LEASE_MS);
  await advance(5_000);
  expect(running.task.state).toBe('succeeded');
});

test('a throttled call is queued even if other tasks use all the memory', async () => {
  expect((await run([WAIT], { freeBytes: 0 })).running.task.state).toBe('queued');
});

test('a call with an idempotency key still runs if its caller disconnects while the task is being stored', async () => {
  expect((await run([], { isOpen: false })).running.task.state).toBe('succeeded');
});

test('a result kept in memory does not retain the larger response buffer that it came from', () => {
  const spool = new Spool(testClock());
  spool.storeBody('id', Buffer.alloc(8_000_000).subarray(0, 300_000), 1);
  expect(spool.get('id')?.buffer.byteLength).toBe(300_000);
});
