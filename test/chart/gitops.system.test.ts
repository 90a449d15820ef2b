// The rendered chart under server-side apply, on a real API server without any node.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import { scriptOf } from '../../e2e/manual.ts';
import { trustWebhooks } from '../../operator/kube/certificates/trust-keeper.ts';
import { createFolder, type Folder } from '../folder.ts';
import { type ApiServer, findPrograms, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { type OperatorClient, openClient } from '../operator/kube/api-server/operator-client.ts';
import { WEBHOOKS } from '../operator/kube/api-server/webhooks.ts';
import { find, type Manifest, render } from './chart.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const CONFIGURATION = `${WEBHOOKS}/limits`;
const APPLY = 'application/apply-patch+yaml';
const CA_BUNDLE = Buffer.from('pem').toString('base64');

describe("the chart's webhooks under server-side apply", () => {
  let server: ApiServer;
  let operator: OperatorClient;
  let today: Manifest;
  /** A later version that renames the first webhook and drops the last. */
  let later: Manifest;

  beforeAll(async () => {
    server = await startApiServer();
    operator = await openClient(server);
    today = find(render(), 'MutatingWebhookConfiguration', 'limits');
    const [first, second] = today.webhooks;
    later = { ...today, webhooks: [{ ...first, name: 'renamed.flyball.dev' }, second] };
  }, 120_000);
  afterAll(async () => {
    await operator?.close();
    await server?.stop();
  });

  /** Resolves to the API server's error, or '' on success. */
  async function apply(manager: string, body: object): Promise<string> {
    const path = `${CONFIGURATION}?fieldManager=${manager}`;
    const answer = await server.call({ method: 'PATCH', path, body, contentType: APPLY });
    return answer.status < 300 ? '' : String(answer.body.message);
  }

  async function install(): Promise<void> {
    await server.call({ method: 'DELETE', path: CONFIGURATION });
    expect(await apply('gitops', today)).toBe('');
  }

  async function bundles(): Promise<unknown> {
    const { body } = await server.call({ method: 'GET', path: CONFIGURATION });
    const webhooks = listOf(body.webhooks).map(mapOf);
    return Object.fromEntries(webhooks.map(({ name, clientConfig }) => [name, mapOf(clientConfig).caBundle]));
  }

  it('can be removed and renamed without clearing the caBundle of the remaining webhooks', async () => {
    await install();
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await apply('gitops', later)).toBe('');
    expect(await bundles()).toEqual({ 'renamed.flyball.dev': undefined, 'pods.flyball.dev': CA_BUNDLE });
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await bundles()).toEqual({ 'renamed.flyball.dev': CA_BUNDLE, 'pods.flyball.dev': CA_BUNDLE });
  });

  it('get their caBundle when replicas start concurrently, and are not updated again', async () => {
    await install();
    await Promise.all([1, 2, 3].map(() => trustWebhooks(operator.client, 'limits', 'pem')));
    const written = await server.call({ method: 'GET', path: CONFIGURATION });
    expect(listOf(written.body.webhooks)).toMatchObject(
      Array(today.webhooks.length).fill({ clientConfig: { caBundle: CA_BUNDLE } }),
    );
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await server.call({ method: 'GET', path: CONFIGURATION })).toEqual(written);
  });
});

