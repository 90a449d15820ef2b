// Tests the operators of two clusters, each with a real API server, that are configured with the same etcd.

import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { takeBackup } from '../../../../operator/backup/backup.ts';
import { restore } from '../../../../operator/backup/restore.ts';
import type { ControlView } from '../../../../operator/control-view.ts';
import { startOperator } from '../../../../operator/kube/start-operator.ts';
import { entriesOf, readAuditLog } from '../../../../operator/registry/audit-log.ts';
import { createEtcdStore } from '../../../../operator/store/etcd-store.ts';
import type { Store } from '../../../../operator/store/store.ts';
import { createFolder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { injectionSettings } from '../../inject/settings.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';

const CRDS = fileURLToPath(new URL('../../../../crds/', import.meta.url));
const HOST = '127.0.0.1';
const FREE = { host: HOST, port: 0 };
const clock = createClock();

let a: ApiServer;
let b: ApiServer;
let etcd: Etcd;
const open: { close(): unknown }[] = [];

/** A cluster with one policy of this name. */
async function startCluster(name: string): Promise<ApiServer> {
  const server = await startApiServer(['--disable-admission-plugins', 'ServiceAccount']);
  server.kubectl('apply', '--server-side', '-f', CRDS);
  await untilCrdsEstablished(server);
  const post = async (path: string, body: object) =>
    expect(await server.call({ method: 'POST', path, body })).toMatchObject({ status: 201 });
  for (const path of ['/api/v1/namespaces', '/apis/rbac.authorization.k8s.io/v1/clusterroles'])
    await post(path, { metadata: { name: 'flyball' } });
  await post('/apis/flyball.dev/v1alpha1/clusterratelimitpolicies', {
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'ClusterRateLimitPolicy',
    metadata: { name },
    spec: { restrictedTools: ['rm'] },
  });
  return server;
}

async function start(server: ApiServer, name: string, prefix: string) {
  const port = await findFreePort();
  const folder = createFolder({ token: server.token });
  const logged: unknown[] = [];
  const { close } = await startOperator({
    clock: testClock(),
    log: {
      ...SILENT,
      error: (message, fields) =>
        void (message.includes('may not use this etcd') && logged.push(fields?.problem)),
    },
    etcd: { urls: [etcd.url], prefix },
    injection: injectionSettings(),
    settings: {
      name,
      namespace: 'flyball',
      service: 'flyball',
      ownEtcd: undefined,
      injectWithoutEtcd: true,
      fences: new Map(),
      listen: FREE,
      advertise: FREE,
      webhook: FREE,
      health: { host: HOST, port },
      kubeApi: new URL(server.url),
      kubeCa: server.caFile,
      kubeToken: folder.pathOf('token'),
    },
  });
  open.push({ close: () => close().then(() => folder.remove()) });
  const get = (path: string) => fetch(`http://${HOST}:${port}${path}`);
  const view = async () => (await (await get('/v1/control')).json()) as ControlView;
  const isReady = async (): Promise<boolean> => (await get('/readyz')).ok;
  await until(async () => (await view()).store === 'foreign' || (await isReady()), Boolean);
  return { close, logged, get, view, isReady };
}

function storeAt(prefix: string): Store {
  const store = createEtcdStore({ address: { urls: [etcd.url], prefix }, clock });
  open.push(store);
  return store;
}

/** Resolves once the audit record below this prefix names exactly these policies, in order. */
const recorded = (prefix: string, ...names: readonly string[]) => {
  const store = storeAt(prefix);
  return until(
    async () => entriesOf(await readAuditLog(store)).flatMap(({ changes }) => changes),
    (changes) => changes.map(({ policy }) => policy.split('/')[1]).join() === names.join(),
  );
};

beforeAll(async () => {
  [a, b, etcd] = await Promise.all([startCluster('a'), startCluster('b'), startEtcd()]);
}, 180_000);
afterEach(() => Promise.all(open.splice(0).map((each) => each.close())));
afterAll(() => Promise.all([a?.stop(), b?.stop(), etcd?.stop()]));

describe('two clusters on one etcd', () => {
  it('do not share keys: the second cluster is refused with an explanation until it has its own prefix', async () => {
    const first = await start(a, 'a-old', '/flyball/');
    await recorded('/flyball/', 'a');
    await first.close();
    const second = await start(b, 'b-old', '/flyball/');
    const uid = a.kubectl('get', 'namespace', 'kube-system', '-o', 'jsonpath={.metadata.uid}');
    const reason = expect.stringMatching(`another installation \\(cluster ${uid}\\).*etcd\\.prefix.*etcd$`);
    const readiness = await second.get('/readyz');
    const checks = (await readiness.text()).trim().split('\n');
    expect(readiness.status).toBe(503);
    expect(checks.map((line) => JSON.parse(line))).toContainEqual({
      name: 'etcd',
      ok: false,
      detail: reason,
    });
    expect([second.logged, (await second.view()).storeProblem]).toEqual([[reason], reason]);

    const both = await Promise.all([start(a, 'a-new', '/flyball/'), start(b, 'b-new', '/staging/')]);
    expect(await Promise.all(both.map(({ isReady }) => isReady()))).toEqual([true, true]);
    await Promise.all([recorded('/flyball/', 'a'), recorded('/staging/', 'b')]);
  });

  it('can transfer data by a restore, after which the first cluster is refused', async () => {
    const old = await start(a, 'a-old', '/moved/');
    await recorded('/moved/', 'a');
    await old.close();
    const store = storeAt('/moved/');
    const from = await takeBackup(store, clock.wallMs());
    await restore({ store, clock, from, spentPercent: 0, by: 'ann' });
    await start(b, 'b-new', '/moved/');
    await recorded('/moved/', 'a', 'b', 'a');
    expect(await (await start(a, 'a-new', '/moved/')).isReady()).toBe(false);
  });
});
