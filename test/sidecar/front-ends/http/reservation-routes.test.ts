// Tests the client libraries' routes directly. test/clients/ tests the libraries.

import { expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { start } from '../../steps/model-tools/forms.ts';
import { readRecord, readUsed, untilOpen } from './books.ts';

useVirtualTime();

const policies = policyOf([
  '{name: slot, match: {tools: [work]}, unit: Concurrency, max: 1}',
  '{name: time, unit: ComputeSeconds, budget: {limit: 1000, period: Total}}',
]);

it('a reservation is charged while it is open, and only the first valid usage report settles it', async () => {
  const governed = await start({ policies });
  const reserved = await sendCall(`${governed.url}/v1/reservations?tool=work`);
  const settle = `${governed.url}/v1/reservations/${reserved.headers.get('reservation-id')}`;
  const { time: atFirst = 0 } = await readUsed(governed);
  await advance(2_000);
  expect((await readUsed(governed)).time).toBeGreaterThan(atFirst);
  const wrong = ['', '{"outcome":"complete","costUsd":-1}', `{"outcome":"complete"${' '.repeat(2_000)}}`];
  for (const body of wrong) expect((await sendCall(settle, body)).status).toBe(400);
  expect([reserved.status, governed.sidecar.openCalls]).toEqual([201, 1]);
  expect((await sendCall(settle, '{"outcome":"complete","computeMs":7000}')).status).toBe(200);
  expect((await sendCall(settle, '{"outcome":"complete","computeMs":9000}')).status).toBe(404);
  expect([await reserved.text(), await readUsed(governed)]).toEqual(['', { slot: 0, time: 7 }]);
  expect((await readRecord(governed, reserved)).settle).toMatchObject({ outcome: 'ok' });
});

it('a reservation is dropped when its connection closes, even if its body was too large to read', async () => {
  const governed = await start({ policies, settings: { maxBody: 1_024 } });
  const reserved = await sendCall(`${governed.url}/v1/reservations?tool=work`, `"${'x'.repeat(500_000)}"`);
  await reserved.body?.cancel();
  await untilOpen(governed, 0);
  const settle = `${governed.url}/v1/reservations/${reserved.headers.get('reservation-id')}`;
  expect([reserved.status, (await sendCall(settle, '{"outcome":"complete"}')).status]).toEqual([201, 404]);
});

it("a stop denies new calls but keeps a running call's reservation", async () => {
  const governed = await start({ policies });
  const reserved = await sendCall(`${governed.url}/v1/reservations?tool=work`);
  governed.change(`${policies}  stops: [{tool: work}]\n`);
  const denied = await sendCall(`${governed.url}/v1/reservations?tool=work`);
  const settle = `${governed.url}/v1/reservations/${reserved.headers.get('reservation-id')}`;
  expect([denied.status, (await sendCall(settle, '{"outcome":"complete"}')).status]).toEqual([403, 200]);
});

it('arguments that look like an MCP message do not change which tool is reserved', async () => {
  const governed = await start({});
  const body = '{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"read"}}';
  expect((await sendCall(`${governed.url}/v1/reservations?tool=delete_file`, body)).status).toBe(403);
});

it.each([
  ['POST', '/v1/reservations', 400, 'The tool name is missing'],
  ['POST', '/v1/reservations?tool=work&costUsd=-1', 400, 'costUsd must be'],
  ['GET', '/v1/reservations?tool=work', 400, 'accepts only POST'],
  ['POST', '/@other/v1/reservations?tool=work', 401, 'does not govern this agent'],
])('rejects an invalid request: %s %s returns %i', async (method, path, status, text) => {
  const { url } = await start({ workload: { agents: new Set(['agent']) } });
  const response = await fetch(url + path, { method });
  expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(text)]);
});
