// Prometheus metrics for models and limits, from real sidecars and a real replica.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../operator/control-world.ts';
import { idle, settled, useVirtualTime } from '../time/virtual-time.ts';
import { call, startControlled } from './control/controlled.ts';
import { askChat, chatBody } from './front-ends/http/chat.ts';
import { policyOf, startGoverned } from './governed.ts';

useVirtualTime();

async function scrape(port: number, name: RegExp): Promise<string[]> {
  const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return text
    .split('\n')
    .filter((line) => name.test(line) && !line.startsWith('#'))
    .sort();
}

it('gpt-5-mini is not counted as gpt-5, and its dated versions count as one model', async () => {
  const governed = await startGoverned({ policies: policyOf(['{name: slots, unit: Concurrency, max: 9}']) });
  onTestFinished(() => governed.close());
  for (const model of ['gpt-5-mini', 'gpt-5-mini-2025-08-07', 'gpt-5'])
    await askChat(governed, chatBody({ model }));
  await idle();
  const lines = await scrape(governed.sidecar.healthPort, /^flyball_spend_micros_total/);
  expect(lines.length).toBeGreaterThan(1);
  expect(lines.map((line) => /model="(.*?)"/.exec(line)?.[1]).sort()).toEqual(['gpt-5', 'gpt-5-mini']);
});

it('limit utilization is reported by the owner, or by the sidecar for per-pod limits', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(
    policyOf([
      '{name: all, unit: Requests, rates: [{limit: 4, window: 24h, strict: true}, {limit: 100, window: 48h, strict: true}]}',
      '{name: own, per: [pod], unit: Concurrency, max: 5}',
    ]),
  );
  const governed = await startControlled([replica.address]);
  await idle();
  expect((await call(governed)).status).toBe(200);
  const line = (limit: string, share: number) =>
    `flyball_limit_used_ratio{policy="default/test",limit="${limit}",mode="Enforce"} ${share}`;
  await settled();
  expect(await scrape(replica.healthPort, /_used_ratio/)).toEqual([line('all', 0.25)]);
  await settled();
  expect(await scrape(governed.sidecar.healthPort, /_used_ratio/)).toEqual([line('own', 0)]);
});
