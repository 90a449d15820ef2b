// `flyball operator` as a process, on a real API server that is busy, or gets a new CA.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { listOf, mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePorts } from '../../../../examples/processes/free-port.ts';
import { type Running, startFlyball } from '../../../cli/flyball.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { WEBHOOKS, webhooksAt } from './webhooks.ts';

const CRDS = fileURLToPath(new URL('../../../../crds/', import.meta.url));
const POLICIES = '/apis/flyball.dev/v1alpha1/namespaces/default/ratelimitpolicies';

describe('an operator', () => {
  let server: ApiServer;
  let etcd: Etcd;
  let folder: Folder;
  let webhook: number;
  let health: number;

  const create = (path: string, body: object) => server.call({ method: 'POST', path, body });
  const probe = async (path: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${health}${path}`)).status;

  beforeAll(async () => {
    [server, etcd] = await Promise.all([startApiServer(), startEtcd()]);
    folder = createFolder({ token: server.token });
    [webhook = 0, health = 0] = await findFreePorts(2);
    server.kubectl('apply', '--server-side', '-f', CRDS);
    await untilCrdsEstablished(server);
    await create('/api/v1/namespaces', { metadata: { name: 'flyball' } });
    await create('/apis/rbac.authorization.k8s.io/v1/clusterroles', { metadata: { name: 'flyball' } });
    await create(WEBHOOKS, webhooksAt({ host: '127.0.0.1', port: webhook }));
  });
  afterAll(async () => {
    await Promise.all([server?.stop(), etcd?.stop()]);
    folder?.remove();
  });

  /** Uses a pod's in-cluster files, which take precedence over an unrelated KUBECONFIG. */
  function start(url: string): Running {
    const words = [
      ['operator', '--etcd', etcd.url.origin, '--listen', '127.0.0.1:0', '--page-listen', '127.0.0.1:0'],
      ['--health', `127.0.0.1:${health}`, '--webhook', `127.0.0.1:${webhook}`, '--advertise', '127.0.0.1:0'],
      ['--sidecar-image', 'flyball:1', '--sidecar-control', 'https://flyball.flyball.svc:15590'],
      ['--kube-api', url, '--kube-ca', server.caFile, '--kube-token', folder.pathOf('token')],
    ];
    const operator = startFlyball(words.flat(), { env: { KUBECONFIG: folder.pathOf('none') } });
    onTestFinished(async () => {
      operator.process.kill();
      await operator.finished;
    });
    return operator;
  }

  /** Starts a proxy that forwards the operator's requests unless `intercept` handles them. Resolves to its URL. */
  async function startGate(intercept: (asked: IncomingMessage, response: ServerResponse) => boolean) {
    const gate = createServer((asked, response) => {
      if (intercept(asked, response)) return;
      const options = { method: asked.method, headers: asked.headers, ca: readFileSync(server.caFile) };
      const passed = request(server.url + asked.url, options, (answer) => {
        response.writeHead(answer.statusCode ?? 500, answer.headers).flushHeaders();
        answer.pipe(response);
      });
      asked.pipe(passed.on('error', () => response.destroy()));
      response.on('close', () => passed.destroy());
    });
    await once(gate.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => gate.close().closeAllConnections());
    return `http://127.0.0.1:${(gate.address() as AddressInfo).port}`;
  }

  /** Resolves once the operator has seen a new policy and written its status. */
  async function expectStatus(name: string): Promise<void> {
    const spec = { limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit: 1, window: '1s' }] }] };
    const policy = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name }, spec };
    await until(
      () => create(POLICIES, policy),
      ({ status }) => status === 201,
    );
    const read = async () => (await server.call({ method: 'GET', path: `${POLICIES}/${name}` })).body.status;
    // The API server gives a new policy a status without conditions.
    const status = await until(read, (given) => mapOf(given).conditions !== undefined);
    expect(status).toMatchObject({ observedGeneration: 1 });
  }

  it('stays alive but unready while it gets 429 at startup, and then becomes ready', async () => {
    let isBusy = true;
    const url = await startGate((_, response) => {
      if (isBusy)
        response.writeHead(429, { 'retry-after': '1' }).end('Too many requests, please try again later.');
      return isBusy;
    });
    const operator = start(url);
    await operator.said('the API server is busy');
    expect([await probe('/healthz'), await probe('/readyz')]).toEqual([200, 503]);
    isBusy = false;
    await operator.said('listening for sidecars');
    await expectStatus('after-429');
  });

  it('injects a pod in a new namespace while its own API requests hang', async () => {
    let isStuck = false;
    // The operator's namespace watch lags behind from the start.
    const url = await startGate(({ url = '' }) => isStuck || /namespaces\?.*watch=true/.test(url));
    await start(url).said('listening for sidecars');
    await expectStatus('before-stuck');
    isStuck = true;
    await create('/api/v1/namespaces', {
      metadata: { name: 'new', labels: { 'flyball.dev/inject': 'enabled' } },
    });
    await create('/api/v1/namespaces/new/serviceaccounts', { metadata: { name: 'default' } });
    const pod = { metadata: { name: 'a' }, spec: { containers: [{ name: 'agent', image: 'agent' }] } };
    const { body } = await create('/api/v1/namespaces/new/pods', pod);
    expect(body.message).toBeUndefined();
    expect(listOf(mapOf(body.spec).initContainers).length).toBe(1);
    isStuck = false;
  });

  it('continues without a restart when the CA of the API server is replaced', async () => {
    await start(server.url).said('listening for sidecars');
    await expectStatus('old-ca');
    await server.replaceAuthority();
    await expectStatus('new-ca');
    expect(await probe('/readyz')).toBe(200);
  });
});