describe('upgrades against an API server', () => {
  const AKS = { key: 'kubernetes.azure.com/managedby', operator: 'NotIn', values: ['aks'] };
  const CONFIGURATIONS = ['mutating', 'validating'].map((kind) => `${kind}webhookconfiguration/flyball`);
  let server: ApiServer;
  let folder: Folder;

  beforeAll(async () => {
    server = await startApiServer();
    folder = createFolder();
  }, 120_000);
  afterAll(async () => {
    await server?.stop();
    folder?.remove();
  });

  function shell(script: string): string {
    const env = {
      PATH: `${findPrograms()}:${process.env.PATH}`,
      HOME: folder.path,
      KUBECONFIG: server.kubeconfig,
    };
    return execFileSync('sh', ['-ec', script], { cwd: ROOT, env, encoding: 'utf8', stdio: 'pipe' });
  }

  /** Runs the commands, except the one that waits for pods. */
  function sync(values: string): void {
    folder.write('values.yaml', values);
    const files = { VALUES: folder.pathOf('values.yaml'), MANIFESTS: folder.pathOf('all.yaml') };
    shell(scriptOf('docs/kubernetes/gitops.md#render-the-chart', files).replace(/^kubectl rollout.*$/m, ''));
  }

  /** Edits the webhook selectors as AKS does, using its field manager name. */
  function enforceAsAks(configuration: string): void {
    const patch = [{ op: 'add', path: '/webhooks/0/namespaceSelector/matchExpressions', value: [AKS] }];
    server.kubectl(
      'patch',
      configuration,
      '--field-manager=admissionsenforcer',
      '--type=json',
      '-p',
      JSON.stringify(patch),
    );
  }

  it("the documented GitOps commands upgrade without drift after AKS edits the webhooks, skipping Helm hooks and revoking a group's access", () => {
    sync('etcd: {replicas: 3}');
    for (const configuration of CONFIGURATIONS) enforceAsAks(configuration);
    sync(`${readFileSync(`${ROOT}helm/flyball/values-ha.yaml`, 'utf8')}
priorityClassName: system-cluster-critical
image: {tag: next}`);
    expect(readFileSync(folder.pathOf('all.yaml'), 'utf8')).not.toContain('helm.sh/hook');
    expect(shell(`kubectl diff --server-side -f ${folder.pathOf('all.yaml')}`)).toBe('');
    expect(
      server.kubectl('get', 'clusterrolebinding/flyball-admin-requests', '-o', 'jsonpath={.subjects}'),
    ).toBe('');
    const optOuts = 'jsonpath={.items[*].metadata.annotations.admissions\\.enforcer/disabled}';
    expect(server.kubectl('get', ...CONFIGURATIONS, '-o', optOuts)).toBe('true true');
  }, 120_000);

  it("helm rejects an upgrade that would apply etcd's pinned digest to another repository", () => {
    const pinned = `etcd.image.digest=sha256:${'a'.repeat(64)}`;
    const kept = `${pinned},etcd.image.repository=flyball.dev/etcd`;
    const chart = 'helm template old helm/flyball -n default --kube-version 1.32.0 -s templates/etcd.yaml';
    const upgrade = (values: string) => shell(`${chart} --dry-run=server --set ${values}`);
    expect(upgrade(pinned)).toContain('gcr.io/etcd-development/etcd@');
    shell(`${chart} --set ${kept} | kubectl create -f -`);
    expect(() => upgrade(pinned)).toThrow('set etcd.image.repository=flyball.dev/etcd');
    expect(upgrade(kept)).toContain('flyball.dev/etcd@');
    expect(upgrade(pinned.replaceAll('aa', 'bb'))).toContain('gcr.io/etcd-development/etcd@');
  }, 120_000);

  it('helm rejects an upgrade of a hub that omits hub.clusters', () => {
    shell(`kubectl create namespace hub
kubectl create deployment hub -n hub --image=flyball
kubectl label deployment hub -n hub app.kubernetes.io/component=hub`);
    expect(() =>
      shell('helm template hub helm/flyball -n hub --kube-version 1.32.0 --dry-run=server'),
    ).toThrow('this release is a hub');
  });
});

it("a hook's name changes with its content, so that manifests with hooks can be reapplied", () => {
  const nameOf = (...values: string[]) =>
    render(...values).find(({ metadata }) => metadata.annotations?.['helm.sh/hook'] === 'pre-upgrade')
      ?.metadata.name;
  expect(
    new Set([nameOf(), nameOf(), nameOf('priorityClassName=high'), nameOf('etcd.image.tag=next')]).size,
  ).toBe(3);
});
