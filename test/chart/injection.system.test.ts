// Tests on a real API server which pods reach the chart's webhooks, and that its admission policy accepts the output of
// `flyball inject`.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { HOUR_MS } from '../../core/common/time-units.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { POD_KEYS, readInjectLabel } from '../../operator/inject/pod-keys.ts';
import { createAuthority, issue } from '../../operator/kube/certificates/certificate-authority.ts';
import { FLYBALL } from '../cli/flyball.ts';
import { type ApiServer, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { WEBHOOKS } from '../operator/kube/api-server/webhooks.ts';
import { until } from '../sidecar/until.ts';
import { render } from './chart.ts';

const INJECT = POD_KEYS.injectLabel.key;
const ENFORCE = { 'flyball.dev/enforce': 'true' };
const IMAGE = 'example.com/flyball';
const TEMPLATE = {
  spec: { serviceAccountName: 'default', containers: [{ name: 'agent', image: 'example.com/agent:1' }] },
};
const POD = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'agent' }, ...TEMPLATE };

let server: ApiServer;

async function createNamespace(name: string, labels: LabelSet): Promise<object> {
  const body = { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } };
  await server.call({ method: 'POST', path: '/api/v1/namespaces', body });
  return body;
}

/** Resolves to `created`, or to the rejection. Retries until the admission plugins know the namespace. */
function create(namespace: string, template: object, metadata: object = {}): Promise<string> {
  const body = { ...POD, ...template, metadata: { ...POD.metadata, ...metadata } };
  const path = `/api/v1/namespaces/${namespace}/pods?dryRun=All`;
  return until(
    async () => {
      const response = await server.call({ method: 'POST', path, body });
      return response.status === 201 ? 'created' : JSON.stringify(response.body);
    },
    (text) => !/namespaces? \S+ not found/.test(text),
  );
}

/** Returns the first resource after injection. */
function inject(resources: readonly object[], ...flags: readonly string[]) {
  const sidecar = [
    '--sidecar-image',
    `${IMAGE}:1`,
    '--sidecar-control',
    'https://limits.governance.svc:15590',
  ];
  const input = resources.map((resource) => stringify(resource)).join('---\n');
  const out = execFileSync(FLYBALL, ['inject', '-f', '-', ...sidecar, ...flags], { input, stdio: 'pipe' });
  return parseAllDocuments(String(out))[0]?.toJS();
}

// The webhooks have no Service here, so a pod that reaches one is rejected with the webhook's name.
beforeAll(async () => {
  server = await startApiServer(['--disable-admission-plugins', 'ServiceAccount']);
  for (const body of render(`image.repository=${IMAGE}`)) {
    const plural = `${body.kind.toLowerCase().replace(/y$/, 'ie')}s`;
    if (body.apiVersion.startsWith('admissionregistration'))
      await server.call({ method: 'POST', path: `/apis/${body.apiVersion}/${plural}`, body });
  }
  await createNamespace('strict', ENFORCE);
  await until(
    () => Promise.all([create('strict', POD), create('default', POD, { labels: { [INJECT]: 'enabled' } })]),
    (outcomes) => !outcomes.includes('created'),
  );
});
afterAll(() => server?.stop());

it.each(POD_KEYS.injectLabel.parser.form.split('|'))(
  'the webhook selectors read the value %s as the operator does',
  async (value) => {
    const keys = { [INJECT]: value };
    await createNamespace(value, keys);
    expect(await create(value, POD)).toContain(readInjectLabel(keys) ? 'namespaces.flyball.dev' : 'created');
    for (const metadata of [{ labels: keys }, { annotations: keys }])
      expect(await create('default', POD, metadata)).toContain(
        readInjectLabel(keys) ? 'pods.flyball.dev' : 'created',
      );
  },
);

