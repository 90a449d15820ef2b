// The daily price fetch, persisted in the control plane's store.

import { describe, expect, it, onTestFinished } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { PriceBook } from '../../../core/prices/list/price-book.ts';
import { PriceList } from '../../../core/prices/list/price-list.ts';
import { fetchIfDue } from '../../../lib/prices/daily-prices.ts';
import type { LogFields } from '../../../lib/runtime/log.ts';
import { StoredPrices } from '../../../operator/prices/stored-prices.ts';
import { DIRECT } from '../../direct-egress.ts';
import { createFolder } from '../../folder.ts';
import { dollarsAt, startPriceServer } from '../../price-server.ts';
import { inputDollars, miniAt, priceOf } from '../../prices.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

async function startFetching(body: string | number) {
  const server = await startPriceServer(body);
  const clock = new VirtualClock(Date.now());
  const store = createMemoryStore(clock);
  onTestFinished(() => store.close());
  const logged: string[] = [];
  const note = (message: string, fields?: LogFields) =>
    void logged.push(`${message} ${fields?.name ?? (fields?.error as Error | undefined)?.message}`);
  const log = { ...SILENT, info: note, warn: note };
  const keeper = new StoredPrices({ store, clock, log });
  return {
    server,
    clock,
    logged,
    /** Advances by `hours`, then has two replicas check concurrently. Resolves to the stored price of gpt-5-mini. */
    priceAfter: async (hours: number) => {
      clock.advance(hours * HOUR_MS);
      const options = { url: server.url, keeper, clock, log, egress: DIRECT };
      await Promise.all([1, 2].map(() => fetchIfDue(options, new AbortController().signal)));
      const update = await keeper.read();
      return update && inputDollars(priceOf(new PriceBook(new PriceList(update)), 'gpt-5-mini'));
    },
  };
}

describe('the daily price fetch', () => {
  it('runs once a day on one replica and does not download unchanged prices', async () => {
    const { server, priceAfter, logged } = await startFetching(miniAt(1));
    expect([await priceAfter(0), await priceAfter(23), await priceAfter(1)]).toEqual([1, 1, 1]);
    server.body = miniAt(2);
    expect([await priceAfter(23), await priceAfter(1)]).toEqual([1, 2]);
    expect(server.statuses).toEqual([200, 304, 200]);
    expect(logged.filter((line) => line === 'a price has changed openai/gpt-5-mini')).toHaveLength(2);
  });

  it.each([
    ['an error', 503, 'HTTP status 503'],
    ['a truncated file', miniAt(2).slice(0, 9_000), 'truncated'],
    ['an endless file', ' '.repeat(2 ** 24 + 1), 'larger than 16 MiB'],
  ])(
    'changes nothing after %s, logs the cause without the query string, and retries in an hour',
    async (_what, body, why) => {
      const { server, priceAfter, logged } = await startFetching(body);
      expect(await priceAfter(0)).toBeUndefined();
      expect(logged).toEqual([expect.stringMatching(new RegExp(`/latest: [^?]*${why}`))]);
      server.body = miniAt(2);
      expect([await priceAfter(0), await priceAfter(1)]).toEqual([undefined, 2]);
    },
  );

  it('continues after the clock was temporarily ahead', async () => {
    const { server, clock, priceAfter } = await startFetching(miniAt(1));
    await priceAfter(9_000);
    clock.setWall(Date.now());
    server.body = miniAt(2);
    expect(await priceAfter(0)).toBe(2);
  });
});

describe('fetched prices', () => {
  useVirtualTime(Date.now());

  it('reach running and new sidecars through any replica, and survive an outage', async () => {
    const policies = policyOf([
      '{name: calls, match: {upstreams: [none]}, unit: Requests, rates: [{limit: 1, window: 1m}]}',
    ]);
    const [server, world, folder] = [await startPriceServer(miniAt(2)), new ControlWorld(), createFolder()];
    onTestFinished(() => world.close().then(folder.remove));
    const quiet = await world.start(policies);
    const options = { settings: { podState: folder.path } };
    const running = await startControlled([quiet.address], options);
    await idle();
    expect(await dollarsAt(running)).toBeLessThan(2);
    const fetching = await world.start(policies, { settings: { pricesUrl: server.url } });
    await settled();
    expect(await dollarsAt(running)).toBe(2);
    await Promise.all([running.close(), fetching.close()]);
    expect(await dollarsAt(await startControlled([quiet.address]))).toBe(2);
    await quiet.close();
    expect(await dollarsAt(await startControlled([quiet.address], options))).toBe(2);
    expect(server.statuses).toEqual([200]);
  });
});
