// Stops at a control plane, and at the sidecars that are connected to it.

import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { applyStop } from '../../../cli/stops/commands.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { CachedSnapshot } from '../../../lib/state-file/cached-snapshot.ts';
import { MAX_OF_NAMESPACE, QuarantineRecorder } from '../../../operator/stops/quarantine-recorder.ts';
import { MAX_STOPS, StopRegister } from '../../../operator/stops/stop-register.ts';
import type { Store } from '../../../operator/store/store.ts';
import { applyStops, SAVED_STOPS } from '../../../sidecar/control/control-stops.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { loop, poll, watching } from '../../sidecar/steps/runaways/loops.ts';
import { createState } from '../../sidecar/tasks/world.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

const POLICY = policyOf([
  '{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}',
]).replace('RateLimitPolicy', 'ClusterRateLimitPolicy');

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

function keeperAt({ healthPort }: WorldReplica, warnings: string[] = []) {
  const admin = adminClient(new URL(`http://127.0.0.1:${healthPort}`));
  const act = (given: StopAction) => applyStop(admin, given, { err: (text) => void warnings.push(text) });
  return { stops: admin.stops, history: admin.stopHistory, act };
}
async function expectStatus(sidecar: Governed, status: number): Promise<void> {
  await idle();
  expect((await call(sidecar)).status).toBe(status);
}

function createRegister(keys = new MemoryKeys(), wallMs = () => 1_000): StopRegister {
  const store = createMemoryStore(clock, keys);
  onTestFinished(() => store.close());
  return new StopRegister(store, { wallMs });
}

it('a stop on a label applies to the sidecars that have it', async () => {
  const replica = await world.start(POLICY);
  const join = (team: string) =>
    startControlled([replica.address], {
      workload: { pod: team },
      settings: { labels: new Map([['team', team]]) },
    });
  const [research, sales] = [await join('research'), await join('sales')];
  await keeperAt(replica).act(actionOf({ key: 'label:team=research' }));
  await expectStatus(research, 403);
  await idle();
  expect(await sales.metrics()).toContain('flyball_stops 1');
  expect((await call(sales)).status).toBe(200);
  await keeperAt(replica).act(actionOf({ key: 'label:team=research' }, { kind: 'resume' }));
  await expectStatus(research, 200);
});

it('a stop issued through one replica applies to every sidecar in the namespace until it is lifted through another replica', async () => {
  const [first, second] = [await world.start(POLICY), await world.start(POLICY)];
  const stopped = await startControlled([second.address], { workload: { tenant: 'a', pod: 'a' } });
  const other = await startControlled([second.address], { workload: { tenant: 'b', pod: 'b' } });
  await keeperAt(first).act(actionOf({ namespace: 'a' }, { reason: 'it loops' }));
  await expectStatus(stopped, 403);
  expect((await call(stopped)).body).toContain('Stopped by ann: it loops.');
  expect(await stopped.metrics()).toContain('flyball_stops 1');
  expect((await call(other)).status).toBe(200);
  await keeperAt(second).act(actionOf({ namespace: 'a' }, { kind: 'resume', by: 'bob' }));
  await expectStatus(stopped, 200);
  expect((await keeperAt(first).history()).map(({ kind, by }) => `${by} ${kind}`)).toEqual([
    'ann stop',
    'bob resume',
  ]);
});

it('a stop survives a control plane outage and a sidecar restart', async () => {
  const replica = await world.start(POLICY);
  const options = { settings: { state: createState() } };
  const sidecar = await startControlled([replica.address], options);
  await keeperAt(replica).act(actionOf({}));
  await expectStatus(sidecar, 403);
  await replica.close();
  expect((await call(sidecar)).status).toBe(403);
  await sidecar.close();
  expect((await call(await startControlled([replica.address], options))).headers.get('flyball-reason')).toBe(
    'STOPPED',
  );
});

it('a new sidecar denies stopped calls even if its replica receives policies before stops', async () => {
  await createRegister(world.keys).act(actionOf({}));
  const real = createMemoryStore(clock, world.keys);
  let letHear = (): void => undefined;
  const mayHear = new Promise<void>((resolve) => {
    letHear = resolve;
  });
  const watch: Store['watch'] = (prefix, changed) =>
    real.watch(
      prefix,
      prefix.includes('stops') ? (reading) => void mayHear.then(() => changed(reading)) : changed,
    );
  const store = new Proxy(real, {
    get: (target, name: keyof Store) =>
      name === 'watch' ? watch : name === 'health' ? target.health : target[name].bind(target),
  });
  const replica = await world.start(POLICY, { store });
  const sidecar = await startControlled([replica.address]);
  expect((await call(sidecar)).headers.get('flyball-reason')).toBe('POLICIES_MISSING');
  letHear();
  await idle();
  const { status } = await call(sidecar);
  expect(status).toBe(403);
});

