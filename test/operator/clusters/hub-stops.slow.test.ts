// Stops that are made at a hub, with its clusters and their sidecars, over TLS on loopback.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { applyStop, stop } from '../../../cli/stops/commands.ts';
import { toQuarantineAction } from '../../../core/runaways/quarantine.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { takeBackup } from '../../../operator/backup/backup.ts';
import { restore } from '../../../operator/backup/restore.ts';
import { MAX_STOPS, StopRegister } from '../../../operator/stops/stop-register.ts';
import { type Authority, createAuthority } from '../../certificate.ts';
import { flyball } from '../../cli/flyball.ts';
import { invoke } from '../../cli/invoke.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { createFolder } from '../../folder.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { createState } from '../../sidecar/tasks/world.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type StartOptions, type WorldReplica } from '../control-world.ts';
import { ControlClient } from '../sidecars/control-client.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { writeHubTls } from './hub-files.ts';

const clock = useVirtualTime();

const POLICY = policyOf(['{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}']);
const STOP = actionOf({}, { reason: 'incident 42' });
const RESUME = actionOf({}, { kind: 'resume' });
const CONFIRMED = { outcome: 'done', unconfirmed: [] };

const folder = createFolder();
let authority: Authority;
let settings: Record<'hub' | 'eu' | 'us', StartOptions['settings']>;

beforeAll(async () => {
  authority = await createAuthority();
  const listen = { host: '127.0.0.1', port: await findFreePort() };
  const hubUrl = new URL(`https://127.0.0.1:${listen.port}`);
  const { certFile: tlsCert, keyFile: tlsKey } = await authority.issue('hub');
  settings = {
    hub: { clusters: ['eu'], listen, tlsCert, tlsKey, tlsCa: authority.certFile },
    eu: { hubUrl, hubTls: await writeHubTls(folder, 'eu', authority) },
    us: { hubUrl, hubTls: await writeHubTls(folder, 'us', authority) },
  };
});

afterAll(() => {
  authority.remove();
  folder.remove();
});

/** Starts a replica of a control plane, on a new etcd unless `world` is given. */
async function start(name: keyof typeof settings, options: StartOptions = {}, world = new ControlWorld()) {
  const replica = await world.start(POLICY, {
    ...options,
    settings: { ...settings[name], ...options.settings },
  });
  onTestFinished(() => replica.close());
  await idle();
  return Object.assign(replica, { world, store: createMemoryStore(clock, world.keys) });
}

/** Takes a backup now. The result restores it to a new etcd. */
async function backUp({ store }: Awaited<ReturnType<typeof start>>) {
  await settled();
  const from = await takeBackup(store, clock.wallMs());
  return async (): Promise<StartOptions> => {
    const restored = createMemoryStore(clock);
    await restore({ store: restored, clock, from, spentPercent: 0, by: 'bob' });
    return { store: restored };
  };
}

const authorsAt = async ({ admin }: WorldReplica) => (await admin.stops()).map(({ by }) => by);

/** Acts as the command does, and resolves to its warnings. */
async function command({ healthPort }: WorldReplica, action: StopAction): Promise<string> {
  const warnings: string[] = [];
  await applyStop(adminClient(new URL(`http://127.0.0.1:${healthPort}`)), action, {
    err: (text) => void warnings.push(text),
  });
  return warnings.join('');
}

it('a stop at the hub denies calls in every cluster, until a resume at the hub', async () => {
  const hub = await start('hub', { settings: { clusters: ['eu', 'us'] } });
  const [eu, us] = [await start('eu'), await start('us')];
  const sidecars = [await startControlled([eu.address]), await startControlled([us.address])];
  expect(await hub.admin.stop(STOP)).toEqual(CONFIRMED);
  expect(
    await flyball(['resume', '--everything', '--control', `http://127.0.0.1:${eu.healthPort}`]),
  ).toMatchObject({
    code: 1,
    err: 'everything is stopped by ann at the hub: incident 42; to lift that stop: resume it at the hub\n',
  });
  await command(eu, { ...RESUME, origin: 'hub', hubRevision: 2 ** 50 });
  await idle();
  for (const sidecar of sidecars)
    expect((await call(sidecar)).body).toContain('Stopped by ann at the hub: incident 42.');
  expect(await hub.admin.stop(RESUME)).toEqual(CONFIRMED);
  await idle();
  for (const sidecar of sidecars) expect((await call(sidecar)).status).toBe(200);
});

