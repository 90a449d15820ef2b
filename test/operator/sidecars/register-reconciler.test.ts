import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import {
  FORGOTTEN_PREFIX,
  MISSED_MS,
  REGISTERS_PREFIX,
  REMEMBERED_MS,
  readRegisters,
  registerPrefix,
  toForgotten,
} from '../../../operator/sidecars/register-layout.ts';
import { RegisterMirror } from '../../../operator/sidecars/register-mirror.ts';
import {
  MAX_LAG_MS,
  MAX_READ_ENTRIES,
  RegisterReconciler,
} from '../../../operator/sidecars/register-reconciler.ts';
import type { SidecarIdentity } from '../../../operator/sidecars/sidecar-hello.ts';
import { SidecarRegister } from '../../../operator/sidecars/sidecar-register.ts';
import { deleteUnchanged, type Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { sidecarOf } from './sample-sidecar.ts';

const clock = useVirtualTime();

/** The longest delay before a register saves a change. */
const SAVE_MS = 100;

/** A record in the format of the version that predates shares. */
const FAR = {
  instance: 'far',
  name: 'pod',
  namespace: 'default',
  agent: 'coder',
  version: '0.1.0',
  lineage: '',
  revision: 1,
  place: 'here',
  podUid: '',
  problem: '',
};

let store: Store;
let members: Set<string>;
let kept: Set<string>;
beforeEach(() => {
  kept = new Set();
  store = createMemoryStore(clock);
  members = new Set();
});

const isMember = (replica: string): boolean => members.has(replica);

async function join(replica: string, through = store) {
  members.add(replica);
  const register = new SidecarRegister({
    store: through,
    clock,
    log: SILENT,
    replica,
    registered: () => undefined,
  });
  const markDead = (instance: string): void => {
    register.remove(instance);
    reconciler.ended(instance);
  };
  const markReplaced = (instance: string, successor: SidecarIdentity): void => {
    register.markSuccessor(successor);
    markDead(instance);
  };
  const mirror = new RegisterMirror(store);
  const warnings: string[] = [];
  const reconciler: RegisterReconciler = new RegisterReconciler({
    store: through,
    mirror,
    clock,
    log: { ...SILENT, warn: (message) => warnings.push(message) },
    register,
    isMember,
    markReplaced,
    isReportKept: (instance) => kept.has(instance),
  });
  onTestFinished(() => register.close());
  register.begin();
  await idle();
  expect(mirror.revision).toBeGreaterThan(0);
  return {
    register,
    reconciler,
    mirror,
    warnings,
    markDead,
    expected: async () => [...(await reconciler.expected())],
  };
}

/** Writes the register of a replica that does not run here. */
const list = (replica: string, ...sidecars: readonly object[]) =>
  store.write([], [{ kind: 'put', key: `${registerPrefix(replica)}00`, value: JSON.stringify(sidecars) }]);

async function savedBy(replica: string): Promise<void> {
  await advance(SAVE_MS);
  expect(
    (await readRegisters(store)).flatMap(([name, sidecars]) => (name === replica ? sidecars : [])),
  ).not.toEqual([]);
}

const forgotten = async () => toForgotten(await store.read(FORGOTTEN_PREFIX));

it('a replica warns once if its copy of the registers falls behind', async () => {
  const { register, reconciler, mirror, warnings } = await join('a');
  mirror.close();
  register.add(sidecarOf('new'));
  await advance(SAVE_MS);
  expect(register.revision).toBeGreaterThan(0);
  const counts: number[] = [];
  for (const ms of [0, MAX_LAG_MS - 1, 1, MAX_LAG_MS]) {
    clock.skip(ms);
    await reconciler.reconcile();
    counts.push(warnings.length);
  }
  expect(counts).toEqual([0, 0, 1, 1]);
  expect(warnings[0]).toContain('the list of sidecars is outdated');
});

describe('a new owner of a large fleet', () => {
  /** Resolves to a replica whose mirror has the fleet, and to the prefixes that it reads from then on. */
  async function joinFleet() {
    for (let at = 0; at < MAX_READ_ENTRIES + 1; at++)
      await list(`replica-${at}`, { ...FAR, instance: `${at}`, name: `${at}` });
    const reads: string[] = [];
    const read: Store['read'] = (prefix) => {
      reads.push(prefix);
      return store.read(prefix);
    };
    return { reads, ...(await join('a', { ...store, read })) };
  }

  it('finds even the newest sidecar without reading the registers', async () => {
    const { expected, reads } = await joinFleet();
    await list('b', FAR);
    expect(await expected()).toContain('far');
    expect(reads).not.toContain(REGISTERS_PREFIX);
  });

  it('reads the registers if its copy does not catch up', async () => {
    const { expected, mirror, register } = await joinFleet();
    mirror.close();
    await list('b', FAR);
    const instances = expected();
    await advance(SAVE_MS);
    expect(register.revision).toBeGreaterThan(0);
    clock.skip(MAX_LAG_MS);
    expect(await instances).toContain('far');
  });
});

describe('a disconnected sidecar', () => {
  it('stays registered for one day, however often replicas are replaced', async () => {
    await list('gone', FAR);
    for (const name of ['a', 'b', 'c']) {
      const { register, reconciler } = await join(name);
      await reconciler.reconcile();
      await savedBy(name);
      await reconciler.deleteDeparted();
      clock.skip(MISSED_MS / 3 - SAVE_MS);
      await reconciler.deleteDeparted();
      await register.close();
      members.delete(name);
    }
    const { register, expected } = await join('d');
    expect([await expected(), register.sweep()]).toEqual([['far'], []]);
    clock.skip(1);
    expect([register.sweep(), await expected()]).toEqual([['far'], []]);
  });

  it('stays registered after an outage of any length if it was connected when the outage began', async () => {
    await list('gone', FAR);
    clock.skip(2 * MISSED_MS);
    expect(await (await join('a')).expected()).toEqual(['far']);
  });

  it('keeps its disconnection time across a replica restart', async () => {
    await list('a', { ...FAR, lastSeenAtMs: clock.wallMs() - HOUR_MS });
    const { register } = await join('a');
    await idle();
    expect(register.has('far')).toBe(true);
    expect(register.missingMs('far')).toBe(HOUR_MS);
  });

  it('is not declared dead when a sidecar with its name connects from another machine', async () => {
    await list('gone', FAR);
    const { register, expected } = await join('a');
    register.add(sidecarOf('namesake', 'pod', 'elsewhere'));
    expect(await expected()).toContain('far');
    clock.skip(HOUR_MS);
    expect(register.sweep()).toEqual([]);
  });
});

describe('a sidecar that has exited', () => {
  it('is not awaited by any replica, despite stale records from a departed replica', async () => {
    await list('gone', FAR);
    const { reconciler, markDead, expected } = await join('a');
    markDead('far');
    expect(await expected()).toEqual([]);
    await reconciler.reconcile();
    expect(await (await join('b')).expected()).toEqual([]);
  });

  it('is remembered for as long as an entry lists it, as during a long outage', async () => {
    members.add('other');
    await list('other', FAR);
    const { reconciler, markDead, expected } = await join('a');
    markDead('far');
    clock.skip(REMEMBERED_MS + 1);
    await reconciler.reconcile();
    expect(await expected()).toEqual([]);
  });

  it('is not declared dead before its last report is in etcd', async () => {
    await list('gone', FAR);
    const { reconciler, markDead } = await join('a');
    const forgotten = () =>
      reconciler.reconcile().then(async () => toForgotten(await store.read(FORGOTTEN_PREFIX)));
    kept.add('far');
    markDead('far');
    expect(await forgotten()).toEqual([]);
    kept.clear();
    expect(await forgotten()).toEqual(['far']);
  });

  it('is not awaited if its replacement connected first', async () => {
    await list('gone', FAR);
    const { register, expected } = await join('a');
    register.add(sidecarOf('next', 'pod', 'here'));
    expect(await expected()).not.toContain('far');
  });

  it('has a replacement that is awaited before it is saved, even if it has disconnected again', async () => {
    await list('gone', FAR);
    const { register, expected } = await join('a');
    await register.close();
    register.add(sidecarOf('next', 'pod', 'here'));
    expect(await expected()).toEqual(['next']);
    register.left('next');
    expect(await expected()).toEqual(['next']);
  });

  it('is not forgotten by a replica if its replacement connected only briefly, and to another one', async () => {
    members.add('b');
    await list('b', { ...FAR, lastSeenAtMs: clock.wallMs() });
    const { register, reconciler, markDead } = await join('a');
    register.add(sidecarOf('next', 'pod', 'here'));
    await reconciler.expected();
    register.left('next');
    await savedBy('a');
    await reconciler.reconcile();
    expect(await forgotten()).toEqual([]);
    markDead('next');
    await reconciler.reconcile();
    expect(await forgotten()).toContain('far');
  });

  it('is not forgotten by a replica until its replacement connects to that replica', async () => {
    const [missing, next] = [{ ...FAR, lastSeenAtMs: clock.wallMs() }, sidecarOf('next', 'pod', 'here')];
    members.add('b');
    await list('b', missing);
    const { register, reconciler } = await join('a');
    register.add(next);
    await savedBy('a');
    await reconciler.reconcile();
    expect(await forgotten()).toEqual([]);
    await list('b', missing, next);
    await reconciler.reconcile();
    expect(await forgotten()).toEqual(['far']);
  });
});

describe("a departed replica's register", () => {
  const replicas = async () => (await readRegisters(store)).map(([name]) => name);

  it('is deleted after ten minutes', async () => {
    await list('gone', FAR);
    const { reconciler } = await join('a');
    await reconciler.deleteDeparted();
    clock.skip(REMEMBERED_MS);
    await reconciler.deleteDeparted();
    expect(await replicas()).toEqual(['gone']);
    clock.skip(1);
    await reconciler.deleteDeparted();
    expect(await replicas()).toEqual([]);
  });

  it('keeps only those entries whose adopted sidecars are not saved yet', async () => {
    await list('gone', FAR);
    await list('empty');
    const { register, reconciler } = await join('a');
    await register.close();
    await reconciler.reconcile();
    await reconciler.deleteDeparted();
    clock.skip(REMEMBERED_MS + 1);
    await reconciler.deleteDeparted();
    expect(await replicas()).toEqual(['gone']);
  });

  it('is written again if the replica returns', async () => {
    const { register, reconciler } = await join('a');
    register.add(sidecarOf('one'));
    await savedBy('a');
    const { entries } = await store.read(registerPrefix('a'));
    await deleteUnchanged(store, entries);
    await reconciler.reconcile();
    await savedBy('a');
    expect((await readRegisters(store)).flatMap(([, sidecars]) => sidecars)).toMatchObject([
      { instance: 'one' },
    ]);
  });
});

it('shards that are acquired together share one read, but none uses a read that began earlier', async () => {
  const reads: PromiseWithResolvers<void>[] = [];
  const { expected } = await join('a', {
    ...store,
    read: async (prefix) => {
      const reading = await store.read(prefix);
      if (prefix !== REGISTERS_PREFIX) return reading;
      reads.push(Promise.withResolvers());
      await reads.at(-1)?.promise;
      return reading;
    },
  });
  const early = [expected(), expected()];
  await idle();
  expect(reads[0]).toBeDefined();
  await list('gone', FAR);
  const late = [expected(), expected()];
  reads[0]?.resolve();
  await idle();
  expect(reads).toHaveLength(2);
  reads[1]?.resolve();
  expect([await Promise.all([...early, ...late]), reads.length]).toEqual([[[], [], ['far'], ['far']], 2]);
});
