// Starts this version against a real API server that stores one example of each kind of policy that earlier versions
// accepted.

import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { announcePolicies } from '../../../../cli/local-sidecar/output/policy-notes.ts';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { conditionOf } from '../../../../operator/kube/api/resource.ts';
import { startOperator } from '../../../../operator/kube/start-operator.ts';
import { RegistryReader } from '../../../../operator/registry/registry-reader.ts';
import { createEtcdStore } from '../../../../operator/store/etcd-store.ts';
import { createFolder } from '../../../folder.ts';
import { call, startControlled, startScripted } from '../../../sidecar/control/controlled.ts';
import { defaultSettings } from '../../../sidecar/defaults.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { injectionSettings } from '../../inject/settings.ts';
import { startEtcd } from '../../store/etcd.ts';
import { type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { WEBHOOKS, webhooksAt } from './webhooks.ts';

const POLICIES = '/apis/flyball.dev/v1alpha1/namespaces/default/ratelimitpolicies';

const forbidding = (match: object) => ({
  limits: [{ name: 'a', match, unit: 'Requests', rates: [{ limit: 0, window: '1h' }] }],
});

/** Each outdated spec, with a substring of its expected message. */
const OUTDATED: Readonly<Record<string, readonly [spec: object, fix: string]>> = {
  quotes: [{ restrictedTools: ['“delete_*”'] }, 'use "delete_*"'],
  dash: [{ restrictedTools: ['delete–file'] }, 'use "delete-file"'],
  invisible: [{ restrictedTools: ['delete\u200b_*'] }, 'U+200B'],
  'look-alike': [{ restrictedTools: ['d\u0435lete_*'] }, 'U+0435'],
  accent: [{ restrictedTools: ['lo\u0308schen'] }, 'U+0308'],
  upstream: [forbidding({ upstreams: ['OpenAI'] }), 'use "openai"'],
  kind: [forbidding({ when: 'call.kind == "http"' }), 'did you mean HTTP?'],
  zone: [
    {
      limits: [
        { name: 'a', per: ['pod'], unit: 'Requests', budget: { limit: 9, period: 'Day', timeZone: 'PST' } },
      ],
    },
    'such as America/Los_Angeles',
  ],
};

const OTHERS = {
  // An unreadable policy denies the agents that it selects.
  unreadable: { ...forbidding({ when: 'call.kind ==' }), selector: { matchLabels: { app: 'other' } } },
  clean: { restrictedTools: ['rm'] },
};

async function storePolicies(server: ApiServer): Promise<void> {
  server.kubectl(
    'apply',
    '--server-side',
    '-f',
    fileURLToPath(new URL('../../../../crds/', import.meta.url)),
  );
  await untilCrdsEstablished(server);
  const specs = [
    ...Object.entries(OUTDATED).map(([name, [spec]]) => [name, spec]),
    ...Object.entries(OTHERS),
  ];
  for (const [name, spec] of specs) {
    const body = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name }, spec };
    expect((await server.call({ method: 'POST', path: POLICIES, body })).status).toBe(201);
  }
}

/** Resolves to the operator's logged warnings and its registry. */
async function upgrade(server: ApiServer) {
  const [etcd, port, host] = [await startEtcd(), await findFreePort(), '127.0.0.1'];
  const folder = createFolder({ token: server.token });
  const store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
  onTestFinished(async () => {
    await store.close();
    await etcd.stop();
    folder.remove();
  });
  for (const path of ['/api/v1/namespaces', '/apis/rbac.authorization.k8s.io/v1/clusterroles'])
    await server.call({ method: 'POST', path, body: { metadata: { name: 'flyball' } } });
  await server.call({ method: 'POST', path: WEBHOOKS, body: webhooksAt({ host, port }) });
  const logged: string[] = [];
  const free = { host, port: 0 };
  const operator = await startOperator({
    clock: testClock(),
    log: { ...SILENT, warn: (_, fields) => void logged.push(String(fields?.problem)) },
    etcd: { urls: [etcd.url] },
    injection: injectionSettings(),
    settings: {
      kubeToken: folder.pathOf('token'),
      kubeCa: server.caFile,
      kubeApi: new URL(server.url),
      listen: free,
      advertise: free,
      health: free,
      webhook: { host, port },
      ownEtcd: undefined,
      injectWithoutEtcd: true,
      fences: new Map(),
      service: 'flyball',
      namespace: 'flyball',
      name: 'upgraded',
    },
  });
  onTestFinished(() => operator.close());
  return { logged, registry: new RegistryReader(store) };
}

/** A sidecar that gets these documents, and its startup output. */
async function startSidecarWith(documents: readonly string[]) {
  const control = await startScripted('');
  // The owner needs only the budget; it parses its own policies as new ones.
  const budget = documents
    .filter((text) => text.includes('PST'))
    .join()
    .replace('PST', 'UTC');
  await control.publish(budget, documents);
  const said: string[] = [];
  const settings = { ...defaultSettings(), control: { addresses: [control.address], isEncrypted: false } };
  const terminal = { err: (text: string) => void said.push(text) } as never;
  const policiesChanged = announcePolicies({ settings, terminal });
  const sidecar = await startControlled([control.address], {
    policiesChanged,
    workload: { tenant: 'default' },
    upstreams: { web: '/tools' },
  });
  return { sidecar, said };
}

it('an upgraded cluster keeps legacy policies with a warning, and rejects them when edited', async () => {
  const server = await startApiServer();
  onTestFinished(() => server.stop());
  await storePolicies(server);
  const { logged, registry } = await upgrade(server);
  const acceptedOf = (name: string) =>
    until(
      async () =>
        conditionOf(
          mapOf((await server.call({ method: 'GET', path: `${POLICIES}/${name}` })).body.status),
          'Accepted',
        ),
      ({ status }) => status !== undefined,
    );
  const edit = (name: string, body: object) =>
    server.call({
      method: 'PATCH',
      path: `${POLICIES}/${name}`,
      contentType: 'application/merge-patch+json',
      body,
    });

  const published = await until(
    () => registry.read(),
    (reading) => reading !== undefined,
  );
  const { sidecar, said } = await startSidecarWith(published?.policies.documents ?? []);
  const statusOf = async (tool: string) => (await fetch(`${sidecar.url}/upstream/web/${tool}`)).status;
  expect([(await call(sidecar)).status, await statusOf('delete_file'), await statusOf('rm')]).toEqual([
    200, 200, 403,
  ]);
  expect(await (await fetch(`${sidecar.url}/v1/limits`)).text()).toMatch(/"timeZone": ?"UTC"/);

  expect(await acceptedOf('unreadable')).toMatchObject({ status: 'False', reason: 'InvalidExpression' });
  await until(
    () => edit('clean', { metadata: { labels: { a: 'b' } } }),
    ({ status }) => status === 200,
  );
  for (const [name, [, fix]] of Object.entries(OUTDATED)) {
    const message = expect.stringContaining(fix);
    expect(await acceptedOf(name)).toMatchObject({ status: 'True', message });
    expect([logged, said]).toEqual([expect.arrayContaining([message]), expect.arrayContaining([message])]);
    expect((await edit(name, { metadata: { labels: { a: 'b' } } })).status).toBe(200);
    expect((await edit(name, { spec: { priority: 'High' } })).body).toMatchObject({
      status: 'Failure',
      message,
    });
  }
}, 120_000);
