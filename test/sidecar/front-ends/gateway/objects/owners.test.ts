import { describe, expect, it, onTestFinished } from 'vitest';
import { Problem } from '../../../../../lib/runtime/problem.ts';
import type { OwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/owner-store.ts';
import { Owners } from '../../../../../sidecar/front-ends/gateway/objects/owners.ts';
import { Seals } from '../../../../../sidecar/front-ends/gateway/objects/seals.ts';
import { SqliteOwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/sqlite-owner-store.ts';
import { testClock } from '../../../../time/test-clock.ts';
import { advance, useVirtualTime } from '../../../../time/virtual-time.ts';

useVirtualTime();

const ANN = { user: 'ann', obsoleteMs: undefined };

function start() {
  const real = new SqliteOwnerStore(undefined, testClock(), { user: 4, gateway: 100, all: 1_000 });
  const stopped = new AbortController();
  onTestFinished(() => {
    stopped.abort();
    real.close();
  });
  const state = { isDown: false, lookups: 0, said: [] as string[] };
  const ifUp = async <T>(call: () => Promise<T>) => {
    if (state.isDown) throw new Problem('UNAVAILABLE', 'the control plane is unavailable');
    return call();
  };
  const store: OwnerStore = {
    claim: (...claim) => ifUp(() => real.claim(...claim)),
    release: (key) => ifUp(() => real.release(key)),
    secret: () => ifUp(() => real.secret()),
    ownersOf: (keys) => {
      state.lookups += 1;
      return ifUp(() => real.ownersOf(keys));
    },
  };
  const parts = { clock: testClock(), signal: stopped.signal, say: (line: string) => state.said.push(line) };
  const seals = new Seals(store, { ...parts, maySeal: true });
  return { real, state, seals, a: new Owners(store, parts), b: new Owners(store, parts) };
}

describe('the owner of an object', () => {
  it('is looked up once by each replica', async () => {
    const { state, a, b } = start();
    await a.claimUnowned(['file'], 'ann');
    state.lookups = 0;
    for (const replica of [a, b, a, b])
      expect(await replica.find(['file'])).toEqual(new Map([['file', 'ann']]));
    expect(state.lookups).toBe(1);
  });

  it('is looked up again after a minute, because another user may have reused its name', async () => {
    const { state, a, b } = start();
    await a.claimUnowned(['report'], 'ann');
    await b.release('report');
    await b.claimUnowned(['report'], 'ben');
    await advance(60_000);
    expect(await a.find(['report'])).toEqual(new Map([['report', 'ben']]));
    state.isDown = true;
    await advance(60_000);
    expect(await a.find(['report'])).toEqual(new Map([['report', 'ben']]));
  });

  it('is saved again if a restore has lost it, unless the object has been deleted', async () => {
    const { real, a, b } = start();
    for (const id of ['old', 'new', 'deleted', 'newest']) await a.claimUnowned([id], 'ann');
    await a.release('deleted');
    for (const id of ['new', 'newest']) await real.release(id);
    await advance(10_000);
    expect([...(await b.find(['old', 'new', 'deleted', 'newest'])).keys()]).toEqual(['old', 'new', 'newest']);
  });

  it('is found even if the object had none before', async () => {
    const { a, b } = start();
    expect(await b.find(['file'])).toEqual(new Map());
    await a.claimUnowned(['file'], 'ann');
    expect(await b.find(['file'])).toEqual(new Map([['file', 'ann']]));
  });

  it('stays the first who claimed it', async () => {
    const { a, b } = start();
    await a.claimUnowned(['file'], 'ann');
    await b.claimUnowned(['file'], 'ben');
    expect(await b.find(['file'])).toEqual(new Map([['file', 'ann']]));
  });
});

describe('a reservation', () => {
  it('lets only as many parallel creations begin as the user has room for, and all of those succeed', async () => {
    const { a, b } = start();
    await a.claimUnowned(['first', 'second'], 'ann');
    const tried = await Promise.allSettled([a, b, a, b, a].map((replica) => replica.reserve('ann', 1)));
    const reserved = tried.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
    await Promise.all(reserved.map((reservation, at) => a.claimCreated([`new-${at}`], ANN, reservation)));
    expect([...(await b.find(['new-0', 'new-1', 'new-2'])).keys()]).toEqual(['new-0', 'new-1']);
    await expect(a.reserve('ann', 1)).rejects.toThrow('at most 4 stored objects');
  });

  it('frees its room if it fails, is released, or is abandoned for ten minutes', async () => {
    const { a } = start();
    await expect(a.reserve('ann', 5)).rejects.toThrow('at most 4 stored objects');
    await (await a.reserve('ann', 4)).release();
    await a.reserve('ann', 4);
    await advance(601_000);
    await expect(a.reserve('ann', 4)).resolves.toBeDefined();
  });
});

describe('while the store is down', () => {
  it('objects that were looked up before still work, and no other is assumed to be shared', async () => {
    const { state, a } = start();
    await a.claimUnowned(['own'], 'ann');
    await a.find(['shared']);
    state.isDown = true;
    expect(await a.find(['own', 'shared'])).toEqual(new Map([['own', 'ann']]));
    await expect(a.find(['own', 'unknown'])).rejects.toThrow('unavailable');
  });

  it('no room is reserved', async () => {
    const { state, a } = start();
    state.isDown = true;
    await expect(a.reserve('ann', 1)).rejects.toThrow('unavailable');
  });

  it('a claim fails, and is recorded later unless its object has been deleted', async () => {
    const { state, a, b } = start();
    const reservation = await a.reserve('ann', 2);
    state.isDown = true;
    for (const id of ['kept', 'deleted'])
      await expect(a.claimCreated([id], ANN, reservation)).rejects.toThrow('unavailable');
    await a.release('deleted');
    expect(await a.find(['kept'])).toEqual(new Map([['kept', 'ann']]));
    state.isDown = false;
    await advance(5_000);
    expect(await b.find(['kept', 'deleted'])).toEqual(new Map([['kept', 'ann']]));
    expect(state.said[0]).toContain('failed to record the owner');
  });

  it('a replica without the secret warns, and returns no plain id', async () => {
    const { state, seals } = start();
    state.isDown = true;
    for (const hasSealed of [false, true])
      await expect(seals.idsOf('ann', hasSealed)).rejects.toThrow('unavailable');
    expect(state.said).toEqual([expect.stringContaining("failed to load the gateway's secret")]);
    state.isDown = false;
    await advance(5_000);
    expect((await seals.idsOf('ann', true))?.seal('resp_1')).not.toBe('resp_1');
  });
});
