// Real processes on a real etcd: what happens when one of them dies.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { type AddressInfo, connect, createServer } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { suspend } from '../../../e2e/suspend.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import type { ControlView } from '../../../operator/control-view.ts';
import { CLUSTER_PREFIX, readCluster } from '../../../operator/membership/cluster-layout.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { AskingSidecar } from '../../operator/sidecars/asking-sidecar.ts';
import { type Etcd, startEtcd } from '../../operator/store/etcd.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import {
  FLYBALL,
  flyball,
  nodeCommand,
  type Running,
  startFlyball,
  startOnTerminal,
  startServe,
} from '../flyball.ts';

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const LIMIT = 200;
const RULE = 'RateLimitPolicy/default/test/calls/Requests//2678400000';
const FAST_RULE = 'RateLimitPolicy/default/test/fast/Requests//60000';

type Replica = Running & { readonly name: string; readonly address: string; view(): Promise<ControlView> };

let etcd: Etcd;
let folder: Folder;
const running: Running[] = [];
beforeAll(async () => {
  etcd = await startEtcd();
  folder = createFolder({
    'policy.yaml': policyOf([
      `{name: calls, unit: Requests, rates: [{limit: ${LIMIT}, window: 744h}]}`,
      '{name: fast, unit: Requests, rates: [{limit: 60, window: 1m}]}',
    ]),
  });
});
afterEach(async () => {
  for (const { process, finished } of running.splice(0)) {
    process.kill('SIGKILL');
    await finished;
  }
});
afterAll(async () => {
  await etcd.stop();
  folder.remove();
});

const words = (name: string, { url } = etcd): string[] => [
  ...['control', '--policies', folder.path, '--etcd', url.origin, '--name', name],
  ...['--listen', '127.0.0.1:0', '--health', '127.0.0.1:0', '--actor', 'ann'],
];

async function start(name: string, given = words(name)): Promise<Replica> {
  const started = startFlyball(given);
  running.push(started);
  const said = await started.said('/metrics\n');
  const [, address = '', health = ''] = /sidecars on (\S+), metrics on (\S+)\/metrics/.exec(said) ?? [];
  const view = async (): Promise<ControlView> =>
    (await fetch(`${health}/v1/control`)).json() as Promise<ControlView>;
  return { ...started, name, address, view };
}

/** How many shards each replica serves, as one of them sees it. */
async function shares(replica: Replica): Promise<Record<string, number>> {
  const owners = (await replica.view()).shards.map(({ owner }) => owner);
  return Object.fromEntries(
    [...new Set(owners)].map((name) => [name, owners.filter((each) => each === name).length]),
  );
}