it('the command names a cluster that has not confirmed, which applies the stop when it connects', async () => {
  const hub = await start('hub', { settings: { clusters: ['eu', 'us'] } });
  await start('eu');
  expect(await command(hub, STOP)).toContain('have not confirmed the stop: us\n');
  const us = await start('us');
  expect(await authorsAt(us)).toEqual(['ann at the hub']);
  await us.close();
  expect(await command(hub, RESUME)).toContain('have not confirmed the resume: us\n');
  expect(await authorsAt(await start('us', {}, us.world))).toEqual([]);
});

/** Runs in this process, because virtual time stands still for a child process. */
const stopAt = ({ healthPort }: WorldReplica, ...target: string[]) =>
  invoke(stop, [...target, '--control', `http://127.0.0.1:${healthPort}`]);

it('a stop exits with 1 until every cluster has confirmed it', async () => {
  const hub = await start('hub', { settings: { clusters: ['eu', 'us'] } });
  await start('eu');
  expect(await stopAt(hub, '--everything')).toMatchObject({
    code: 1,
    out: expect.stringContaining('\nThe stop stays in force, but not every cluster has confirmed it. '),
  });
  await start('us');
  expect(await stopAt(hub, '--everything')).toMatchObject({ code: 0, err: '' });
});

it('a cluster confirms a stop only once its sidecars have', async () => {
  const [hub, eu] = [await start('hub'), await start('eu')];
  await startControlled([eu.address]);
  const cut = new ControlClient(eu.address);
  cut.hello({ name: 'cut' });
  await settled();
  cut.close();
  expect(await stopAt(hub, '--everything')).toMatchObject({
    code: 1,
    err: expect.stringContaining('have not confirmed the stop: eu\n'),
  });
  const missed = async () => (await hub.admin.stopReach(undefined)).map(({ reach }) => reach.missed.length);
  expect(await missed()).toEqual([1]);
  // The sidecar does not hold up a stop that cannot match its calls, nor a resume.
  expect(await stopAt(hub, '--namespace', 'elsewhere')).toMatchObject({ code: 0, err: '' });
  expect(await hub.admin.stop({ ...RESUME, target: { namespace: 'elsewhere' } })).toEqual(CONFIRMED);
  await flyball(['forget', 'default/cut', '--control', `http://127.0.0.1:${eu.healthPort}`]);
  await settled();
  expect(await missed()).toEqual([0]);
});

it('any replica of the hub sees confirmations, and the replicas of a cluster record an action once', async () => {
  const [hub, eu] = [await start('hub'), await start('eu')];
  const second = await start('hub', { settings: { listen: { host: '127.0.0.1', port: 0 } } }, hub.world);
  await start('eu', {}, eu.world);
  for (const action of [STOP, RESUME]) expect(await second.admin.stop(action)).toEqual(CONFIRMED);
  expect((await eu.admin.stopHistory()).map(({ kind }) => kind)).toEqual(['stop', 'resume']);
});

it("a cluster's own stops and quarantines stay there, independent of the hub's", async () => {
  const hub = await start('hub', { settings: { clusters: ['eu', 'us'] } });
  const [eu, us] = [await start('eu'), await start('us')];
  await eu.admin.stop(
    toQuarantineAction({ runaway: '0000000a', policy: 'p', reason: '' }, 'a', clock.wallMs()),
  );
  await hub.admin.stop(STOP);
  await eu.admin.stop({ ...STOP, by: 'bob' });
  expect(await authorsAt(eu)).toEqual(['the policy p', 'ann at the hub', 'bob']);
  await hub.admin.stop(RESUME);
  expect(await Promise.all([eu, hub, us].map(authorsAt))).toEqual([['the policy p', 'bob'], [], []]);
});

it('a stop survives a restart of the cluster while the hub is down, and can be lifted after leaving the hub', async () => {
  const [hub, eu] = [await start('hub'), await start('eu')];
  await hub.admin.stop(STOP);
  await Promise.all([hub.close(), eu.close()]);
  const restarted = await start('eu', {}, eu.world);
  await settled();
  expect((await call(await startControlled([restarted.address]))).status).toBe(403);
  const alone = await start('eu', { settings: { hubUrl: undefined, hubTls: undefined } }, eu.world);
  await expect(alone.admin.stop({ ...RESUME, rights: 'namespace' })).rejects.toThrow('cluster-wide');
  await alone.admin.stop(RESUME);
  expect(await authorsAt(alone)).toEqual([]);
});

