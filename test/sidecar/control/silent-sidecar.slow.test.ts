// Calls near the end of a budget, after a sidecar with a running call has been killed or cut off. Its owner cannot tell
// which.

import { once } from 'node:events';
import { request } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { startControlled } from './controlled.ts';

const clock = useVirtualTime();

type Call = { readonly cap: number; readonly tokens?: number; readonly ms?: number };

/** It may cost the whole budget of 10,000 tokens. */
const ENDLESS: Call = { cap: 10_000, ms: 60 * MINUTE_MS };
const SMALL: Call = { cap: 3_000 };

/** Calls as a client that announces no timeout and never retries. */
async function send({ openaiBaseUrl }: Governed, { cap, tokens = 10, ms = 0 }: Call) {
  const startMs = clock.nowMs();
  const headers = {
    'content-type': 'application/json',
    'user-agent': 'curl/8',
    'x-provider-output-tokens': tokens,
    'x-provider-think-ms': ms,
  };
  const sent = request(`${openaiBaseUrl}/chat/completions`, { method: 'POST', headers, agent: false });
  const [response] = await once(
    sent.end(JSON.stringify(chatBody({ max_completion_tokens: cap }))),
    'response',
  );
  const { error } = JSON.parse(await text(response));
  return {
    outcome: response.headers['flyball-reason'] ?? 'ok',
    message: error?.message,
    retryMs: 1_000 * Number(response.headers['retry-after']),
    tookMs: clock.nowMs() - startMs,
  };
}

/** Starts two sidecars, and one call at the first. `cut` disconnects that sidecar from the control plane until `mend`. */
async function start(running: Call, limit = '', budget = 'period: Total') {
  const sockets: Socket[] = [];
  let isCut = false;
  const cable = createServer((socket) => {
    if (isCut) return void socket.destroy();
    const onward = connect(own);
    sockets.push(socket, onward);
    for (const each of [socket, onward]) each.on('error', () => undefined);
    socket.pipe(onward).pipe(socket);
  });
  const advertise = { host: '127.0.0.1', port: await listen(cable, '127.0.0.1', 0) };
  const own = { host: '127.0.0.1', port: await findFreePort() };
  const world = new ControlWorld();
  onTestFinished(() => world.close().then(() => void cable.close()));
  const policy = policyOf([`{name: spend, unit: OutputTokens, budget: {limit: 10000, ${budget}}${limit}}`]);
  const control = await world.start(policy, { settings: { listen: own, advertise } });
  const lost = await startControlled([control.address], { workload: { pod: 'lost' } });
  await settled();
  const ofLost = sockets.splice(0);
  const live = await startControlled([control.address], { workload: { pod: 'live' } });
  const ended = send(lost, running).catch(() => undefined);
  await settled();
  const cut = (): void => {
    isCut = true;
    for (const socket of ofLost) socket.destroy();
  };
  const mend = (): void => {
    isCut = false;
  };
  return { live, lost, ended, cut, mend };
}

it.each([['period: Total'], ['period: Month, assumeMaxCost: Always']])(
  'under a budget with %s, a call is told within 20 s when it will fit, and fits then',
  async (budget) => {
    const { live, cut } = await start(ENDLESS, '', budget);
    cut();
    const held = await send(live, SMALL);
    expect(held).toMatchObject({
      outcome: 'TOKEN_RATE_EXCEEDED',
      message: expect.stringContaining('is not responding'),
    });
    expect(held.tookMs).toBeLessThan(20_000);
    await advance(held.retryMs - 2 * MINUTE_MS);
    const early = await send(live, SMALL);
    expect(early).toMatchObject({ outcome: 'TOKEN_RATE_EXCEEDED', tookMs: 0 });
    await advance(early.retryMs);
    expect(await send(live, SMALL)).toMatchObject({ outcome: 'ok', tookMs: 0 });
  },
);

it('a crowd of held calls is denied within 20 s', async () => {
  const { live, cut } = await start(ENDLESS);
  const crowd = Promise.all(Array.from({ length: 100 }, (_, at) => send(live, { cap: 3_000 + at })));
  await advance(5_000);
  cut();
  expect(Math.max(...(await crowd).map(({ tookMs }) => tookMs))).toBeLessThan(25_000);
});

it('a strict budget that the silent call has reserved is used up', async () => {
  const { live, cut } = await start(ENDLESS, ', reserve: Strict');
  cut();
  await advance(20_000);
  expect(await send(live, SMALL)).toMatchObject({ outcome: 'BUDGET_EXHAUSTED', tookMs: 0 });
});

it('a call still waits for a running call of a live sidecar if that can help, and only then', async () => {
  const { live, cut } = await start({ ...ENDLESS, cap: 9_000 });
  cut();
  await advance(20_000);
  const running = send(live, { cap: 900, ms: 2 * MINUTE_MS });
  await advance(1_000);
  expect(await send(live, SMALL)).toMatchObject({ outcome: 'TOKEN_RATE_EXCEEDED', tookMs: 0 });
  expect([(await send(live, { cap: 900 })).outcome, (await running).outcome]).toEqual(['ok', 'ok']);
});

it('the budget holds if the silent call uses all that it may, and calls wait for it again once it reports', async () => {
  const { live, lost, ended, cut, mend } = await start({ cap: 9_900, tokens: 9_900, ms: 3 * MINUTE_MS });
  cut();
  await advance(MINUTE_MS);
  expect(await send(live, { ...SMALL, tokens: 3_000 })).toMatchObject({ outcome: 'TOKEN_RATE_EXCEEDED' });
  mend();
  await advance(MINUTE_MS);
  const waiting = await send(live, { ...SMALL, tokens: 3_000 });
  expect([waiting.outcome, (await ended)?.outcome]).toEqual(['BUDGET_EXHAUSTED', 'ok']);
  expect([live, lost].map(({ provider }) => provider.meter.total().outputTokens)).toEqual([0, 9_900]);
});