/** Returns the URL of a port that drops connection attempts, like the address of a deleted pod. */
async function startBlackHole(): Promise<URL> {
  const [file = '', ...script] = nodeCommand(
    `net.createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, function () { console.log(this.address().port) })`,
  );
  const server = startFlyball(script, { file });
  running.push(server);
  const port = Number(await server.printed('\n'));
  suspend(server.process.pid);
  // Linux queues one connection more than the backlog.
  for (const socket of [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')]) {
    onTestFinished(() => void socket.destroy());
    await once(
      socket.on('error', () => undefined),
      'connect',
    );
  }
  return new URL(`http://127.0.0.1:${port}`);
}

describe('control plane replicas', () => {
  it('keep their heap from shrinking, under the pid that the launcher had', async () => {
    const { pid } = (await start('a')).process;
    expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')).toContain('--min-semi-space-size=8');
  });

  it('never exceed a limit and keep serving when its owner is killed or a replica joins', {
    timeout: 240_000,
  }, async () => {
    const [a, b] = await Promise.all([start('a'), start('b')]);
    await until(
      () => shares(a),
      (owned) => (owned.a ?? 0) + (owned.b ?? 0) === 64 && Object.keys(owned).length === 2,
    );
    const sidecar = new AskingSidecar('asker', SHARD);
    for (const { address } of [a, b]) sidecar.connect(address);
    let granted = 0;
    const ask = async (calls: number): Promise<void> => {
      const answers = await Promise.all(Array.from({ length: calls }, () => sidecar.ask([RULE])));
      granted += answers.filter(({ kind }) => kind === 'granted').length;
    };
    await ask(50);
    expect(granted).toBe(50);
    const [owner, other] = sidecar.owner === 'a' ? [a, b] : [b, a];
    owner.process.kill('SIGKILL');
    await once(owner.process, 'exit');
    await ask(50);
    expect(granted).toBe(100);
    expect(sidecar.owner).toBe(other.name);
    const third = await start('third');
    sidecar.connect(third.address);
    await until(
      () => shares(other),
      (owned) => (owned.third ?? 0) > 10,
    );
    await ask(150);
    sidecar.close();
    // The killed owner had persisted one step (1/64 of the budget) in advance.
    expect(granted).toBeLessThanOrEqual(LIMIT);
    expect(granted).toBeGreaterThanOrEqual(LIMIT - Math.ceil(LIMIT / 64) - 1);
    expect((await flyball(['audit', 'list', '--etcd', etcd.url.origin])).out).toContain('ann');
  });

  it('keep the levels of their buckets if they are frozen until their leases expire', async () => {
    const own = await startEtcd();
    const store = createEtcdStore({ address: { urls: [own.url] }, clock: createClock() });
    const sidecar = new AskingSidecar('asker', SHARD);
    onTestFinished(() => store.close().then(() => own.stop()));
    onTestFinished(() => sidecar.close());
    const replica = await start('only', words('only', own));
    sidecar.connect(replica.address);
    expect(await sidecar.ask([FAST_RULE])).toMatchObject({ kind: 'granted' });
    suspend(replica.process.pid);
    await until(
      async () => readCluster(await store.read(CLUSTER_PREFIX)).members.size,
      (members) => members === 0,
    );
    replica.process.kill('SIGCONT');
    // A new owner would start with an empty bucket.
    const replies = await Promise.all(Array.from({ length: 50 }, () => sidecar.ask([FAST_RULE])));
    expect(replies.filter(({ kind }) => kind === 'granted')).toHaveLength(50);
    replica.process.kill('SIGTERM');
    const { code, err } = await replica.finished;
    expect(code).toBe(0);
    expect(err).toContain('lease expired while the replica was frozen or short of CPU');
    expect(err).not.toContain('etcd is unavailable');
  });

  // Kubernetes kills an operator after this time. Linux gives up a connection attempt after two minutes.
  it('exit on a signal, and so do sidecars, while their connection attempts get no response', {
    timeout: 60_000,
  }, async () => {
    const { origin, host } = await startBlackHole();
    const replica = await start(
      'only',
      words('only').map((word) => (word === etcd.url.origin ? `${origin},${word}` : word)),
    );
    const sidecar = await startServe(['--control', `http://${host},http://${replica.address}`]);
    running.push(sidecar);
    await until(
      () => replica.view(),
      ({ sidecars }) => sidecars.length === 1,
    );
    for (const { process, finished } of [sidecar, replica]) {
      process.kill('SIGTERM');
      expect((await finished).code).toBe(0);
    }
  });

  it('shut down gracefully on a signal', async () => {
    const replica = await start('only');
    await until(
      () => shares(replica),
      (owned) => owned.only === 64,
    );
    replica.process.kill('SIGTERM');
    expect((await replica.finished).code).toBe(0);
  });

  it('exit on a signal when etcd is down', async () => {
    const own = await startEtcd();
    onTestFinished(() => own.stop());
    const replica = await start('only', words('only', own));
    await until(
      () => replica.view(),
      ({ shards }) => shards.filter(({ state }) => state === 'serving').length === 64,
    );
    await own.kill();
    replica.process.kill('SIGTERM');
    expect((await replica.finished).code).toBe(0);
  });

  it('use only their etcd key prefix, as do audit and backup', async () => {
    const below = (prefix: string): string[] => ['--etcd', etcd.url.origin, '--etcd-prefix', prefix];
    const audit = async (prefix: string) => (await flyball(['audit', 'list', ...below(prefix)])).out;
    const replica = await start('apart', [...words('apart'), '--etcd-prefix', '/apart/']);
    await until(
      () => replica.view(),
      ({ policies }) => policies !== undefined,
    );
    const files = createFolder();
    onTestFinished(() => files.remove());
    const file = files.pathOf('backup');
    expect(await flyball(['backup', 'save', file, ...below('/apart/')])).toMatchObject({ code: 0 });
    expect(await audit('/moved/')).not.toContain('ann');
    await flyball(['backup', 'restore', file, '--spent-percent', '0', ...below('/moved/')]);
    expect(await audit('/moved/')).toMatch(/ann.*restored/s);
    expect(await audit('/apart/')).not.toContain('restored');
  });
});

describe('the web UI of flyball control', () => {
  const addressIn = (said: string): string => /the web UI is at (\S+)/.exec(said)?.[1] ?? '';

  const stop = async (page: string, code: string): Promise<number> => {
    const body = { on: { namespace: 'default', agent: 'looper' }, until: null, reason: '' };
    return (await sendCall(`${page}v1/page/stops`, body, { 'flyball-code': code })).status;
  };

  it('is served by each replica on loopback only, and requires the confirmation code for actions', async () => {
    const [seen, unseen] = [startOnTerminal(words('seen'), {}), startFlyball(words('unseen'))];
    running.push(unseen);
    try {
      const screen = await until(
        () => seen.printed('the code '),
        (text) => /the code \S+\s/.test(text),
      );
      const [page, other] = [addressIn(screen), addressIn(await unseen.said('the web UI is at'))];
      expect(page).not.toBe(other);
      expect((await fetch(`${other}v1/page/overview`)).status).toBe(200);
      const rebound = get(`${page}v1/page/overview`, { headers: { host: 'other.example' }, agent: false });
      expect((await once(rebound, 'response'))[0].resume().statusCode).toBe(403);
      const [, code = ''] = /the code (\S+)/.exec(screen) ?? [];
      expect([await stop(other, code), await stop(page, ''), await stop(page, code)]).toEqual([
        403, 401, 200,
      ]);
    } finally {
      seen.process.kill();
      await seen.finished;
    }
  });
});

it.each(['--listen', '--health', '--page-port'])(
  'flyball control exits when the %s port is in use',
  async (flag) => {
    const taken = createServer().listen(0, '127.0.0.1');
    await once(taken, 'listening');
    const { port } = taken.address() as AddressInfo;
    const given = [...words('late'), '--page-port', '0'];
    const address = flag === '--page-port' ? `${port}` : `127.0.0.1:${port}`;
    const { code, err } = await flyball(given.with(given.indexOf(flag) + 1, address));
    taken.close();
    // The web UI starts listening last, so the replica may already have logged its peers.
    expect([code, err.replace(/^\{.*\n/gm, '')]).toEqual([
      125,
      `flyball control: port ${port} is already in use; choose other ports with --listen, --health and --page-port\n`,
    ]);
  },
);

it.each([
  [['control'], 'missing policies'],
  [['control', '--policies', 'x'], 'missing etcd address'],
  [
    ['control', '--policies', '.', '--policies', 'a,b', '--etcd', 'http://127.0.0.1:1'],
    'cannot read --policies a,b',
  ],
  [['control', '--etcd-prefix', '/flyball/staging/'], 'is not a valid prefix'],
  [['control', 'policies/'], 'unexpected argument "policies/"'],
  [['control', '--policies', '.', '--etcd', 'http://127.0.0.1:1', '--listen', '0.0.0.0:0'], '--tls-cert'],
  [
    ['control', '--policies', 'no-folder', '--etcd', 'http://127.0.0.1:1'],
    'cannot read --policies no-folder',
  ],
])('flyball %j reports the missing setting', async (given, text) => {
  const { code, err } = await flyball(given);
  expect([code, err]).toEqual([2, expect.stringContaining(text)]);
});

it('a replica without a terminal or --confirmation warns at its start that nobody can approve', async () => {
  const [unseen, open] = await Promise.all([
    start('a'),
    start('b', [...words('b'), '--confirmation', 'none']),
  ]);
  await Promise.all([unseen.view(), open.view()]);
  await Promise.all([unseen.stop(), open.stop()]);
  expect((await unseen.finished).err).toMatch(
    /warning: nobody can approve calls.*--confirmation sha256:HASH/,
  );
  expect((await open.finished).err).not.toContain('nobody can approve');
});

it("flyball approvals without --control is not a denied call of a control plane's agent", async () => {
  const { address } = await start('a');
  const { err } = await flyball(['run', '--control', `http://${address}`, '--', FLYBALL, 'approvals']);
  expect(err).toContain('no approval requests found');
  expect(err).not.toContain('UNKNOWN_ROUTE');
});
