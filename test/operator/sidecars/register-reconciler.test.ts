import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  FORGOTTEN_PREFIX,
  MISSED_MS,
  readRegisters,
  registerPrefix,
  sweepRegisters,
  toForgotten,
} from '../../../operator/sidecars/register-layout.ts';
import { RegisterReconciler } from '../../../operator/sidecars/register-reconciler.ts';
import { SidecarRegister } from '../../../operator/sidecars/sidecar-register.ts';
import type { Store } from '../../../operator/store/store.ts';
import { createFakeClock, type FakeClock } from '../../lib/runtime/fake-clock.ts';
import { until } from '../../sidecar/until.ts';
import { SILENT } from '../../silent-log.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { sidecarOf } from './sample-sidecar.ts';

const HOUR_MS = 3_600_000;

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

let clock: FakeClock;
let store: Store;
let members: Set<string>;
beforeEach(() => {
  clock = createFakeClock();
  store = createMemoryStore(clock);
  members = new Set();
});

const isMember = (replica: string): boolean => members.has(replica);

function join(replica: string) {
  members.add(replica);
  const register = new SidecarRegister({ store, clock, log: SILENT, replica, registered: () => undefined });
  const markDead = (instance: string): void => {
    register.remove(instance);
    reconciler.ended(instance);
  };
  const reconciler: RegisterReconciler = new RegisterReconciler({
    store,
    clock,
    register,
    isMember,
    markDead,
  });
  onTestFinished(() => register.close());
  register.begin();
  return { register, reconciler, markDead, expected: async () => [...(await reconciler.expected())] };
}

/** Writes the register of a replica that does not run here. */
const list = (replica: string, ...sidecars: readonly object[]) =>
  store.write([], [{ kind: 'put', key: `${registerPrefix(replica)}00`, value: JSON.stringify(sidecars) }]);

const savedBy = (replica: string) =>
  until(
    () => readRegisters(store),
    (registers) => registers.some(([name, sidecars]) => name === replica && sidecars.length > 0),
  );

const forgotten = async () => toForgotten(await store.read(FORGOTTEN_PREFIX));

describe('a disconnected sidecar', () => {
  it('stays registered for one day, however often replicas are replaced', async () => {
    await list('gone', FAR);
    for (const name of ['a', 'b', 'c']) {
      const { register, reconciler } = join(name);
      await reconciler.reconcile();
      await savedBy(name);
      const gone = await sweepRegisters(store, isMember, new Map(), clock.nowMs());
      clock.advance(MISSED_MS / 3);
      await sweepRegisters(store, isMember, gone, clock.nowMs());
      await register.close();
      members.delete(name);
    }
    const { register, expected } = join('d');
    expect([await expected(), register.sweep()]).toEqual([['far'], []]);
    clock.advance(1);
    expect([register.sweep(), await expected()]).toEqual([['far'], []]);
  });

  it('stays registered after an outage of any length if it was connected when the outage began', async () => {
    await list('gone', FAR);
    clock.advance(2 * MISSED_MS);
    expect(await join('a').expected()).toEqual(['far']);
  });

  it('keeps its disconnection time across a replica restart', async () => {
    await list('a', { ...FAR, lastSeenAtMs: clock.wallMs() - HOUR_MS });
    const { register } = join('a');
    await until(() => register.has('far'), Boolean);
    expect(register.missingMs('far')).toBe(HOUR_MS);
  });

  it('is not declared dead when a sidecar with its name connects from another machine', async () => {
    await list('gone', FAR);
    const { register, expected } = join('a');
    register.add(sidecarOf('namesake', 'pod', 'elsewhere'));
    expect(await expected()).toContain('far');
    clock.advance(HOUR_MS);
    expect(register.sweep()).toEqual([]);
  });
});

describe('a sidecar that has exited', () => {
  it('is not awaited by any replica, despite stale records from a departed replica', async () => {
    await list('gone', FAR);
    const { reconciler, markDead, expected } = join('a');
    markDead('far');
    expect(await expected()).toEqual([]);
    await reconciler.reconcile();
    expect(await join('b').expected()).toEqual([]);
  });

  it('is not awaited if its replacement connected first', async () => {
    await list('gone', FAR);
    const { register, expected } = join('a');
    register.add(sidecarOf('next', 'pod', 'here'));
    expect(await expected()).not.toContain('far');
  });

  it('is not forgotten by a replica until its replacement connects to that replica', async () => {
    const [missing, next] = [{ ...FAR, lastSeenAtMs: clock.wallMs() }, sidecarOf('next', 'pod', 'here')];
    members.add('b');
    await list('b', missing);
    const { register, reconciler } = join('a');
    register.add(next);
    await savedBy('a');
    await reconciler.reconcile();
    expect(await forgotten()).toEqual([]);
    await list('b', missing, next);
    await reconciler.reconcile();
    expect(await forgotten()).toEqual(['far']);
  });
});
