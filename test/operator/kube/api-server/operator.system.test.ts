// An operator on a real API server without nodes: its behaviour as seen by users and pods.

import { once } from 'node:events';
import { request as httpsRequest } from 'node:https';
import { networkInterfaces } from 'node:os';
import { fileURLToPath } from 'node:url';
import { Metadata, status } from '@grpc/grpc-js';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { listOf, mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createTlsChannel } from '../../../../lib/runtime/grpc-tls.ts';
import { digestOfLabels } from '../../../../lib/wire/pod-labels.ts';
import { conditionOf } from '../../../../operator/kube/api/resource.ts';
import { CHANGED_BY } from '../../../../operator/kube/policies/changed-by.ts';
import { startOperator } from '../../../../operator/kube/start-operator.ts';
import { AUDIT_PREFIX, readEntry } from '../../../../operator/registry/registry-layout.ts';
import { readRegisters } from '../../../../operator/sidecars/register-layout.ts';
import { createEtcdStore } from '../../../../operator/store/etcd-store.ts';
import type { Store } from '../../../../operator/store/store.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { call, startControlled } from '../../../sidecar/control/controlled.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { injectionSettings } from '../../inject/settings.ts';
import { ControlClient } from '../../sidecars/control-client.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiRequest, type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { startLaterWebhook } from './later-webhook.ts';
import { WEBHOOKS, webhooksAt } from './webhooks.ts';

const CRDS = fileURLToPath(new URL('../../../../crds/', import.meta.url));
/** Some clusters are IPv6-only, so use IPv6 if this machine supports it. */
const LOOPBACK = (networkInterfaces().lo ?? []).some(({ family }) => family === 'IPv6') ? '::1' : '127.0.0.1';
const EVERYWHERE = { host: '*', port: 0 };

const POLICIES = '/apis/flyball.dev/v1alpha1/namespaces/agents/ratelimitpolicies';
const CALLS = `${POLICIES}/calls`;
const PODS = '/api/v1/namespaces/agents/pods';
const AGENT = { containers: [{ name: 'agent', image: 'agent' }] };
const AUDIENCE = 'flyball.dev/control-plane';

const policyOf = (limit: number, annotations = {}): object => ({
  apiVersion: 'flyball.dev/v1alpha1',
  kind: 'RateLimitPolicy',
  metadata: { name: 'calls', annotations },
  spec: { limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit, window: '1s' }] }] },
});

