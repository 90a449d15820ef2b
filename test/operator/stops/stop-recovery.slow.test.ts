// etcd loses the stops since a backup, and the control plane recovers them from sidecars.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { formatStopList, parseStopList } from '../../../core/stops/stop-list.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import { type Backup, takeBackup } from '../../../operator/backup/backup.ts';
import { restore } from '../../../operator/backup/restore.ts';
import { ReplicaStops } from '../../../operator/stops/replica-stops.ts';
import { toRecoveryStart } from '../../../operator/stops/stop-layout.ts';
import { MAX_STOPS, StopRegister } from '../../../operator/stops/stop-register.ts';
import { KEY_PREFIX, type Store } from '../../../operator/store/store.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { createState } from '../../sidecar/tasks/world.ts';
import { until } from '../../sidecar/until.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

const POLICY = policyOf([
  '{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}',
]).replace('RateLimitPolicy', 'ClusterRateLimitPolicy');

const stop = (agent: string, more: Partial<StopAction> = {}) => actionOf({ agent }, more);
const resume = (agent: string, more: Partial<StopAction> = {}) => stop(agent, { kind: 'resume', ...more });
const agentsOf = (stops: readonly StopAction[]) => stops.map(({ target }) => target.agent).sort();

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

async function expectStatus(sidecar: Governed, status: number): Promise<void> {
  await idle();
  expect((await call(sidecar)).status).toBe(status);
}

async function restoreToNewEtcd(from: Backup): Promise<Store> {
  const store = createMemoryStore(clock, new MemoryKeys());
  await restore({ store, clock, from, spentPercent: 0, by: 'bob' });
  return store;
}

/** A sidecar of namespace `bank` saves a stop that the backup lacks. Then it and the replica shut down. */
async function loseStop() {
  const replica = await world.start(POLICY);
  const options = { workload: { tenant: 'bank' }, settings: { state: createState() } };
  const sidecar = await startControlled([replica.address], options);
  const backup = await takeBackup(createMemoryStore(clock, world.keys), clock.wallMs() - 1);
  await replica.admin.stop(actionOf({ namespace: 'bank' }, { reason: 'incident 42' }));
  await expectStatus(sidecar, 403);
  await sidecar.close();
  await replica.close();
  return { backup, options };
}

it('a stop newer than the backup stays active, even on a sidecar that connects after another stop is issued', async () => {
  const { backup, options } = await loseStop();
  const replica = await world.start(POLICY, { store: await restoreToNewEtcd(backup) });
  const admin = adminClient(new URL(`http://127.0.0.1:${replica.healthPort}`));
  await admin.stop(actionOf({ namespace: 'bank', agent: 'unrelated' }));
  const late = await startControlled([replica.address], options);
  const statuses = new Set<number>();
  await until(
    async () => statuses.add((await call(late)).status) && late.metrics(),
    (text) => text.includes('flyball_stops 2'),
  );
  expect([...statuses]).toEqual([403]);
  const fresh = await startControlled([replica.address], { workload: { tenant: 'bank', pod: 'new' } });
  expect((await call(fresh)).body).toContain('Stopped by ann: incident 42.');
  expect((await admin.stopHistory()).map(({ reason, recoveredAtMs }) => [reason, recoveredAtMs])).toEqual([
    ['', undefined],
    ['incident 42', expect.any(Number)],
  ]);
  await admin.stop(actionOf({ namespace: 'bank' }, { kind: 'resume' }));
  await expectStatus(late, 200);
});

it('after restoring a backup that lacks the signing key, the log warns that stops must be reissued', async () => {
  const { backup, options } = await loseStop();
  const entries = backup.entries.filter(({ key }) => !key.includes('/stops/'));
  const warnings: string[] = [];
  const log = { ...SILENT, warn: (message: string) => void warnings.push(message) };
  const replica = await world.start(POLICY, { store: await restoreToNewEtcd({ ...backup, entries }), log });
  await startControlled([replica.address], options);
  await settled();
  expect(warnings.join()).toContain('reissue every stop that is newer than the backup');
  expect(await replica.admin.stops()).toEqual([]);
});

/** The stops of one replica on its own etcd, with the lists that it would send to sidecars. */
class Plane {
  readonly store = createMemoryStore(clock);
  readonly stops = new ReplicaStops(this.store, clock, { log: SILENT });
  #sent = '';

  /** Starts on an empty etcd, or on a restored copy of `backup`. */
  static async start(backup?: Backup['entries']): Promise<Plane> {
    const plane = new Plane();
    const puts = backup?.map(({ key, value }) => ({ kind: 'put', key, value }) as const);
    if (puts !== undefined) await plane.store.write([], puts);
    if (puts !== undefined) await plane.store.write([], [toRecoveryStart(clock.wallMs())]);
    plane.stops.watch((list) => {
      plane.#sent = formatStopList(list);
    });
    await plane.#expectSent(/"signatures":\["/);
    return plane;
  }

  /** Applies the actions, a second apart. Resolves to the list that sidecars have then. */
  async act(...actions: readonly StopAction[]): Promise<string> {
    for (const action of actions) {
      clock.suspend(1_000);
      await this.stops.act(action);
    }
    return this.#expectSent(new RegExp(`"revision":${clock.wallMs()},`));
  }

  /** Resolves to the verdict, once the list is merged. */
  async report(text: string): Promise<string> {
    clock.suspend(1_000);
    const verdict = this.stops.acceptReport(text, 'bank/pod');
    if (verdict.kind === 'recovering') await verdict.revision;
    return verdict.kind;
  }

