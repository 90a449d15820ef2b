// How long does it take to submit a task, from the request until the task is stored and the 202 arrives?
//
// One caller uses a new idempotency key for each task, and waits for each task to finish. The replica and etcd run on
// the load generator's core.
// Run: npm run build, then npx --no-install node bench/tasks.ts

import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from 'undici';
import { listen } from '../lib/runtime/listen.ts';
import { startControl } from './peers/control.ts';
import { startFlyball, startSharingFlyball } from './peers/flyball.ts';
import { withoutProxies } from './peers/peer.ts';
import { median, percentile } from './percentile.ts';
import { LOAD_CORE, type PinnedProcess } from './pinned-process.ts';
import { printRatio, printTable } from './report.ts';

const WARM_UP = 1_000;
const TASKS = 2_000;

const POLICIES = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
  - {name: calls, match: {tools: [report]}, unit: ToolCalls, rates: [{limit: 100M, window: 1m}]}
  longRunning: [{tools: [report], after: 0s}]
`;

/** Returns the duration of each submission, in milliseconds. */
async function measure(flyball: PinnedProcess): Promise<number[]> {
  const client = new Client(new URL(flyball.firstLine).origin);
  const times: number[] = [];
  for (let i = 0; i < WARM_UP + TASKS; i++) {
    const headers = { prefer: 'respond-async', 'idempotency-key': randomUUID() };
    const startMs = performance.now();
    const accepted = await client.request({
      method: 'POST',
      path: '/upstream/tools/report',
      headers,
      body: '{"year":2026}',
    });
    const text = await accepted.body.text();
    times.push(performance.now() - startMs);
    if (accepted.statusCode !== 202) throw new Error(`no task: ${text}`);
    const ended = await client.request({
      method: 'GET',
      path: String(accepted.headers.location),
      headers: { prefer: 'wait=30' },
    });
    if (!(await ended.body.text()).includes('"succeeded"')) throw new Error('a task did not succeed');
  }
  await client.close();
  await flyball.stop();
  return times.slice(WARM_UP);
}

const tool = createServer((_, response) => response.end('done'));
const url = `http://127.0.0.1:${await listen(tool, '127.0.0.1', 0)}`;
const env = { ...withoutProxies(process.env), FLYBALL_UPSTREAMS: `tools=${url}` };
const state = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
const control = await startControl(LOAD_CORE, POLICIES);
try {
  const stores = {
    memory: await measure(await startFlyball(url, env, POLICIES)),
    '--state': await measure(await startFlyball(url, { ...env, FLYBALL_STATE: state }, POLICIES)),
    etcd: await measure(await startSharingFlyball(url, env, control.address)),
  };
  printTable(
    ['store', 'p50 ms', 'p99 ms'],
    Object.entries(stores).map(([name, times]) => [
      name,
      median(times).toFixed(2),
      percentile(times, 99).toFixed(2),
    ]),
  );
  printRatio('task_submit_p50_vs_5_ms', median(stores.etcd) / 5);
} finally {
  await control.stop();
  tool.close();
  rmSync(state, { recursive: true });
}
