// A slow rate on tool calls holds in every window when sidecars share it.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../operator/control-world.ts';
import { sendCall } from '../../send-call.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { type Governed, policyOf } from '../governed.ts';
import { startControlled } from './controlled.ts';

useVirtualTime();

const mails = (rate: string): string =>
  policyOf([`{name: mails, match: {tools: [send_email]}, unit: ToolCalls, rates: [${rate}]}`]);

async function countSent(sidecars: readonly Governed[], calls: number): Promise<number> {
  let sent = 0;
  for (let at = 0; at < calls; at++) {
    const url = `${sidecars[at % sidecars.length]?.url}/upstream/mail/send_email`;
    sent += Number((await sendCall(url, `{"n":${at}}`, { 'content-type': 'application/json' })).ok);
  }
  return sent;
}

async function startTwo(rate: string) {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(mails(rate));
  const start = () => startControlled([replica.address], { upstreams: { mail: '/tools' } });
  const sidecars = [await start(), await start()];
  return { world, replica, sidecars };
}

it('two sidecars together send five mails in an hour, and the limit is listed once', async () => {
  const { replica, sidecars } = await startTwo('{limit: 5, window: 1h}');
  expect(await countSent(sidecars, 7)).toBe(5);
  await advance(13 * 60_000);
  expect(await countSent(sidecars, 2)).toBe(0);
  expect((await replica.shares()).limits).toMatchObject([{ limit: 'mails', remaining: 0 }]);
  const own = await (await fetch(`${sidecars[0]?.url}/v1/limits`)).json();
  expect(own).toMatchObject({ limits: [{ limit: 'mails' }] });
});

it('in an outage, the rate falls back like a token bucket unless it is strict', async () => {
  const sentInOutage = async (rate: string): Promise<number> => {
    const { world, sidecars } = await startTwo(rate);
    expect(await countSent(sidecars, 2)).toBe(2);
    await settled();
    await world.close();
    await advance(300_000);
    return countSent(sidecars, 20);
  };
  const ofBucket = await sentInOutage('{limit: 60, window: 1h, burst: 60}');
  expect(ofBucket).toBeGreaterThan(0);
  expect(await sentInOutage('{limit: 60, window: 1h}')).toBe(ofBucket);
  expect(await sentInOutage('{limit: 60, window: 1h, strict: true}')).toBe(0);
});

it('two sidecars together refund 500 in an hour', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(
    policyOf([
      '{name: total, match: {tools: [refund]}, unit: ArgumentSum, argument: amount, rates: [{limit: 500, window: 1h}]}',
    ]),
  );
  const start = () => startControlled([address], { upstreams: { shop: '/tools' } });
  const [first, second] = [await start(), await start()];
  const refund = async ({ url }: Governed, amount: number): Promise<boolean> =>
    (await sendCall(`${url}/upstream/shop/refund`, { amount })).ok;
  expect([await refund(first, 450), await refund(second, 51)]).toEqual([true, false]);
  await advance(20 * 60_000);
  expect([await refund(second, 51), await refund(second, 50)]).toEqual([false, true]);
});

it('each limit counts a call under the segment of its path that the limit names', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const each = 'per: [tool], unit: ToolCalls';
  const { address } = await world.start(
    policyOf([
      `{name: all, ${each}, rates: [{limit: 9, window: 1h}]}`,
      `{name: mails, match: {tools: [send_email]}, ${each}, rates: [{limit: 1, window: 1h}]}`,
    ]),
  );
  const { url } = await startControlled([address], { upstreams: { mail: '/tools' } });
  const send = async (path: string) => (await sendCall(`${url}/upstream/mail/${path}`, {})).ok;
  expect([await send('a/send_email'), await send('b/send_email')]).toEqual([true, false]);
});
