// One caller cannot exhaust the server's shared resources.

import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import { readStatus } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { HASTY, personAt } from '../../sidecar/steps/approvals/world.ts';
import { callerAt } from '../../sidecar/tasks/world.ts';
import { type Gateway, startGateway } from './gateway.ts';

const POLICY = policyOf(
  ['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}'],
  '  requireApproval: [{tools: [pay]}]\n  longRunning: [{tools: [report], after: 0s}]\n',
);

/** This server never responds to a report request. */
const bank = createServer(({ url, headers }, response) => {
  if (url !== '/report')
    response.writeHead(200, { 'x-name': headers['x-name'] ?? '' }).end(Buffer.from('{}'));
});

let gateway: Gateway;
beforeAll(async () => {
  const upstream = `bank=http://127.0.0.1:${await listen(bank, '127.0.0.1', 0)}`;
  gateway = await startGateway(POLICY, ['--confirmation', 'none', '--upstream', upstream]);
});
afterAll(async () => {
  await gateway.close();
  bank.close().closeAllConnections();
});

const originOf = async (user: string) =>
  (await gateway.relay({ token: await gateway.tokenFile(user) })).origin;

/** Counts consecutive attempts that return `wanted`. */
async function countWhile<Result>(wanted: Result, attempt: (at: number) => Promise<Result>): Promise<number> {
  let count = 0;
  while (count < 300 && (await attempt(count)) === wanted) count += 1;
  return count;
}

it('one caller cannot exhaust the approval request capacity, even with many agent names', async () => {
  const ask = async (origin: string, at: number) => {
    const init = { method: 'POST', headers: HASTY, body: JSON.stringify({ at, memo: 'x'.repeat(140_000) }) };
    const answer = await callerAt(origin).send(`/@coder-${at % 5}/upstream/bank/pay`, init);
    return answer.headers.get('flyball-reason');
  };
  const [ann, ben] = [await originOf('ann'), await originOf('ben')];
  // Each of these long calls counts as 35 requests.
  expect(await countWhile('APPROVAL_PENDING', (at) => ask(ann, at))).toBe(30);
  expect(await ask(ben, 0)).toBe('APPROVAL_PENDING');
  expect((await personAt(gateway.server.url).list()).at(-1)).toMatchObject({ user: 'ben', agent: 'coder-0' });
  await gateway.server.said('coder-0 (user ben) is waiting for approval');
});

it('one caller cannot exhaust the task memory, even with many agent names', async () => {
  const submit = async (origin: string, at: number) => {
    const headers = { prefer: 'respond-async', 'idempotency-key': `${at}` };
    const init = { method: 'POST', headers, body: 'x'.repeat(4_000_000) };
    return (await callerAt(origin).send(`/@coder-${at % 5}/upstream/bank/report`, init)).status;
  };
  const [ann, ben] = [await originOf('ann'), await originOf('ben')];
  expect(await countWhile(202, (at) => submit(ann, at))).toBe(2);
  expect(await submit(ben, 0)).toBe(202);
});

it('one caller cannot exhaust the agent name capacity', async () => {
  const call = (origin: string, agent: string) =>
    readStatus(fetch(`${origin}/@${agent}/upstream/bank/balance`));
  const [cleo, dora] = [await originOf('cleo'), await originOf('dora')];
  expect(await countWhile(200, (at) => call(cleo, `script-${at}`))).toBeLessThanOrEqual(64);
  expect([await call(dora, 'new'), await call(cleo, 'new'), await call(cleo, 'script-0')]).toEqual([
    200, 200, 200,
  ]);
});

it('header bytes pass through the relay and the server unchanged in both directions', async () => {
  const headers = { 'x-name': Buffer.from('José').toString('latin1') };
  const answer = await callerAt(await originOf('emil')).get('/@coder-0/upstream/bank/balance', headers);
  expect(answer.headers.get('x-name')).toBe(headers['x-name']);
});
