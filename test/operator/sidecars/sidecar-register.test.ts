import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Problem } from '../../../lib/runtime/problem.ts';
import {
  forgottenKey,
  MISSED_MS,
  readRegisters,
  registerPrefix,
  type StoredSidecar,
} from '../../../operator/sidecars/register-layout.ts';
import { SidecarRegister } from '../../../operator/sidecars/sidecar-register.ts';
import type { Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';
import { sidecarOf } from './sample-sidecar.ts';

const clock = useVirtualTime();

/** The longest delay before a register saves a change. */
const SAVE_MS = 100;

let keys: MemoryKeys;
let store: Store;
beforeEach(() => {
  keys = new MemoryKeys();
  store = createMemoryStore(clock, keys);
});

function open(replica: string, through = store) {
  const registered: string[] = [];
  const register = new SidecarRegister({
    store: through,
    clock,
    log: SILENT,
    replica,
    registered: (instance) => registered.push(instance),
  });
  onTestFinished(() => register.close());
  return { register, registered };
}

const lastSeenAtMs = (sidecar: StoredSidecar) => sidecar.lastSeenAtMs;

const stored = async () => (await readRegisters(store)).flatMap(([, sidecars]) => sidecars);

const known = async (): Promise<string[]> => (await stored()).map(({ instance }) => instance).sort();

describe('a sidecar', () => {
  it('counts as registered once its record is stored', async () => {
    let isDone = false;
    const { register, registered } = open('a', {
      ...store,
      write: async (conditions, changes) => {
        const written = await store.write(conditions, changes);
        isDone = true;
        return written;
      },
    });
    register.add(sidecarOf('one'));
    expect([registered, isDone]).toEqual([[], false]);
    await idle();
    expect(registered).not.toHaveLength(0);
    expect([await known(), isDone]).toEqual([['one'], true]);
  });

  it('has its record updated when it reconnects with newer policies', async () => {
    const { register, registered } = open('a');
    register.add(sidecarOf('one'));
    await idle();
    expect(registered).toHaveLength(1);
    register.left('one');
    register.add({ ...sidecarOf('one'), revision: 2 });
    const revisions = async () => (await stored()).map(({ revision }) => revision);
    await advance(SAVE_MS);
    expect(await revisions()).toEqual([2]);
  });

  it('is registered immediately if it reconnects while it may still have shares, and expires if it stays disconnected', async () => {
    const { register, registered } = open('a');
    register.add(sidecarOf('one'));
    register.add(sidecarOf('two'));
    await idle();
    expect(registered).toHaveLength(2);
    register.left('one');
    register.add(sidecarOf('one'));
    expect(registered).toEqual(['one', 'two', 'one']);
    register.left('two');
    clock.skip(MISSED_MS);
    register.sweep();
    expect(await known()).toEqual(['one', 'two']);
    clock.skip(1);
    register.sweep();
    await advance(SAVE_MS);
    expect(await known()).toEqual(['one']);
  });

  it('stays registered across a crash and restart of its replica', async () => {
    const first = open('a');
    first.register.add(sidecarOf('one'));
    await idle();
    expect(first.registered).not.toHaveLength(0);
    const second = open('a');
    second.register.add(sidecarOf('two'));
    await idle();
    expect(second.registered).not.toHaveLength(0);
    expect(await known()).toEqual(['one', 'two']);
    expect(second.register.connected.map(({ instance }) => instance)).toEqual(['two']);
  });

  it('counts as disconnected from a restarted replica until it reconnects', async () => {
    const first = open('a');
    first.register.add(sidecarOf('one'));
    const seenAt = async () => (await readRegisters(store)).flatMap(([, found]) => found.map(lastSeenAtMs));
    await idle();
    expect(await seenAt()).toEqual([undefined]);
    const second = open('a');
    second.register.begin();
    await idle();
    expect(await seenAt()).toEqual([clock.wallMs()]);
    expect(second.register.missing).toMatchObject([{ instance: 'one' }]);
    second.register.add(sidecarOf('one'));
    await advance(SAVE_MS);
    expect(await seenAt()).toEqual([undefined]);
  });

  it('stays unregistered after being declared dead until it reconnects, despite stale replica records', async () => {
    open('crashed').register.add(sidecarOf('one'));
    await idle();
    expect(await known()).not.toHaveLength(0);
    await store.write([], [{ kind: 'put', key: forgottenKey('one'), value: '' }]);
    expect(await known()).toEqual([]);
    const { register } = open('a');
    expect(register.setForgotten(['one'])).toEqual(['one']);
    register.add(sidecarOf('one'));
    await idle();
    expect(await known()).toEqual(['one', 'one']);
  });

  it('counts as alive while connected, even if it was declared dead', async () => {
    const { register } = open('a');
    register.add(sidecarOf('one'));
    await idle();
    expect(await known()).not.toHaveLength(0);
    await store.write([], [{ kind: 'put', key: forgottenKey('one'), value: '' }]);
    expect(register.setForgotten(['one', 'two'])).toEqual(['two']);
    await advance(SAVE_MS);
    expect(await known()).toEqual(['one']);
  });
});

it('forgets a sidecar that disconnects before it is saved, unless it may have leases from elsewhere', async () => {
  const value = JSON.stringify([sidecarOf('resumed')]);
  await store.write([], [{ kind: 'put', key: `${registerPrefix('a')}100`, value }]);
  const failed = Promise.withResolvers<void>();
  const { register } = open('a', {
    ...store,
    write: () => {
      failed.resolve();
      return Promise.reject(new Problem('EXHAUSTED', 'etcd is full'));
    },
  });
  const instances = ['adopted', 'new', 'resumed'];
  for (const instance of instances) register.add(sidecarOf(instance));
  register.adopt({ ...sidecarOf('adopted'), problem: '' }, 0);
  await failed.promise;
  for (const instance of instances) register.left(instance);
  expect(register.missing.map(({ instance }) => instance)).toEqual(['adopted', 'resumed']);
});

it('does not rewrite entries that a lagging mirror lacks', async () => {
  const { register, registered } = open('a');
  register.add(sidecarOf('one'));
  await idle();
  expect(registered).not.toHaveLength(0);
  const { revision, entries } = await store.read(registerPrefix('a'));
  register.repair({ revision: revision - 1, entries: new Map() });
  register.add(sidecarOf('two'));
  await advance(SAVE_MS);
  expect(registered[1]).toBeDefined();
  expect((await store.read(registerPrefix('a'))).entries[0]).toEqual(entries[0]);
});

it('registers thousands of simultaneous sidecars in a few writes', async () => {
  let writes = 0;
  const { register, registered } = open('a', {
    ...store,
    write: (conditions, changes) => {
      writes += 1;
      return store.write(conditions, changes);
    },
  });
  for (let i = 0; i < 2_000; i++) register.add(sidecarOf(`run ${i}`));
  await idle();
  expect(registered).toHaveLength(2_000);
  expect(writes).toBeLessThanOrEqual(20);
});

it("writes as many bytes for a sidecar's life among 5,000 others as among 50", async () => {
  const bytesAmong = async (count: number): Promise<number> => {
    let bytes = 0;
    const { register, registered } = open(`replica ${count}`, {
      ...store,
      write: (conditions, changes) => {
        bytes += JSON.stringify(changes).length;
        return store.write(conditions, changes);
      },
    });
    for (let i = 0; i < count; i++) register.add(sidecarOf(`run ${i}`));
    await idle();
    expect(registered).toHaveLength(count);
    bytes = 0;
    const job = async () => (await stored()).find(({ instance }) => instance === 'job');
    register.add(sidecarOf('job'));
    await advance(SAVE_MS);
    expect(await job()).toBeDefined();
    register.applied('job', 7, '');
    await advance(SAVE_MS);
    expect((await job())?.revision).toBe(7);
    register.remove('job');
    await advance(SAVE_MS);
    expect(await job()).toBeUndefined();
    return bytes;
  };
  const few = await bytesAmong(50);
  expect(await bytesAmong(5_000)).toBeLessThan(1.1 * few);
});

it('registers a new sidecar before a backlog of other changes', async () => {
  const { register, registered } = open('a');
  for (let i = 0; i < 2_000; i++) register.adopt({ ...sidecarOf(`run ${i}`), problem: '' }, 0);
  register.add(sidecarOf('new'));
  await idle();
  expect(registered[0]).toBe('new');
});

it('leaves no entry of a sidecar that was removed during a write without a response', async () => {
  let isFailing = true;
  const { register, registered } = open('a', {
    ...store,
    write: async (conditions, changes) => {
      const written = await store.write(conditions, changes);
      register.remove('one');
      if (!isFailing) return written;
      isFailing = false;
      throw new Problem('EXHAUSTED', 'the response was lost');
    },
  });
  register.add(sidecarOf('one'));
  register.add(sidecarOf('two'));
  await advance(1_000);
  expect([registered, await known()]).toEqual([['two'], ['two']]);
});

it('splits the entries of version 0.4, and lists every sidecar after each write', async () => {
  const instances = Array.from({ length: 600 }, (_, i) => `run ${i}`).sort();
  for (const [key, part] of Map.groupBy(instances, (_, i) => `${registerPrefix('a')}0${i % 3}`)) {
    const value = JSON.stringify(part.map((instance) => sidecarOf(instance)));
    await store.write([], [{ kind: 'put', key, value }]);
  }
  const listed: number[] = [];
  const { register } = open('a', {
    ...store,
    write: async (conditions, changes) => {
      const written = await store.write(conditions, changes);
      listed.push(new Set(await known()).size);
      return written;
    },
  });
  register.add(sidecarOf('run 7'));
  await idle();
  expect((await readRegisters(store)).filter(([, sidecars]) => sidecars.length > 1)).toEqual([]);
  expect([await known(), Math.min(...listed), register.missing.length]).toEqual([instances, 600, 599]);
});