describe('an operator', () => {
  let server: ApiServer;
  let etcd: Etcd;
  let store: Store;
  let folder: Folder;
  /** The webhook port. */
  let port: number;
  let operator: Awaited<ReturnType<typeof startOperator>>;
  const clients: ControlClient[] = [];

  /** Rejects if the API server does. This process also serves the webhooks, so it must not block on kubectl. */
  async function ask(request: ApiRequest): Promise<Record<string, unknown>> {
    const { status: code, body } = await server.call(request);
    if (code >= 300) throw new Error(String(body.message));
    return body;
  }

  beforeAll(async () => {
    [server, etcd] = await Promise.all([startApiServer(), startEtcd()]);
    folder = createFolder({ token: server.token });
    store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
    port = await findFreePort();
    server.kubectl('apply', '--server-side', '-f', CRDS);
    await untilCrdsEstablished(server);
    for (const name of ['flyball', 'agents', 'trials']) {
      const labels = { 'flyball.dev/inject': 'enabled' };
      await ask({ method: 'POST', path: '/api/v1/namespaces', body: { metadata: { name, labels } } });
      const path = `/api/v1/namespaces/${name}/serviceaccounts`;
      await ask({ method: 'POST', path, body: { metadata: { name: 'default' } } });
    }
    const roles = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
    await ask({ method: 'POST', path: roles, body: { metadata: { name: 'flyball' } } });
    await ask({ method: 'POST', path: WEBHOOKS, body: webhooksAt({ host: LOOPBACK, port }) });
    operator = await startOperator({
      clock: testClock(),
      settings: {
        name: 'operator-1',
        namespace: 'flyball',
        service: 'flyball',
        ownEtcd: undefined,
        injectWithoutEtcd: true,
        fences: new Map(),
        listen: EVERYWHERE,
        advertise: { host: LOOPBACK, port: 0 },
        health: EVERYWHERE,
        webhook: { host: '*', port },
        kubeApi: new URL(server.url),
        kubeCa: server.caFile,
        kubeToken: folder.pathOf('token'),
      },
      injection: injectionSettings(),
      etcd: { urls: [etcd.url] },
      log: SILENT,
    });
    // The API server takes a moment to trust the certificate that the operator published.
    await until(
      () => server.call({ method: 'POST', path: `${POLICIES}?dryRun=All`, body: policyOf(1, {}) }),
      ({ body }) => CHANGED_BY in mapOf(mapOf(body.metadata).annotations),
    );
  });
  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });
  afterAll(async () => {
    await operator?.close();
    await store?.close();
    await Promise.all([server?.stop(), etcd?.stop()]);
    folder?.remove();
  });

  const statusOf = async () => mapOf((await ask({ method: 'GET', path: CALLS })).status);

  const enforced = (reason: string) =>
    until(
      async () => conditionOf(await statusOf(), 'Enforced'),
      (condition) => condition.reason === reason,
    );

  /** The author of each audit log entry. */
  const record = async (): Promise<readonly unknown[]> => {
    const { entries } = await store.read(AUDIT_PREFIX);
    return entries.flatMap(({ value }) => readEntry(value)?.changes.map(({ by }) => by) ?? []);
  };

  it('records who changed and deleted a policy, ignoring forged authorship', async () => {
    const merge = { method: 'PATCH', path: CALLS, contentType: 'application/merge-patch+json' } as const;
    const forged = { [CHANGED_BY]: 'eve (generation 1)' };
    await ask({ as: 'ann', method: 'POST', path: POLICIES, body: policyOf(1, forged) });
    await until(record, (people) => people.length === 1);
    const annotations = { [CHANGED_BY]: 'ann (generation 2)' };
    await ask({ as: 'eve', ...merge, body: { metadata: { annotations } } });
    await ask({ as: 'bob', ...merge, body: { spec: { mode: 'Shadow' } } });
    await until(record, (people) => people.length === 2);
    await ask({ as: 'eve', method: 'DELETE', path: `${CALLS}?dryRun=All` });
    await ask({ as: 'dan', method: 'DELETE', path: POLICIES });
    expect(await until(record, (people) => people.length === 3)).toEqual(['ann', 'bob', 'dan']);
  });

  it('records who created a policy with generateName', async () => {
    const body = { ...policyOf(1), metadata: { generateName: 'trial-' } };
    const { metadata } = await ask({ as: 'fay', method: 'POST', path: POLICIES, body });
    await until(record, (people) => people.length === 4);
    await ask({ as: 'gus', method: 'DELETE', path: `${POLICIES}/${mapOf(metadata).name}` });
    expect((await until(record, (people) => people.length === 5)).slice(3)).toEqual(['fay', 'gus']);
  });

  it('reports the status of a policy without conflicting with a user who applies it', async () => {
    const apply = (limit: number) =>
      ask({
        method: 'PATCH',
        path: `${CALLS}?fieldManager=kubectl`,
        body: policyOf(limit),
        contentType: 'application/apply-patch+yaml',
      });
    await apply(1);
    await enforced('NoPods');
    await apply(2);
    const isNew = (told: Readonly<Record<string, unknown>>): boolean =>
      told.observedGeneration === 2 && conditionOf(told, 'Published').status === 'True';
    expect(await until(statusOf, isNew)).toMatchObject({ targets: { pods: 0 } });
  });

  it("confirms a policy's status, so kubectl get shows the confirmation time and the most utilized limit", async () => {
    const status = await until(statusOf, ({ fullestLimit }) => fullestLimit !== undefined);
    expect(status).toMatchObject({ observedGeneration: 2, fullestLimit: { name: 'calls', usedPercent: 0 } });
    expect(server.kubectl('get', 'frlp', '-n', 'agents')).toMatch(
      /REASON +CONFIRMED +FULLEST +USED% +AGE +WARNING +EXHAUSTED\ncalls +Enforce +Unknown +0 +NoPods +\w+s +calls +0 /,
    );
  });

  /** Creates a pod and marks its containers as running, as kubelet would. */
  async function run(name: string, nodeName?: string): Promise<Record<string, unknown>> {
    const pod = await ask({
      method: 'POST',
      path: PODS,
      body: { metadata: { name }, spec: { ...AGENT, nodeName } },
    });
    const [sidecar] = listOf(mapOf(pod.spec).initContainers).map(mapOf);
    const container = { name: sidecar?.name, image: '', imageID: '', ready: true, restartCount: 0 };
    const running = { phase: 'Running', initContainerStatuses: [{ ...container, state: { running: {} } }] };
    await ask({
      method: 'PATCH',
      path: `${PODS}/${name}/status`,
      body: { status: running },
      contentType: 'application/merge-patch+json',
    });
    return pod;
  }

  /** Requests a token as kubelet does, bound to the pod if one is given. */
  async function tokenOf(pod: Record<string, unknown> | undefined, audience: string): Promise<string> {
    const { name, uid } = mapOf(pod?.metadata);
    const boundObjectRef = { kind: 'Pod', apiVersion: 'v1', name, uid };
    const answer = await ask({
      method: 'POST',
      path: '/api/v1/namespaces/agents/serviceaccounts/default/token',
      body: { spec: { audiences: [audience], ...(pod !== undefined && { boundObjectRef }) } },
    });
    return String(mapOf(answer.status).token);
  }

  async function connect(token: string, name: string): Promise<ControlClient> {
    const path = '/api/v1/namespaces/agents/configmaps/flyball-ca';
    const { data } = await ask({ method: 'GET', path });
    const ca = Buffer.from(String(mapOf(data)['ca.crt']));
    const metadata = new Metadata();
    metadata.set('authorization', `Bearer ${token}`);
    const channel = createTlsChannel(LOOPBACK, { ca, own: undefined });
    const client = new ControlClient(operator.address, { metadata, channel });
    clients.push(client);
    client.hello({ instance: `run-of-${name}`, namespace: 'agents', name });
    return client;
  }

  it('identifies sidecars by pod and reports a policy as enforced once every sidecar has it', async () => {
    const pod = await run('a');
    await enforced('WaitingForSidecars');
    const [token, unused] = [await tokenOf(pod, AUDIENCE), await tokenOf(pod, AUDIENCE)];
    const sidecar = await connect(token, 'a');
    const { revision } = await sidecar.hear('policies');
    sidecar.say({ case: 'policiesApplied', value: { revision } });
    await enforced('Enforced');
    sidecar.say({ case: 'policiesApplied', value: { revision, problem: 'it cannot read one' } });
    await enforced('SidecarsOutdated');
    const refused = [
      await connect(token, 'b'),
      await connect(await tokenOf(pod, 'https://kubernetes.default.svc'), 'a'),
      await connect(await tokenOf(undefined, AUDIENCE), 'a'),
    ];
    const codes = await Promise.all(refused.map(async ({ ended }) => (await ended).code));
    expect(codes).toEqual([status.PERMISSION_DENIED, status.UNAUTHENTICATED, status.UNAUTHENTICATED]);
    await ask({ method: 'DELETE', path: `${PODS}/a?gracePeriodSeconds=0` });
    await sidecar.ended;
    await enforced('NoPods');
    expect((await (await connect(unused, 'a')).ended).code).toBe(status.UNAUTHENTICATED);
  });

  const label = (path: string, labels: object) =>
    ask({
      method: 'PATCH',
      path,
      body: { metadata: { labels } },
      contentType: 'application/merge-patch+json',
    });

  /**
   * Creates a policy that is deleted after the test. Returns a function that waits until its `Enforced` condition has a
   * given reason.
   */
  async function create(kind: string, name: string, spec: object) {
    const path =
      kind === 'RateLimitPolicy' ? POLICIES : '/apis/flyball.dev/v1alpha1/clusterratelimitpolicies';
    await ask({ method: 'POST', path, body: { ...policyOf(1), kind, metadata: { name }, spec } });
    const own = `${path}/${name}`;
    onTestFinished(async () => void (await ask({ method: 'DELETE', path: own })));
    const read = async () => conditionOf(mapOf((await ask({ method: 'GET', path: own })).status), 'Enforced');
    return (reason: string) => until(read, (condition) => condition.reason === reason);
  }

  /**
   * Each test needs its own name. An identical policy counts as published until its predecessor's deletion is, and then
   * gets a newer revision than the one that a scripted sidecar has acknowledged.
   */
  const createQuarantine = (pod: string) =>
    create('RateLimitPolicy', `quarantine-${pod}`, {
      selector: { matchLabels: { quarantine: 'true' } },
      stops: [{ allCalls: true }],
    });

  /** Creates a running pod that is deleted after the test, and returns its token. */
  async function runForTest(name: string): Promise<string> {
    const pod = await run(name);
    onTestFinished(
      async () => void (await ask({ method: 'DELETE', path: `${PODS}/${name}?gracePeriodSeconds=0` })),
    );
    return tokenOf(pod, AUDIENCE);
  }

  /** The open watches of pods and namespaces, as the API server counts them. */
  const watches = (): readonly string[] =>
    server
      .kubectl('get', '--raw', '/metrics')
      .split('\n')
      .filter((line) => /^apiserver_longrunning_requests.*resource="(pods|namespaces)".*WATCH/.test(line));

  it('pushes pod and namespace label changes to a sidecar, overriding its startup labels, without a new watch', async () => {
    const before = watches();
    const quarantine = await createQuarantine('late');
    const free = await create('ClusterRateLimitPolicy', 'free', {
      namespaceSelector: { matchLabels: { tier: 'free' } },
      limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit: 0, window: '1h' }] }],
    });
    folder.write('pod-token', await runForTest('late'));
    const { data } = await ask({ method: 'GET', path: '/api/v1/namespaces/agents/configmaps/flyball-ca' });
    folder.write('ca', String(mapOf(data)['ca.crt']));
    const sidecar = await startControlled([], {
      workload: { tenant: 'agents', pod: 'late' },
      settings: {
        namespace: 'agents',
        labels: new Map([['quarantine', 'true']]),
        control: { addresses: [operator.address], isEncrypted: true },
        controlCa: folder.pathOf('ca'),
        controlToken: folder.pathOf('pod-token'),
      },
    });
    const reason = async () => (await call(sidecar)).headers.get('flyball-reason');
    await until(reason, (given) => given === null);
    await label(`${PODS}/late`, { quarantine: 'true' });
    await quarantine('Enforced');
    expect(await reason()).toBe('STOPPED');
    await label(`${PODS}/late`, { quarantine: null });
    await until(reason, (given) => given === null);
    await label('/api/v1/namespaces/agents', { tier: 'free' });
    await free('Enforced');
    expect((await call(sidecar)).status).toBe(403);
    await label('/api/v1/namespaces/agents', { tier: 'paid' });
    await until(reason, (given) => given === null);
    expect([before.length, watches()]).toEqual([2, before]);
  });

  it("reports a policy as enforced only after the sidecar has applied the label in the policy's selector", async () => {
    const quarantine = await createQuarantine('slow');
    await quarantine('NoPods');
    const sidecar = await connect(await runForTest('slow'), 'slow');
    const { revision } = await sidecar.hear('policies', ({ documents }) =>
      documents.some((text) => text.includes('quarantine-slow')),
    );
    sidecar.say({ case: 'policiesApplied', value: { revision } });
    await enforced('Enforced');
    await label(`${PODS}/slow`, { quarantine: 'true' });
    await quarantine('WaitingForSidecars');
    const sent = await sidecar.hear('labels', ({ pod }) => pod?.labels.quarantine === 'true');
    const digest = digestOfLabels({
      labels: sent.pod?.labels ?? {},
      namespaceLabels: sent.namespace?.labels ?? {},
    });
    sidecar.say({ case: 'labelsApplied', value: { digest, changedAtMs: 1n } });
    await quarantine('Enforced');
    sidecar.say({ case: 'labelsApplied', value: { digest: 'x'.repeat(1_000), changedAtMs: 2n } });
    expect((await sidecar.ended).code).toBe(status.INVALID_ARGUMENT);
  });

  it('treats a force-deleted pod as dead only once its node is Ready or gone', async () => {
    const startOn = async (name: string, ready: string): Promise<ControlClient> => {
      const node = { metadata: { name }, status: { conditions: [{ type: 'Ready', status: ready }] } };
      await ask({ method: 'POST', path: '/api/v1/nodes', body: node });
      const sidecar = await connect(await tokenOf(await run(name, name), AUDIENCE), name);
      await until(registered, (names) => names.includes(name));
      return sidecar;
    };
    const registered = async (): Promise<readonly string[]> =>
      (await readRegisters(store)).flatMap(([, sidecars]) => sidecars.map(({ name }) => name));
    (await startOn('lost', 'Unknown')).close();
    (await startOn('well', 'True')).close();
    for (const name of ['lost', 'well'])
      await ask({ method: 'DELETE', path: `${PODS}/${name}?gracePeriodSeconds=0` });
    expect(await until(registered, (names) => !names.includes('well'))).toEqual(['lost']);
    await ask({ method: 'DELETE', path: '/api/v1/nodes/lost' });
    await until(registered, (names) => names.length === 0);
  });

  it("reports that a policy's limits have no owner while etcd is down", async () => {
    await run('b');
    await enforced('WaitingForSidecars');
    await etcd.kill();
    expect(await enforced('OwnerMissing')).toMatchObject({ status: 'False' });
    await etcd.restart();
    await enforced('WaitingForSidecars');
  });

  it('injects sidecars into 300 pods, 30 at a time', async () => {
    for (let at = 0; at < 300; at += 30)
      await Promise.all(
        Array.from({ length: 30 }, async (_, i) => {
          const metadata = { name: `many-${at + i}` };
          const { spec } = await ask({ method: 'POST', path: PODS, body: { metadata, spec: AGENT } });
          expect(listOf(mapOf(spec).initContainers).length).toBe(1);
        }),
      );
  });

  it('governs a container that is added after the sidecar, on webhook reinvocation', async () => {
    const later = await startLaterWebhook(server, { name: 'daprd', image: 'daprd' });
    onTestFinished(() => later.close(0));
    const body = { metadata: { name: 'late', labels: { later: 'true' } }, spec: AGENT };
    const containers = await until(
      async () =>
        listOf(mapOf((await ask({ method: 'POST', path: `${PODS}?dryRun=All`, body })).spec).containers),
      ({ length }) => length === 2,
    );
    const value = 'http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@late/openai/v1';
    expect(mapOf(containers[1]).env).toContainEqual({ name: 'OPENAI_BASE_URL', value });
  });

  it('still writes the status under an older CRD, which has no field for the confirmation', async () => {
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/ratelimitpolicies.flyball.dev';
    const fields = '/spec/versions/0/schema/openAPIV3Schema/properties/status/properties';
    const body = ['lastConfirmedTime', 'fullestLimit'].map((name) => ({
      op: 'remove',
      path: `${fields}/${name}`,
    }));
    await ask({ method: 'PATCH', path, body, contentType: 'application/json-patch+json' });
    await until(statusOf, ({ lastConfirmedTime }) => lastConfirmedTime === undefined);
    await ask({ method: 'DELETE', path: `${PODS}/b?gracePeriodSeconds=0` });
    await enforced('NoPods');
  });

  it('writes nothing for a dry run', async () => {
    const trials = '/api/v1/namespaces/trials';
    const body = { metadata: { name: 'a' }, spec: AGENT };
    const { spec } = await ask({ method: 'POST', path: `${trials}/pods?dryRun=All`, body });
    expect(listOf(mapOf(spec).initContainers).length).toBe(1);
    expect((await ask({ method: 'GET', path: `${trials}/configmaps` })).items).toEqual([]);
  });

  it('keeps serving its webhooks during shutdown, and closes their connections', async () => {
    const closed = operator.close();
    const probe = { host: LOOPBACK, port, path: '/pods', method: 'POST', rejectUnauthorized: false };
    const review = { request: { uid: 'u', namespace: 'trials', dryRun: true, object: { spec: AGENT } } };
    const [response] = await once(httpsRequest(probe).end(JSON.stringify(review)), 'response');
    expect(response.resume()).toMatchObject({ statusCode: 200, headers: { connection: 'close' } });
    const body = { metadata: { name: 'last' }, spec: AGENT };
    const { spec } = await ask({ method: 'POST', path: `${PODS}?dryRun=All`, body });
    expect(listOf(mapOf(spec).initContainers).length).toBe(1);
    await ask({ method: 'DELETE', path: CALLS });
    await closed;
  });
});
