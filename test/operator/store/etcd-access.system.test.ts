// Authentication and authorization with etcd.

import { copyFileSync } from 'node:fs';
import { Etcd3, Range } from 'etcd3';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { type Clock, createClock } from '../../../lib/runtime/clock.ts';
import { Secret } from '../../../lib/runtime/secret.ts';
import { writeHostPort } from '../../../lib/runtime/setting-parsers.ts';
import type { EtcdAddress } from '../../../operator/store/etcd-client.ts';
import { ETCD_SETTINGS, toEtcdAddress } from '../../../operator/store/etcd-settings.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import { KEY_PREFIX, type Store } from '../../../operator/store/store.ts';
import { type Certificate, createCertificate } from '../../certificate.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { until } from '../../sidecar/until.ts';
import { type Etcd, startEtcd } from './etcd.ts';
import { WatchLog } from './watch-log.ts';

function open(address: EtcdAddress): Store {
  const store = createEtcdStore({ address, clock: createClock() });
  onTestFinished(() => store.close());
  return store;
}

type EtcdSettings = Parameters<typeof toEtcdAddress>[0];

function byFiles(settings: Partial<EtcdSettings>): EtcdAddress {
  const none = { etcd: undefined, etcdCa: undefined, etcdCert: undefined, etcdKey: undefined };
  const address = toEtcdAddress({
    ...none,
    etcdPrefix: KEY_PREFIX,
    etcdUser: undefined,
    etcdPassword: undefined,
    ...settings,
  });
  if (address === undefined) throw new Error('the test names no etcd');
  return address;
}

function filesOf({ certFile, keyFile }: Certificate): Pick<EtcdSettings, 'etcdCert' | 'etcdKey'> {
  return { etcdCert: certFile, etcdKey: keyFile };
}

describe('an etcd that requires client certificates', () => {
  let folder: Folder;
  beforeAll(() => {
    folder = createFolder();
  });
  afterAll(() => folder.remove());

  it("accepts the operator's certificate, and a renewed one as soon as it exists", async () => {
    const create = (name: string): Promise<Certificate> => createCertificate(folder, name, 'IP:127.0.0.1');
    const [right, wrong, own] = await Promise.all([create('right'), create('wrong'), create('own')]);
    const flags = ['--cert-file', right.certFile, '--key-file', right.keyFile, '--client-cert-auth'];
    const running = await startEtcd([...flags, '--trusted-ca-file', right.certFile], 'https');
    onTestFinished(() => running.stop());
    const etcd = [running.url];
    const store = open(byFiles({ etcd, etcdCa: right.certFile, ...filesOf(own) }));
    const strangers = [
      open({ urls: etcd }),
      open(byFiles({ etcd, etcdCa: wrong.certFile, ...filesOf(right) })),
      store,
    ];
    const refusal = { status: 'rejected', reason: { code: 'UNAVAILABLE' } };
    expect(await Promise.allSettled(strangers.map((each) => each.read('/')))).toMatchObject([
      refusal,
      refusal,
      refusal,
    ]);
    copyFileSync(right.certFile, own.certFile);
    copyFileSync(right.keyFile, own.keyFile);
    expect((await store.read('/')).entries).toEqual([]);
    const none = byFiles({ etcd, etcdCa: right.certFile, etcdCert: '/none', etcdKey: own.keyFile });
    await expect(open(none).read('/')).rejects.toMatchObject({
      code: 'INVALID',
      message: expect.stringContaining('failed to read /none'),
    });
  });
});

/** Starts etcd with the user `flyball`, who may read and write only our keys. */
async function startWithUsers(): Promise<Etcd> {
  // On a busy machine, hashing at the default bcrypt cost exceeds the request deadline.
  const etcd = await startEtcd(['--bcrypt-cost', '4']);
  const admin = new Etcd3({ hosts: etcd.url.origin });
  onTestFinished(async () => {
    admin.close();
    await etcd.stop();
  });
  await (await admin.user('root').create('root')).addRole(await admin.role('root').create());
  const role = await admin.role('flyball').create();
  await role.grant({ permission: 'Readwrite', range: Range.prefix(KEY_PREFIX) });
  await (await admin.user('flyball').create('right')).addRole(role);
  await admin.auth.authEnable();
  return etcd;
}

describe('an etcd on IPv6', () => {
  it.each(['::1', '127.0.0.1'])("is reachable at %s when configured like the chart's etcd", async (host) => {
    const folder = createFolder();
    onTestFinished(() => folder.remove());
    const { certFile, keyFile } = await createCertificate(folder, 'etcd', `IP:${host}`);
    const port = await findFreePort('::');
    const tls = ['--cert-file', certFile, '--key-file', keyFile];
    const running = await startEtcd([...tls, '--listen-client-urls', `https://0.0.0.0:${port}`], 'https');
    onTestFinished(() => running.stop());
    const parsed = ETCD_SETTINGS.etcd.parser.parse(`https://${writeHostPort({ host, port })}`);
    const store = open(byFiles({ etcd: parsed.kind === 'valid' ? parsed.value : [], etcdCa: certFile }));
    await expect.poll(() => store.read(KEY_PREFIX), { timeout: 40_000 }).toMatchObject({ entries: [] });
  });
});

describe('an etcd that requires a password', () => {
  it('is reported as healthy even though only the root user can compact it', async () => {
    const { url } = await startWithUsers();
    const user = { name: 'flyball', password: new Secret('right') };
    const clock = createClock();
    const kinds = new WatchLog<string>();
    // The store sets a timer after each check of etcd, and compacts in each check after the first.
    const after: Clock['after'] = (delayMs, action) => {
      kinds.record(store.health.kind);
      return clock.after(delayMs, action);
    };
    const store = createEtcdStore({
      address: { urls: [url], user },
      clock: { ...clock, after },
      historyMs: 0,
    });
    onTestFinished(() => store.close());
    await kinds.reached((kind) => kind === 'well');
    const first = kinds.all.length;
    await kinds.received(first + 2);
    expect([...new Set(kinds.all.slice(first))]).toEqual(['well']);
  });

  it('accepts the correct password, including for streams and leases', async () => {
    const etcd = await startWithUsers();
    const urls = [etcd.url];
    const unknown = { code: 'UNAUTHENTICATED', message: expect.stringContaining('check the user, password') };
    await expect(open({ urls: [etcd.url] }).read(KEY_PREFIX)).rejects.toMatchObject(unknown);
    const stranger = open({ urls, user: { name: 'flyball', password: new Secret('wrong') } });
    await expect(stranger.read(KEY_PREFIX)).rejects.toMatchObject(unknown);
    const store = open({ urls, user: { name: 'flyball', password: new Secret('right') } });
    await expect(store.read('/registry/')).rejects.toMatchObject({ code: 'FORBIDDEN' });
    const seen = new WatchLog<string>();
    onTestFinished(
      store.watch(KEY_PREFIX, ({ entries }) => seen.record(entries.map(({ value }) => value).join())),
    );
    const lease = await store.lease(5_000, () => undefined);
    const grantedMs = lease.safeUntilMs;
    await store.write([], [{ kind: 'put', key: `${KEY_PREFIX}a`, value: '1', lease }]);
    await seen.reached((values) => values === '1');
    await until(
      () => lease.safeUntilMs,
      (safeUntilMs) => safeUntilMs > grantedMs,
    );
    await until(
      () => store.health.kind,
      (kind) => kind === 'well',
    );
  });
});
