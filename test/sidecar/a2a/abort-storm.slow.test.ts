// Callers routinely abandon streams, whose tasks keep running. Neither may leak resources.

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { ABORTS } from '../../storm.ts';
import { readGauges, readMetric } from '../front-ends/http/books.ts';
import { policyOf } from '../governed.ts';
import { until } from '../until.ts';
import { govern, listTasks } from './world.ts';

const AT_ONCE = 64;
const POINTS = ['at-once', 'after-the-head', 'after-the-task'] as const;
const STREAM = '{"jsonrpc":"2.0","id":1,"method":"SendStreamingMessage","params":{"message":{}}}';

/** Starts an agent whose streams never end, and whose tasks are already completed when they are polled. */
async function startAgent() {
  const counts = { begun: 0, open: 0 };
  const server = createServer(async (incoming, response) => {
    const { method, params } = (await json(incoming).catch(() => ({}))) as {
      method?: string;
      params?: object;
    };
    if (method === 'GetTask')
      response.end(JSON.stringify({ result: { ...params, status: { state: 'TASK_STATE_COMPLETED' } } }));
    if (method !== 'SendStreamingMessage' || response.destroyed) return;
    const task = { id: String(++counts.begun), status: { state: 'TASK_STATE_WORKING' } };
    counts.open += 1;
    response.on('close', () => --counts.open).setHeader('content-type', 'text/event-stream');
    if (incoming.headers['x-point'] === 'after-the-task')
      response.write(`data: ${JSON.stringify({ result: { task } })}\n\n`);
    else response.flushHeaders();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, counts };
}

function abortOne(url: string, point: string): Promise<void> {
  return new Promise((resolve) => {
    const call = request(url, { method: 'POST', agent: false, headers: { 'x-point': point } });
    call.on('error', () => undefined).on('close', resolve);
    call.on('response', (response) => {
      response.on('error', () => undefined).on('data', () => call.destroy());
      if (point === 'after-the-head') call.destroy();
    });
    call.end(STREAM, () => point === 'at-once' && call.destroy());
  });
}

/** At least 1,000 streams are needed to fill the task store. */
const STREAMS = Math.max(ABORTS, 1_000);

it(`${STREAMS} aborted streams leave every gauge at zero, and few tasks in the store`, {
  timeout: 240_000,
}, async () => {
  const agent = await startAgent();
  const governed = await govern(policyOf(['{name: slots, unit: Concurrency, max: 2000}']), {
    a2a: agent.url,
  });
  let left = STREAMS;
  const work = async (): Promise<void> => {
    while (left > 0) await abortOne(`${governed.url}/upstream/a2a`, POINTS[--left % POINTS.length] ?? '');
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  await until(
    async () => [
      ...(await readGauges(governed)),
      await readMetric(governed, 'flyball_open_tasks'),
      agent.counts.open,
    ],
    (gauges) => gauges.every((gauge) => gauge === 0),
  );
  expect(agent.counts.begun).toBeGreaterThan(0.6 * STREAMS);
  expect(await listTasks(governed.url)).toHaveLength(250);
});