it("a stop works while the replica's policies are invalid", async () => {
  const first = await world.start(POLICY);
  const sidecar = await startControlled([first.address]);
  const nothing = (): void => undefined;
  const replica = await world.start({
    load: async () => ({ kind: 'broken', problems: [] }),
    watch: nothing,
    close: nothing,
  });
  await keeperAt(replica).act(actionOf({}));
  await expectStatus(sidecar, 403);
});

it('concurrent actions do not overwrite each other, up to the maximum number of stops', async () => {
  const keys = new MemoryKeys();
  const [one, other] = [createRegister(keys), createRegister(keys)];
  const outcomes = [];
  for (let n = 0; n <= MAX_STOPS; n += 2)
    outcomes.push(
      ...(await Promise.all([
        one.act(actionOf({ agent: `${n}` })),
        other.act(actionOf({ agent: `${n + 1}` })),
      ])),
    );
  expect(outcomes).toEqual([...Array(MAX_STOPS).fill('done'), 'full', 'full']);
  expect([(await one.stops()).length, (await one.history()).length]).toEqual([MAX_STOPS, MAX_STOPS]);
  expect(await one.act(actionOf({}))).toBe('done');
});

it('a namespace admin can lift a quarantine stored by an older version, but cannot lift or replace other stops from that version', async () => {
  const keys = new MemoryKeys();
  const [agent, runaway] = [
    { namespace: 'a', agent: 'x' },
    { namespace: 'a', runaway: '0000000a' },
  ];
  const at = '1970-01-01T00:00:00Z';
  const stops = [
    { act: 'stop', at, by: 'root', target: agent },
    { act: 'stop', at, by: 'the policy p', target: runaway },
  ];
  const value = JSON.stringify({ revision: 1, stops });
  await createMemoryStore(clock, keys).write([], [{ kind: 'put', key: '/flyball/v1/stops/active', value }]);
  const register = createRegister(keys);
  const rights = 'namespace';
  for (const change of [{ kind: 'resume' }, { untilMs: 2_000 }] as const)
    await expect(register.act(actionOf(agent, { ...change, rights }))).rejects.toThrow(
      'requires cluster-wide',
    );
  expect(await register.act(actionOf(runaway, { kind: 'resume', rights }))).toBe('done');
  expect(await register.stops()).toMatchObject([{ by: 'root' }]);
});

it("a cluster admin's stop replaces a namespace's stop, even while etcd is full", async () => {
  const store = createMemoryStore(clock, world.keys);
  const { admin } = await world.start(POLICY, { store });
  const own = actionOf({ namespace: 'a' }, { rights: 'namespace' });
  await admin.stop(own);
  store.write = () => Promise.reject(new Problem('EXHAUSTED', 'etcd is full'));
  expect(await admin.stop(actionOf(own.target, { by: 'root' }))).toMatchObject({
    outcome: 'done',
    unsaved: true,
  });
  for (const kind of ['stop', 'resume'] as const)
    await expect(admin.stop({ ...own, kind })).rejects.toThrow('this stop by root');
});

it('a sidecar keeps its stops when etcd is emptied, and applies the next action', async () => {
  const seen: string[][] = [];
  const sidecar = new CachedSnapshot(SAVED_STOPS, { folder: undefined, log: SILENT });
  sidecar.onChange(({ stops }) => seen.push(stops.map(({ target }) => target.agent ?? '')));
  const tell = async (keys: MemoryKeys): Promise<void> => {
    const { entries } = await createMemoryStore(clock, keys).read('/flyball/v1/stops/active');
    applyStops(sidecar, entries[0]?.value ?? '{"revision":0,"stops":[]}');
  };
  const [before, emptied] = [new MemoryKeys(), new MemoryKeys()];
  for (const agent of ['a', 'b']) await createRegister(before).act(actionOf({ agent }));
  await tell(before);
  await tell(emptied);
  await createRegister(emptied, () => 2_000).act(actionOf({ agent: 'c' }));
  await tell(emptied);
  expect(seen).toEqual([['a', 'b'], ['c']]);
});

