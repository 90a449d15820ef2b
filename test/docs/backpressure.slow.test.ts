// The policies of docs/guides/backpressure.md and docs/guides/priorities.md, in virtual time.

import { expect, it, onTestFinished } from 'vitest';
import { readSection, type Section } from '../../e2e/manual.ts';
import { startControlled, startScripted } from '../sidecar/control/controlled.ts';
import { type Governed, startGoverned } from '../sidecar/governed.ts';
import { idle, useVirtualTime } from '../time/virtual-time.ts';

useVirtualTime();

const DATABASE = { upstreams: { db: '/tools' }, provider: { behaviour: { thinkMs: 100 } } };

const readPolicies = (section: Section): string => readSection(section, 'yaml').join('');

/** Sends `count` queries at once, and returns their distinct statuses. */
async function flood({ url }: Governed, count: number): Promise<Set<number>> {
  const queries = Array.from({ length: count }, async () => {
    const response = await fetch(`${url}/upstream/db/query`);
    await response.text();
    return response.status;
  });
  return new Set(await Promise.all(queries));
}

it('the bucket allows 1,000 calls and denies the next ten', async () => {
  const policies = readPolicies('docs/guides/backpressure.md#absorb-a-burst');
  const sidecar = await startGoverned({ ...DATABASE, policies });
  onTestFinished(() => sidecar.close());
  // Batches stay below the listen backlog, whose overflow would delay connections in real time.
  for (let batch = 0; batch < 20; batch++) expect(await flood(sidecar, 50)).toEqual(new Set([200]));
  expect(await flood(sidecar, 10)).toEqual(new Set([429]));
});

it('the Critical agent is served while Background queries are denied', async () => {
  const control = await startScripted(
    readPolicies('docs/guides/priorities.md#give-important-agents-priority'),
  );
  const start = (app: string, thinkMs: number) =>
    startControlled([control.address], {
      ...DATABASE,
      provider: { behaviour: { thinkMs } },
      workload: { agent: app, pod: app },
      settings: { labels: new Map([['app', app]]) },
    });
  // With slower queries, a smaller flood fills the slots for the whole hold.
  const batch = await start('batch', 1_000);
  const checkout = await start('checkout', 100);
  const flooded = flood(batch, 60);
  await idle();
  for (let query = 0; query < 5; query++) expect(await flood(checkout, 1)).toEqual(new Set([200]));
  expect(await flooded).toEqual(new Set([200, 429]));
  expect(await batch.metrics()).toMatch(/^flyball_priority_weight\{.*limits="namespace".*\} 1$/m);
  expect(await checkout.metrics()).toMatch(/^flyball_priority_weight\{.*limits="namespace".*\} 16$/m);
});
