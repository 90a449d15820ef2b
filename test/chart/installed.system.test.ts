// Tests the chart on a real API server without nodes: what its admission rules reject, and which permissions the
// control plane has.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { mapOf } from '../../core/common/plain-value.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { injectSidecar } from '../../operator/inject/injection.ts';
import type { Pod } from '../../operator/inject/pod.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { sidecarContainer, sidecarVolumes } from '../../operator/inject/sidecar-container.ts';
import { ApiClient } from '../../operator/kube/api/api-client.ts';
import { Certificates } from '../../operator/kube/certificates/certificates.ts';
import { EtcdCertificates } from '../../operator/kube/certificates/etcd-certificates.ts';
import { ownSecrets, readOwner } from '../../operator/kube/certificates/owner-reference.ts';
import { TrustBundles } from '../../operator/kube/certificates/trust-bundles.ts';
import { checkRights } from '../../operator/kube/rights.ts';
import { createFolder, type Folder } from '../folder.ts';
import { patched } from '../operator/inject/kubelet.ts';
import { injectionSettings, PLACE } from '../operator/inject/settings.ts';
import { type ApiAnswer, type ApiServer, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { until } from '../sidecar/until.ts';
import { SILENT } from '../silent-log.ts';
import { template } from './chart.ts';

const UID = 15_580;

/** The namespace's labels. */
const LABELS = { 'flyball.dev/inject': 'enabled', 'flyball.dev/enforce': 'true' };

const WORKFLOW = {
  apiVersion: 'argoproj.io/v1alpha1',
  kind: 'Workflow',
  name: 'report-x7k2p',
  uid: '1',
  controller: true,
};

/** Container fields other than the name. */
type Fields = Readonly<Record<string, unknown>>;

function podOf(fields: Fields = {}, spec: Fields = {}): Pod {
  const containers = [{ name: 'agent', image: 'example.com/agent:1', ...fields }];
  return {
    metadata: { name: 'agent' },
    spec: { serviceAccountName: 'default', ...spec, containers } as Pod['spec'],
  };
}

/** A regular init container. Only native sidecars may have probes. */
const ENDS = { restartPolicy: undefined, startupProbe: undefined, readinessProbe: undefined };

const HOOKED: { readonly lifecycle?: Fields } = {
  lifecycle: mapOf(
    mapOf(sidecarContainer({ ...injectionSettings(), startupWait: 'hook' }, sidecarVolumes([]), []))
      .lifecycle,
  ),
};

/** The pod after injection, with `change` then applied to the sidecar by a third party. */
function injected(pod: Pod, change: Fields = {}, labels: LabelSet = {}): Pod {
  const settings = {
    ...injectionSettings(),
    image: 'flyball.invalid/flyball:0.1.0',
    control: [new URL('https://limits.governance.svc:15590')],
    otlpEndpoint: new URL('http://collector.monitoring:4318'),
  };
  const injection = injectSidecar(pod, { ...PLACE, namespaceLabels: { ...LABELS, ...labels } }, settings);
  if (injection.kind !== 'injected') throw new Error(`it was ${injection.kind}`);
  const { spec, ...rest } = patched(pod, injection.patch);
  const [sidecar, ...inits] = spec.initContainers ?? [];
  return { ...rest, spec: { ...spec, initContainers: [{ ...sidecar, ...change } as never, ...inits] } };
}

/** A pod whose sidecar has an extra environment variable. */
function withVariable(name: string, value: string): Pod {
  const [sidecar] = injected(podOf()).spec.initContainers ?? [];
  return injected(podOf(), { env: [...(sidecar?.env ?? []), { name, value }] });
}

/** A pod whose sidecar reads its persisted state from another path. */
function keepingAt(value: string): Pod {
  const [sidecar] = injected(podOf()).spec.initContainers ?? [];
  const env = sidecar?.env?.map((each) => (each.name === 'FLYBALL_POD_STATE' ? { ...each, value } : each));
  return injected(podOf(), { env });
}

/** A pod whose sidecar persists its policies in another volume. */
function keepingIn(source: Fields): Pod {
  const pod = injected(podOf());
  const volumes = (pod.spec.volumes ?? []).map((each) =>
    each.name === 'flyball-state' ? { name: each.name, ...source } : each,
  );
  return { ...pod, spec: { ...pod.spec, volumes } };
}

const mountsAt = (mountPath: string): readonly Fields[] => [{ name: 'flyball-identity', mountPath }];

const create = (pod: Pod, query = '?dryRun=All'): Promise<ApiAnswer> =>
  server.call({ method: 'POST', path: `/api/v1/namespaces/agents/pods${query}`, body: pod });

let server: ApiServer;
let folder: Folder;

beforeAll(async () => {
  // Some clusters require extra rights for setting owner references.
  const strict = ['--enable-admission-plugins', 'OwnerReferencesPermissionEnforcement'];
  server = await startApiServer(['--disable-admission-plugins', 'ServiceAccount', ...strict]);
  folder = createFolder({ 'chart.yaml': template('--no-hooks', '--set=webhook.failurePolicy=Ignore') });
  server.kubectl('create', 'namespace', 'governance');
  server.kubectl('create', 'namespace', 'agents');
  server.kubectl('label', 'namespace', 'agents', ...Object.entries(LABELS).map((pair) => pair.join('=')));
  server.kubectl('apply', '--namespace', 'governance', '--filename', folder.pathOf('chart.yaml'));
  // No operator runs here. Without its Service, the API server gives up on a webhook before it connects anywhere.
  server.kubectl('delete', 'service', 'limits', '--namespace', 'governance');
});
afterAll(async () => {
  await server?.stop();
  folder?.remove();
});

describe('an enforcing namespace', () => {
  // The API server takes a moment to enforce a new rule.
  beforeAll(async () => {
    await until(
      () => create(podOf()),
      ({ status }) => status === 422,
    );
  });

  const other = { securityContext: { runAsUser: UID } };
  const values: Record<string, string> = {
    inject: 'true',
    agent: 'coder',
    upstreams: 'mail=http://mail.tools:9000',
    providerKeys: 'openai=llm,gemini=llm/google',
    upstreamCa: 'company',
    decisionLog: 'true',
    strictCaps: 'keep',
    maxBody: '64MiB',
    upstreamTimeout: '1m',
    streamTimeout: '1m',
    connectTimeout: '1m',
    requestTimeout: '1m',
    headersTimeout: '1m',
    grace: '1m',
    taskWebhooks: 'http://agent.agents:8080/hooks',
    keyRoutes: '/v1/fine_tuning/*',
    websockets: 'off',
    forwardProxy: 'true',
    capture: 'all',
    awsSigning: 'any',
    longDenials: 'retry',
    cpuLimit: '1',
    baseUrls: 'keep',
  };
  // An annotation missing from this table gets an invalid value, so omissions fail the test.
  const annotations = Object.fromEntries(
    Object.entries(POD_KEYS).flatMap(([name, { key, kind }]) =>
      kind === 'annotation' ? [[key, values[name] ?? '']] : [],
    ),
  );
  it.each<[string, Pod, string | undefined]>([
    ['accepts a normally injected pod', injected(podOf()), undefined],
    [
      'accepts a workflow pod',
      injected({ ...podOf(), metadata: { name: 'agent', ownerReferences: [WORKFLOW] } }),
      undefined,
    ],
    [
      'accepts a pod with every annotation',
      injected({ ...podOf(), metadata: { name: 'agent', annotations } }),
      undefined,
    ],
    [
      'accepts a sidecar of another version',
      injected(podOf(), { image: 'flyball.invalid/flyball@sha256:12' }),
      undefined,
    ],
    ['rejects a pod without a sidecar', podOf(), 'accepts only pods with the Flyball sidecar'],
    [
      'rejects a container that is only named like the sidecar',
      podOf({ name: 'flyball' }),
      'accepts only pods with the Flyball sidecar',
    ],
    [
      'rejects a sidecar with another image',
      injected(podOf(), { image: 'example.com/flyball:0.1.0' }),
      'or a modified one',
    ],
    [
      'rejects a sidecar with other arguments',
      injected(podOf(), { args: ['--version'] }),
      'or a modified one',
    ],
    [
      'rejects a sidecar with another command',
      injected(podOf(), { command: ['sleep'] }),
      'or a modified one',
    ],
    ['rejects a sidecar that is a regular init container', injected(podOf(), ENDS), 'or a modified one'],
    [
      'rejects a sidecar that points at another control plane',
      injected(podOf(), { env: [{ name: 'FLYBALL_CONTROL', value: 'https://evil.example' }] }),
      'or a modified one',
    ],
    [
      'rejects a sidecar with NODE_OPTIONS',
      withVariable('NODE_OPTIONS', '--import=/tmp/other.js'),
      'or a modified one',
    ],
    ['rejects a sidecar with LD_PRELOAD', withVariable('LD_PRELOAD', '/tmp/other.so'), 'or a modified one'],
    [
      'rejects a sidecar with envFrom',
      injected(podOf(), { envFrom: [{ configMapRef: { name: 'other' } }] }),
      'or a modified one',
    ],
    [
      'rejects a sidecar with OPENSSL_CONF',
      withVariable('OPENSSL_CONF', '/var/run/other.cnf'),
      'or a modified one',
    ],
    ['rejects a sidecar with another state path', keepingAt('/var/run/other'), 'or a modified one'],
    [
      'rejects a sidecar whose state volume is a ConfigMap',
      keepingIn({ configMap: { name: 'free' } }),
      'or a modified one',
    ],
    [
      "rejects an agent container that mounts the sidecar's state volume",
      injected(podOf({ volumeMounts: [{ name: 'flyball-state', mountPath: '/state' }] })),
      'or a modified one',
    ],
    [
      'rejects a sidecar with other prices',
      withVariable('FLYBALL_PRICES', '/var/run/free.json'),
      'or a modified one',
    ],
    [
      'rejects a sidecar with other user keys',
      withVariable('FLYBALL_USER_KEYS', '/var/run/own.json'),
      'or a modified one',
    ],
    [
      'rejects a sidecar with NODE_EXTRA_CA_CERTS',
      withVariable('NODE_EXTRA_CA_CERTS', '/var/run/ca'),
      'or a modified one',
    ],
    [
      'rejects a sidecar with a duplicate variable',
      withVariable('FLYBALL_AGENT', 'other'),
      'or a modified one',
    ],
    [
      "rejects a sidecar with another namespace's labels",
      injected(podOf(), {}, { team: 'other' }),
      'labels that differ from those of the namespace',
    ],
    [
      'rejects a sidecar with another control plane address',
      injected(podOf({}, { hostAliases: [{ ip: '10.0.0.1', hostnames: ['limits.governance.svc'] }] })),
      'or a modified one',
    ],
    [
      "rejects a volume mounted over the sidecar's code",
      injected(podOf(), { volumeMounts: mountsAt('/app') }),
      'or a modified one',
    ],
    [
      "rejects a volume mounted over the sidecar's code by path traversal",
      injected(podOf(), { volumeMounts: mountsAt('/var/run/../../app') }),
      'or a modified one',
    ],
    ['accepts the postStart hook of injection', injected(podOf(), HOOKED), undefined],
    [
      'rejects a preStop hook beside that hook',
      injected(podOf(), { lifecycle: { ...HOOKED.lifecycle, preStop: { exec: { command: ['sleep'] } } } }),
      'or a modified one',
    ],
    [
      'rejects a sidecar with another postStart hook',
      injected(podOf(), { lifecycle: { postStart: { exec: { command: ['sleep'] } } } }),
      'or a modified one',
    ],
    ...['startupProbe', 'readinessProbe', 'livenessProbe'].map((probe): [string, Pod, string] => [
      `rejects a sidecar whose ${probe} runs another command`,
      injected(podOf(), { [probe]: { exec: { command: ['sleep'] } } }),
      'or a modified one',
    ]),
    [
      'accepts variables that cloud providers inject into every container',
      withVariable('AWS_REGION', 'eu-north-1'),
      undefined,
    ],
    [
      "rejects a container that uses the sidecar's user id",
      injected(podOf(other)),
      `user id ${UID} is reserved for the Flyball sidecar`,
    ],
    [
      'rejects a pod that shares its process namespace',
      injected(podOf({}, { shareProcessNamespace: true })),
      'shareProcessNamespace and hostPID may not be enabled',
    ],
    [
      "rejects a pod that uses the sidecar's user id",
      injected(podOf({}, other)),
      `user id ${UID} is reserved for the Flyball sidecar`,
    ],
  ])('%s', async (_, pod, problem) => {
    const { status, body } = await create(pod);
    expect({ status, message: body.message }).toEqual(
      problem === undefined
        ? { status: 201, message: undefined }
        : { status: 422, message: expect.stringContaining(problem) },
    );
  });

  // The API server gives each CEL expression a cost budget, and denies the pod if it is exceeded.
  it.each([
    ['that other webhooks copy from the agent', 'SETTING_'],
    ["that route the containers' calls", 'FLYBALL_1_SETTING_'],
  ])('admits a pod with 2,000 variables %s', async (_, prefix) => {
    const env = Array.from({ length: 2_000 }, (__, at) => ({ name: `${prefix}${at}`, value: 'x' }));
    const [sidecar] = injected(podOf({ env })).spec.initContainers ?? [];
    const { body } = await create(injected(podOf({ env }), { env: [...env, ...(sidecar?.env ?? [])] }));
    expect(body.message).toBeUndefined();
  });

  it('admits a pod with 30 containers that each have 8 environment sources', async () => {
    const containers = Array.from({ length: 30 }, (_, at) => ({
      name: `agent-${at}`,
      image: 'example.com/agent:1',
      envFrom: Array.from({ length: 8 }, (__, source) => ({ configMapRef: { name: `c${at}-${source}` } })),
    }));
    const pod = injected({ metadata: { name: 'agent' }, spec: { ...podOf().spec, containers } });
    expect(pod.spec.initContainers?.[0]?.env?.length).toBeGreaterThan(500);
    expect((await create(pod)).body.message).toBeUndefined();
  });

  it('allows pod updates but rejects replacing the sidecar', async () => {
    expect(await create(injected(podOf()), '')).toMatchObject({ status: 201 });
    const patch = (path: string, body: unknown): Promise<ApiAnswer> =>
      server.call({
        method: 'PATCH',
        path: `/api/v1/namespaces/agents/pods/agent${path}`,
        body,
        contentType: 'application/strategic-merge-patch+json',
      });
    const run = (image: string): unknown => ({ spec: { initContainers: [{ name: 'flyball', image }] } });
    expect(await patch('', { metadata: { labels: { a: 'b' } } })).toMatchObject({ status: 200 });
    expect(await patch('', run('flyball.invalid/flyball:0.2.0'))).toMatchObject({ status: 200 });
    expect(await patch('', run('example.com/other:1'))).toMatchObject({ status: 422 });
    const debug = (fields: Fields): Promise<ApiAnswer> => {
      const container = { name: 'debug', image: 'example.com/shell:1', ...fields };
      return patch('/ephemeralcontainers?dryRun=All', { spec: { ephemeralContainers: [container] } });
    };
    expect(await debug({ targetContainerName: 'agent' })).toMatchObject({ status: 200 });
    expect(await debug({ targetContainerName: 'flyball' })).toMatchObject({ status: 422 });
    const volumeMounts = [{ name: 'flyball-state', mountPath: '/state' }];
    expect((await debug({ volumeMounts })).body.message).toContain('or mount its volumes');
    const identity = [{ name: 'flyball-identity', mountPath: '/token' }];
    expect((await debug({ volumeMounts: identity })).body.message).toContain('or mount its volumes');
    expect(await debug(other)).toMatchObject({ status: 422 });
  });
});

describe('the control plane', () => {
  const installed = { namespace: 'governance', service: 'limits', ownEtcd: 'limits-etcd' };
  let client: ApiClient;
  beforeAll(async () => {
    const path = '/api/v1/namespaces/governance/serviceaccounts/limits/token';
    const { body } = await server.call({ method: 'POST', path, body: { spec: {} } });
    folder.write('token', (body.status as { token: string }).token);
    const kubeApi = new URL(server.url);
    client = await ApiClient.open({ kubeApi, kubeCa: server.caFile, kubeToken: folder.pathOf('token') });
  });
  afterAll(() => client?.close());

  it('has the permissions that it checks at startup, and reports missing ones', async () => {
    await checkRights(client, installed);
    await expect(checkRights(client, { ...installed, ownEtcd: 'other' })).rejects.toThrow(
      'the service account may not get secrets/other, update secrets/other, patch secrets/other, delete secrets/other',
    );
  });

  // Kubernetes garbage-collects objects whose owner was deleted.
  it('leaves no objects behind when its role is deleted', async () => {
    const clock = createClock();
    const certificates = await Certificates.open({ client, clock, ...installed, names: ['a'] });
    await new EtcdCertificates({ client, ...installed, name: installed.ownEtcd }).renew(clock.wallMs());
    const owner = await readOwner(client, installed.service);
    await ownSecrets(client, owner, installed);
    const { trusted } = certificates;
    const namespaces = (): string[] => ['governance', 'agents'];
    const bundles = new TrustBundles({ client, log: SILENT, owner, trusted: () => trusted, namespaces });
    // Simulate a ConfigMap that an older version created without an owner reference.
    server.kubectl('create', 'configmap', 'flyball-ca', '--namespace', 'agents');
    await bundles.distribute(0);
    const path = 'jsonpath={range .items[*]}{.metadata.name} {.metadata.ownerReferences[*].name};{end}';
    expect(server.kubectl('get', 'secrets,configmaps', '--all-namespaces', '-o', path)).toContain(
      'flyball-authority limits;limits-etcd limits;flyball-ca limits;flyball-ca limits;',
    );
  });

  it.each([
    ['yes', 'get secrets/flyball-authority -n governance'],
    ['no', 'get secrets/other -n governance'],
    ['no', 'list secrets -n governance'],
    ['no', 'get secrets/flyball-authority -n agents'],
    ['no', 'create secrets -n agents'],
    ['no', 'get configmaps/flyball-ca -n agents'],
    ['no', 'patch configmaps/other -n agents'],
    ['no', 'create pods -n agents'],
    ['no', 'patch pods -n agents'],
    ['no', 'create pods/exec -n agents'],
    ['no', 'create serviceaccounts/token -n agents'],
    ['no', 'patch ratelimitpolicies.flyball.dev -n agents'],
    ['no', 'patch mutatingwebhookconfigurations/other'],
    ['no', 'patch clusterroles/limits'],
  ])('has only the permissions that it needs: `auth can-i` prints %s for %s', (answer, question) => {
    const account = 'system:serviceaccount:governance:limits';
    const ask = (): string => {
      try {
        return server.kubectl('auth', 'can-i', ...question.split(' '), '--as', account);
      } catch (error) {
        // kubectl exits with an error when it prints "no".
        return (error as { stdout: string }).stdout;
      }
    };
    expect(ask().trim()).toBe(answer);
  });
});
