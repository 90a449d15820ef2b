// A task's id follows from its idempotency key, which another account may guess.

import { expect, it, onTestFinished } from 'vitest';
import { get, NOBODY, sendAs } from '../../cli/accounts/probe.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { serve } from '../observe/otlp/collectors.ts';

const headers = { prefer: 'respond-async, wait=0', 'idempotency-key': 'order-17' };
const path = '/upstream/shop/report';

it("another account has its own tasks, and cannot reach the owner's by id or by idempotency key", async () => {
  const policies = policyOf(
    ['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}'],
    '  longRunning: [{tools: [report]}]\n',
  );
  const upstreams = new Map([['shop', await serve(() => undefined)]]);
  const { url, sidecar, close } = await startGoverned({ policies, settings: { upstreams, grace: 0 } });
  onTestFinished(close);
  const { port } = sidecar;
  const own =
    (await fetch(url + path, { method: 'POST', headers, body: '{}' })).headers.get('location') ?? '';
  const [submitted] = await sendAs(NOBODY, [
    { port, protocol: 'http/1.1', method: 'POST', path, headers, body: '{}' },
  ]);
  const other: string = JSON.parse(submitted?.text ?? '').task.links.self;
  expect(other).not.toBe(own);
  const results = await sendAs(NOBODY, [
    get(port, other),
    get(port, own),
    { ...get(port, `${own}:cancel`), method: 'POST' },
  ]);
  expect(Object.fromEntries(results.map(({ path, status }) => [path, status]))).toEqual({
    [other]: 200,
    [own]: 404,
    [`${own}:cancel`]: 404,
  });
  expect(await (await fetch(url + own)).json()).toMatchObject({ task: { status: 'running' } });
});
