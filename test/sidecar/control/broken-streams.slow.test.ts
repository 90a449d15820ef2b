// Streams break and owners change in the middle of calls. Nothing is charged twice, and nothing is lost.

import { describe, expect, it } from 'vitest';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { policyOf } from '../governed.ts';
import { call, callMany, startControlled, startScripted } from './controlled.ts';

useVirtualTime();

const HUNDRED = '{name: all, unit: Requests, rates: [{limit: 100, window: 744h}], onLimit: {action: Deny}}';
const TWO_AT_ONCE = '{name: slots, unit: Concurrency, max: 2, onLimit: {action: Deny}}';

/** A response slow enough to outlast the test's other steps. */
const SLOW = { 'x-provider-think-ms': '600000' };

describe('a control stream that breaks while calls are running', () => {
  it('neither loses nor over-grants units', async () => {
    const control = await startScripted(policyOf([HUNDRED]));
    const sidecar = await startControlled([control.address]);
    const statuses: number[] = [];
    // Calls that reach no owner within 2 s are denied without charge, so keep sending more.
    do {
      const calls = callMany(sidecar, 30);
      if (statuses.length < 90) {
        await control.nextReport();
        control.cut();
      }
      statuses.push(...(await calls));
    } while (!statuses.slice(-30).every((status) => status === 429));
    expect(statuses.filter((status) => status === 200)).toHaveLength(100);
    expect(sidecar.provider.meter.total().calls).toBe(100);
  });
});

describe('the slots of running calls', () => {
  it('stay occupied after an owner change until the calls end', async () => {
    const control = await startScripted(policyOf([TWO_AT_ONCE]));
    const { promise: heldUntil, resolve: respond } = Promise.withResolvers<void>();
    const sidecar = await startControlled([control.address], { provider: { behaviour: { heldUntil } } });
    const running = [call(sidecar), call(sidecar)];
    await idle();
    expect(sidecar.provider.meter.total().calls).toBe(2);
    control.replaceOwners();
    expect((await call(sidecar)).status).toBe(429);
    respond();
    expect((await Promise.all(running)).map(({ status }) => status)).toEqual([200, 200]);
    await settled();
    expect(await callMany(sidecar, 2)).toEqual([200, 200]);
  });

  it('are released as soon as their sidecar leaves the control plane', async () => {
    const control = await startScripted(policyOf([TWO_AT_ONCE]));
    const leaving = await startControlled([control.address], {
      settings: { grace: 0 },
      workload: { pod: 'one' },
    });
    const staying = await startControlled([control.address], { workload: { pod: 'two' } });
    const running = [call(leaving, SLOW), call(leaving, SLOW)].map((each) => each.catch(() => undefined));
    await idle();
    expect(leaving.provider.meter.total().calls).toBe(2);
    expect((await call(staying)).status).toBe(429);
    await leaving.close();
    expect(await callMany(staying, 2)).toEqual([200, 200]);
    await Promise.all(running);
  });
});

describe('limits with different owners', () => {
  const ofPolicy = (name: string, limit: number, upstream: string): string =>
    policyOf([
      `{name: l, match: {upstreams: [${upstream}]}, unit: Requests, rates: [{limit: ${limit}, window: 744h}], onLimit: {action: Deny}}`,
    ]).replace('name: test', `name: ${name}`);

  it('are charged atomically: either all or none', async () => {
    const policies = [ofPolicy('wide', 10, '"*"'), ofPolicy('narrow', 1, 'openai')].join('---\n');
    const control = await startScripted(policies);
    const sidecar = await startControlled([control.address], { upstreams: { mail: '/tools' } });
    expect(await callMany(sidecar, 5)).toEqual([200, 429, 429, 429, 429]);
    const statuses: number[] = [];
    for (let i = 0; i < 11; i++) statuses.push((await fetch(`${sidecar.url}/upstream/mail/send`)).status);
    expect(statuses.filter((status) => status !== 429)).toHaveLength(9);
  });
});
