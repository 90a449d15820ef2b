// Real sidecars and real control replicas under a concurrency limit, through an outage.

import { expect, it, onTestFinished } from 'vitest';
import { SHARE_RECORDS_PREFIX } from '../../../operator/shards/share-record-table.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { createMemoryStore } from '../../operator/store/memory-store.ts';
import { sendCall } from '../../send-call.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { until } from '../until.ts';
import { call, callMany, readiness, startControlled } from './controlled.ts';

const clock = useVirtualTime();

const FORTY = policyOf([
  '{name: at-once, unit: Concurrency, max: 40, onLimit: {action: Deny}}',
  '{name: at-owner, match: {models: [gpt-5]}, unit: Concurrency, max: 1}',
]);

/** The share of a sidecar with few concurrent calls. */
const SHARE = 8;

/** Makes one call at each sidecar, and resolves once all have their shares. */
async function lease(world: ControlWorld, sidecars: readonly Governed[]): Promise<void> {
  await Promise.all(sidecars.map((sidecar) => call(sidecar)));
  const store = createMemoryStore(clock, world.keys);
  await settled();
  const { entries } = await store.read(SHARE_RECORDS_PREFIX);
  expect(entries.map(({ value }) => JSON.parse(value).shares.length)).toContain(sidecars.length);
  // Saved shares are leased immediately, so they arrive before these grants.
  for (const sidecar of sidecars) await askChat(sidecar, chatBody({ model: 'gpt-5' }));
}

/**
 * Sends calls that stay open until `signal` aborts. Once all are decided, resolves to the statuses of the denied calls.
 */
async function keepOpen(sidecar: Governed, calls: number, signal: AbortSignal): Promise<number[]> {
  const before = openAt(sidecar);
  const denied: number[] = [];
  for (let sent = 0; sent < calls; sent++)
    sendCall(
      `${sidecar.openaiBaseUrl}/chat/completions`,
      chatBody({}),
      { 'x-provider-think-ms': '60000' },
      signal,
    ).then(
      ({ status }) => denied.push(status),
      () => undefined,
    );
  await until(
    () => openAt(sidecar) - before + denied.length,
    (decided) => decided === calls,
  );
  return denied;
}

const openAt = ({ provider }: Governed): number => provider.meter.report().openCalls;

it('sidecars allow calls during an outage, and the next owner keeps slots reserved for unreachable sidecars', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const first = await world.start(FORTY);
  const busy = await startControlled([first.address], { workload: { pod: 'busy' } });
  const rare = await startControlled([first.address], { workload: { pod: 'rare' } });
  const calls = new AbortController();
  onTestFinished(() => calls.abort());
  await lease(world, [busy, rare]);
  await keepOpen(busy, 1, calls.signal);
  await settled();
  expect((await first.shares()).shares.reduce((sum, { running }) => sum + running, 0)).toBe(1);

  await first.close();
  await settled();
  expect((await readiness(busy)).details['shared limits']).toBe(
    'No owner is available for test/at-owner: calls under these limits are denied.',
  );
  const statuses = [(await call(rare)).status];
  for (let round = 0; round < 90; round++) statuses.push(...(await callMany(busy, 3)));
  expect(statuses).toEqual(Array(271).fill(200));

  // The new replica has a different address, which only the new sidecar knows.
  const second = await world.start(FORTY);
  const late = await startControlled([second.address], { workload: { pod: 'late' } });
  await until(
    () => call(late),
    ({ status }) => status === 200,
  );
  const sidecars = [busy, rare, late];
  await until(
    async () => {
      await Promise.all(sidecars.map((sidecar) => keepOpen(sidecar, 30, calls.signal)));
      return openAt(late);
    },
    (open) => open >= 40 - 2 * SHARE,
  );
  expect(sidecars.map(openAt)).toEqual([SHARE, SHARE, 40 - 2 * SHARE]);
});