it('by default, only the pods that would get a sidecar wait for an operator', async () => {
  await createNamespace('waiting', { [INJECT]: 'enabled' });
  const caller = { 'flyball.dev/gateway-caller': 'true' };
  const gateway = render('gateways.waiting.plainHttp=true').find(
    ({ metadata, kind }) => kind === 'Deployment' && metadata.namespace === 'waiting',
  );
  const starting = [
    gateway?.spec.template.metadata,
    { annotations: { [INJECT]: 'false' } },
    { labels: caller },
  ];
  for (const metadata of starting) expect(await create('waiting', POD, metadata)).toBe('created');
  expect(await create('default', POD)).toBe('created');
  expect(await create('waiting', inject([POD]))).toBe('created');
  for (const metadata of [
    {},
    { labels: { ...caller, [INJECT]: 'enabled' } },
    { annotations: { [INJECT]: 'typo' } },
  ])
    expect(await create('waiting', POD, metadata)).toContain('namespaces.flyball.dev');
});

/** Registers a webhook that runs after the chart's, and copies the label `later` to the label that opts in. */
async function startLaterWebhook() {
  const authority = await createAuthority(HOUR_MS, Date.now());
  const certificate = await issue(authority, { names: ['127.0.0.1'], lastsMs: HOUR_MS }, Date.now());
  const webhook = createServer(certificate, async (incoming, outgoing) => {
    const { apiVersion, kind, request } = JSON.parse(await text(incoming));
    const copy = [
      { op: 'copy', from: '/metadata/labels/later', path: '/metadata/labels/flyball.dev~1inject' },
    ];
    const response = {
      uid: request.uid,
      allowed: true,
      patchType: 'JSONPatch',
      patch: btoa(JSON.stringify(copy)),
    };
    outgoing
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify({ apiVersion, kind, response }));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void webhook.close());
  await once(webhook, 'listening');
  const { port } = webhook.address() as { port: number };
  const later = {
    name: 'later.example.com',
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    clientConfig: { url: `https://127.0.0.1:${port}`, caBundle: btoa(authority.cert) },
    objectSelector: { matchExpressions: [{ key: 'later', operator: 'Exists' }] },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
  };
  await server.call({
    method: 'POST',
    path: WEBHOOKS,
    body: { metadata: { name: 'zz' }, webhooks: [later] },
  });
}

it('rejects a pod that a later webhook opts in, because it can no longer get its sidecar', async () => {
  await startLaterWebhook();
  const optedIn = await until(
    () => create('default', POD, { labels: { later: 'enabled' } }),
    (outcome) => outcome !== 'created',
  );
  expect(optedIn).toContain('asks for the Flyball sidecar, and did not get it');
  expect(await create('default', POD, { labels: { later: 'disabled' } })).toBe('created');
  const mirror = { labels: { later: 'enabled' }, annotations: { 'kubernetes.io/config.mirror': '1' } };
  expect(
    await create('default', { spec: { containers: TEMPLATE.spec.containers, nodeName: 'a' } }, mirror),
  ).toBe('created');
});

it('an enforcing namespace without the inject label accepts the injected template of a custom workload', async () => {
  const cluster = {
    apiVersion: 'ray.io/v1',
    kind: 'RayCluster',
    metadata: { name: 'research' },
    spec: { headGroupSpec: { template: TEMPLATE } },
  };
  const { spec } = inject([cluster], '--namespace-label', 'flyball.dev/enforce=true');
  expect(await create('strict', spec.headGroupSpec.template)).toBe('created');
});

it('an enforcing namespace accepts a pod that was injected together with its manifest', async () => {
  const namespace = await createNamespace('new', { ...ENFORCE, team: '', [INJECT]: 'disabled' });
  expect(await create('new', inject([POD, namespace], '--namespace', 'new'))).toBe('created');
});

it('the inject label of an enforcing namespace need not be stated', async () => {
  await createNamespace('both', { ...ENFORCE, [INJECT]: 'enabled' });
  const pod = inject([POD], '--namespace-label', 'flyball.dev/enforce=true');
  expect(await create('both', pod)).toBe('created');
});

it('the rejection of a pod that was injected without the labels of its namespace names the flag that fixes it', async () => {
  await createNamespace('team', { ...ENFORCE, team: 'a' });
  const [flag = ''] = /--namespace-label [^\s"]+/.exec(await create('team', inject([POD]))) ?? [];
  expect(flag).toContain('team=a');
  expect(await create('team', inject([POD], ...flag.split(' ')))).toBe('created');
});