it.each(['restored', 'emptied'])(
  'a hub that was %s lifts and shortens nothing, until a resume there',
  async (loss) => {
    const [hub, eu] = [await start('hub'), await start('eu')];
    for (const action of [STOP, RESUME, { ...STOP, untilMs: clock.wallMs() + 15_000 }])
      await hub.admin.stop(action);
    const restoreHub = await backUp(hub);
    await hub.admin.stop(STOP);
    await hub.close();
    const next = await start('hub', loss === 'restored' ? await restoreHub() : {});
    await advance(15_000);
    expect(await eu.admin.stops()).toMatchObject([{ untilMs: Number.POSITIVE_INFINITY }]);
    expect(await next.admin.stop({ ...RESUME, atMs: clock.wallMs() })).toEqual(CONFIRMED);
    expect(await authorsAt(eu)).toEqual([]);
  },
);

it('a cluster that is restored while the hub is down recovers the stop from a sidecar', async () => {
  const [hub, eu] = [await start('hub'), await start('eu')];
  const options = { settings: { state: createState() } };
  const sidecar = await startControlled([eu.address], options);
  const restoreCluster = await backUp(eu);
  await hub.admin.stop(STOP);
  await idle();
  for (const part of [sidecar, eu, hub]) await part.close();
  const restored = await start('eu', await restoreCluster());
  await startControlled([restored.address], options);
  await settled();
  await restored.admin.stop(RESUME);
  expect(await authorsAt(restored)).toEqual(['ann at the hub']);
});

it('an upgrade of the hub does not activate its old stops, and says so', async () => {
  const warnings: string[] = [];
  const hub = await start('hub', { log: { ...SILENT, warn: (text) => void warnings.push(text) } });
  await new StopRegister(hub.store, clock).act(STOP);
  const eu = await start('eu');
  expect(await authorsAt(eu)).toEqual([]);
  expect(warnings.join()).toContain('applies in no cluster');
  await hub.admin.stop(STOP);
  expect(await Promise.all([hub, eu].map(authorsAt))).toEqual([['ann'], ['ann at the hub']]);
});

it('a cluster that has the maximum number of stops still applies those of the hub', async () => {
  const [hub, eu] = [await start('hub'), await start('eu')];
  for (let at = 0; at < MAX_STOPS; at++) await eu.admin.stop(actionOf({ agent: `agent-${at}` }));
  expect(await hub.admin.stop(actionOf({ agent: 'another' }))).toEqual(CONFIRMED);
});

it('a cluster whose etcd is full enforces the stop, but does not confirm it', async () => {
  const store = createMemoryStore(clock);
  const [hub, eu] = [await start('hub'), await start('eu', { store })];
  const sidecar = await startControlled([eu.address]);
  const { write } = store;
  store.write = () => Promise.reject(new Problem('EXHAUSTED', 'etcd is full'));
  expect((await hub.admin.stop(STOP)).unconfirmed).toEqual(['eu']);
  expect((await call(sidecar)).status).toBe(403);
  store.write = write;
  expect(await hub.admin.stop(STOP)).toEqual(CONFIRMED);
});

it('a cluster that the hub does not list gets no stops', async () => {
  await (await start('hub')).admin.stop(STOP);
  expect(await authorsAt(await start('us'))).toEqual([]);
});

it('lists the clusters that have confirmed each stop, and that a stop of 0.5 applies nowhere', async () => {
  const hub = await start('hub', { settings: { clusters: ['eu', 'us'] } });
  await start('eu');
  await new StopRegister(hub.store, clock).act(actionOf({ agent: 'old' }));
  await hub.admin.stop(STOP);
  const { out, err } = await flyball(['stops', '--control', `http://127.0.0.1:${hub.healthPort}`]);
  expect(out).toMatch(/agent old +- +applies nowhere *\n.*everything +- +1 of 2 clusters +incident 42\n$/);
  expect(err).toContain('the stop on agent old applies nowhere: it was created by a hub of version 0.5');
  expect(err).toContain('1 cluster did not confirm the stop in time, and may still make calls: us\n');
});