it('on a cluster, a quarantine suggests the kubectl command', async () => {
  const replica = await world.start(watching('Quarantine'), { settings: { isOnCluster: true } });
  const sidecar = await startControlled([replica.address], { workload: { tenant: 'a' } });
  await loop(sidecar, 17);
  expect(sidecar.runaways.at(-1)).toMatch(/`kubectl flyball resume --namespace a --runaway \w{8}`/);
});

it('a quarantine issued by a sidecar can be listed and lifted at the control plane', async () => {
  const replica = await world.start(watching('Quarantine'));
  const sidecar = await startControlled([replica.address], { workload: { tenant: 'a' } });
  const keeper = keeperAt(replica);
  await loop(sidecar, 17);
  await settled();
  const [stop] = await keeper.stops();
  expect(stop).toBeDefined();
  const { target = {} } = stop ?? {};
  expect(stop).toMatchObject({ by: 'the policy no-loops', reason: expect.stringContaining('in 16 calls') });
  expect(sidecar.runaways.at(-1)).toContain(
    `flyball resume --namespace a --runaway ${target.runaway} --control http://127.0.0.1:${replica.healthPort}\``,
  );
  expect((await poll(sidecar, 17)).status).toBe(403);
  // Once the sidecar has a later stop, it must have received this one too.
  await keeper.act(actionOf({ agent: 'nobody' }));
  await idle();
  expect(await sidecar.metrics()).toContain('flyball_stops 2');
  await keeper.act(actionOf(target, { kind: 'resume' }));
  await idle();
  expect((await poll(sidecar, 17)).status).toBe(200);
});

it('quarantines leave capacity for other namespaces and for manual stops', async () => {
  const register = createRegister();
  const service = new QuarantineRecorder(register, { wallMs: () => 1_000 }, SILENT);
  const counts = [];
  for (const namespace of 'abcde') {
    for (let at = 0; at <= MAX_OF_NAMESPACE; at += 1)
      await service.record(namespace, { runaway: String(at).padStart(8, '0'), policy: 'p', reason: '' });
    counts.push((await register.stops()).length);
  }
  expect(counts).toEqual([32, 64, 96, MAX_STOPS / 2, MAX_STOPS / 2]);
});

it('a stop is enforced while etcd is full, and is saved once there is room, each time', async () => {
  const memory = createMemoryStore(clock, world.keys);
  const write = memory.write.bind(memory);
  let isFull = false;
  memory.write = (...all) =>
    isFull ? Promise.reject(new Problem('EXHAUSTED', 'etcd is full')) : write(...all);
  const replica = await world.start(POLICY, { store: memory });
  const sidecar = await startControlled([replica.address]);
  const warnings: string[] = [];
  const keeper = keeperAt(replica, warnings);
  await expectStatus(sidecar, 200);
  isFull = true;
  await keeper.act(actionOf({}));
  await expectStatus(sidecar, 403);
  expect(await keeper.act(actionOf({}, { kind: 'resume' }))).toEqual({ outcome: 'done' });
  await expectStatus(sidecar, 200);
  await keeper.act(actionOf({}));
  await expectStatus(sidecar, 403);
  expect([await keeper.stops(), await keeper.history()]).toMatchObject([[{ target: {} }], []]);
  expect(warnings).toEqual(Array(2).fill(expect.stringContaining('etcd is full')));

  isFull = false;
  await settled();
  expect(await keeper.history()).toHaveLength(1);
  expect(await keeper.act(actionOf({}, { kind: 'resume' }))).toEqual({ outcome: 'done' });
  await expectStatus(sidecar, 200);

  await settled();
  isFull = true;
  await keeper.act(actionOf({}));
  isFull = false;
  await settled();
  expect(await keeper.history()).toHaveLength(3);
});

it('a timed stop that was made while etcd was full is saved once, although its end is rounded', async () => {
  const store = createMemoryStore(clock, world.keys);
  const { admin } = await world.start(POLICY, { store });
  const { write } = store;
  store.write = () => Promise.reject(new Problem('EXHAUSTED', 'etcd is full'));
  await admin.stop(actionOf({}, { untilMs: Date.UTC(2030, 0) + 500 }));
  store.write = write;
  await settled();
  expect(await admin.stopHistory()).toHaveLength(1);
});