  async backup(): Promise<Backup['entries']> {
    return (await this.store.read(KEY_PREFIX)).entries;
  }

  async agents(): Promise<unknown> {
    return agentsOf(await this.stops.stops());
  }

  async #expectSent(pattern: RegExp): Promise<string> {
    await idle();
    expect(this.#sent).toMatch(pattern);
    return this.#sent;
  }
}

it.each([
  [0, 1, 2],
  [2, 1, 0],
  [1, 2, 0],
  [2, 0, 1],
])(
  'the newest stop list wins, so a stop lifted before the restore stays lifted (order %i %i %i)',
  async (...order) => {
    const lost = await Plane.start();
    const inBackup = await lost.act(stop('kept'), stop('old'));
    const backup = await lost.backup();
    const lists = [
      inBackup,
      await lost.act(stop('brief')),
      await lost.act(resume('brief'), resume('old'), stop('new')),
    ];
    const restored = await Plane.start(backup);
    for (const at of order) await restored.report(lists[at] ?? '');
    expect(await restored.agents()).toEqual(['kept', 'new']);
    expect(await restored.stops.history()).toContainEqual(
      expect.objectContaining({ kind: 'resume', target: { agent: 'old' }, by: 'an unknown user' }),
    );
  },
);

it('actions after a restore override recovered stops if the user has permission, even a resume issued before the stop is recovered', async () => {
  const lost = await Plane.start();
  await lost.act(stop('again'));
  const backup = await lost.backup();
  const list = await lost.act(resume('again'), stop('early'), stop('protected'), stop('late'));
  const restored = await Plane.start(backup);
  await restored.act(stop('again'), resume('early'), resume('protected', { rights: 'namespace' }));
  await restored.report(list);
  expect(await restored.agents()).toEqual(['again', 'late', 'protected']);
  await restored.act(resume('late'));
  await restored.report(list);
  expect(await restored.agents()).toEqual(['again', 'protected']);
});

it('a recovered stop survives a second restore of the same backup, and an expired one is not recovered', async () => {
  // The end of a stop is rounded up to a whole second.
  clock.setWall(DAY_MS);
  const lost = await Plane.start();
  const backup = await lost.backup();
  const list = await lost.act(stop('a'), stop('expired', { untilMs: clock.wallMs() + 3_000 }));
  const first = await Plane.start(backup);
  await first.report(list);
  expect(agentsOf(await first.stops.history())).toEqual(['a']);
  const newer = await first.act(stop('b'));
  const second = await Plane.start(backup);
  await second.report(newer);
  expect(await second.agents()).toEqual(['a', 'b']);
});

it('a sidecar cannot forge or lift a stop, and a stop list reported a day after the restore is ignored', async () => {
  const lost = await Plane.start();
  await lost.act(stop('kept'));
  const backup = await lost.backup();
  const text = await lost.act(stop('a'));
  const list = parseStopList(text) ?? expect.unreachable();
  const restored = await Plane.start(backup);
  const verdicts = [];
  for (const changed of [
    text.replace('"agent":"a"', '"agent":"*"'),
    formatStopList({ ...list, revision: list.revision + 1 }),
    formatStopList({ ...list, signatures: ['', 'é'] }),
    await (await Plane.start()).act(stop('of another installation')),
    formatStopList({ ...list, stops: [] }),
    'not JSON',
  ])
    verdicts.push(await restored.report(changed));
  clock.suspend(DAY_MS);
  verdicts.push(await restored.report(text));
  expect(verdicts).toEqual([...Array(4).fill('unverified'), ...Array(3).fill('ignored')]);
  expect(await restored.agents()).toEqual(['kept']);
});

it('a running replica writes its stops back to an emptied etcd, and its stop lists stay valid after a restore', async () => {
  const plane = await Plane.start();
  const backup = await plane.backup();
  await plane.act(stop('a'));
  await plane.store.write(
    [],
    (await plane.backup()).map(({ key }) => ({ kind: 'delete', key })),
  );
  await idle();
  expect(await plane.agents()).toEqual(['a']);
  const list = await plane.act(stop('b'));
  const restored = await Plane.start(backup);
  await restored.report(list);
  expect(await restored.agents()).toEqual(['a', 'b']);
});

it('a running replica recovers its stops even if a new stop reaches the emptied etcd before its watch resumes', async () => {
  const [plane, emptied] = [await Plane.start(), await Plane.start()];
  await plane.act(stop('a'));
  await emptied.act(stop('b'));
  const after = await emptied.backup();
  const gone = (await plane.backup()).filter(({ key }) => !after.some((entry) => entry.key === key));
  await plane.store.write(
    [],
    [
      ...gone.map(({ key }) => ({ kind: 'delete', key }) as const),
      ...after.map(({ key, value }) => ({ kind: 'put', key, value }) as const),
    ],
  );
  await idle();
  expect(await plane.agents()).toEqual(['a', 'b']);
  await plane.act(resume('a'));
  await plane.act(stop('c'));
  expect(await plane.agents()).toEqual(['b', 'c']);
});

it('recovery may exceed the maximum number of stops, and the stops can still be lifted', async () => {
  const register = new StopRegister(createMemoryStore(clock), { wallMs: () => 5_000 });
  await register.act(stop('a'));
  await register.act(stop('b'));
  const stops = Array.from({ length: MAX_STOPS }, (_, at) => stop(`${at}`));
  await register.recover({ revision: 1, stops });
  expect([await register.act(stop('c')), await register.act(resume('a'))]).toEqual(['full', 'done']);
  expect(await register.stops()).toHaveLength(MAX_STOPS + 1);
});
