// `kubectl flyball doctor --before-install` on a real API server: each finding really breaks an installation, and its
// fix resolves the problem.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BEFORE_INSTALL_CHECKS, clusterNamesOf, MIN_MINOR } from '../../cli/doctor/before-install.ts';
import { type Diagnosis, runChecks } from '../../cli/doctor/checks.ts';
import { amountOf, CHART_NEEDS } from '../../cli/doctor/install-quota-checks.ts';
import { CHART_TYPES, OPERATOR_CONTAINER } from '../../cli/kube/install-snapshot.ts';
import { createFolder } from '../folder.ts';
import { type ApiServer, findPrograms, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { find, render, template } from './chart.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

describe("the doctor's chart metadata", () => {
  // No hooks run on install.
  const chart = () => render().filter(({ metadata }) => metadata.annotations?.['helm.sh/hook'] === undefined);

  it('matches the minimum Kubernetes version', () => {
    const checksOf = (version: string) =>
      runChecks(BEFORE_INSTALL_CHECKS, {
        release: 'a',
        namespace: 'a',
        user: 'a',
        missingRights: [],
        version,
      });
    expect(() => template('--kube-version', `1.${MIN_MINOR - 1}.9`)).toThrow('kubeVersion');
    expect(checksOf(`v1.${MIN_MINOR - 1}.9-eks-1`)).toMatchObject([{ check: 'kubernetes-old' }]);
    expect(template('--kube-version', `1.${MIN_MINOR}.0`)).toContain('Deployment');
    expect(checksOf(`v1.${MIN_MINOR}.0`)).toEqual([]);
  });

  it('lists every resource type and the names of cluster-scoped objects', () => {
    const objects = chart();
    const typeOf = ({ kind, apiVersion }: (typeof objects)[number]): string =>
      [`${kind.toLowerCase().replace(/y$/, 'ie')}s`, ...apiVersion.split('/').slice(0, -1)].join('.');
    expect(new Set(objects.map(typeOf)), 'change CHART_TYPES').toEqual(
      new Set(Object.values(CHART_TYPES).flat()),
    );
    const ofCluster = objects.filter((each) => CHART_TYPES.cluster.some((type) => type === typeOf(each)));
    const named = Object.entries(clusterNamesOf('limits')).flatMap(([kind, names]) =>
      names.map((name) => `${kind} ${name}`),
    );
    expect(
      new Set(ofCluster.map(({ kind, metadata }) => `${kind} ${metadata.name}`)),
      'change clusterNamesOf',
    ).toEqual(new Set(named));
  });

  it("matches the pods' requirements", () => {
    const objects = chart();
    const [operator, etcd] = [
      find(objects, 'Deployment', 'limits').spec,
      find(objects, 'StatefulSet', 'limits-etcd').spec,
    ];
    const { resources, securityContext } = operator.template.spec.containers[0];
    expect({ resources, securityContext }, 'change OPERATOR_CONTAINER').toEqual(OPERATOR_CONTAINER);
    for (const key of ['requests.cpu', 'requests.memory', 'limits.memory']) {
      const [bound = '', resource = ''] = key.split('.');
      const [ofOperators = 0, ofEtcd = 0] = [operator, etcd].map(
        ({ replicas, template: { spec } }) =>
          replicas * amountOf(key, spec.containers[0].resources[bound][resource]),
      );
      expect(amountOf(key, CHART_NEEDS[key] ?? ''), `change ${key} in CHART_NEEDS`).toBe(
        ofOperators + ofEtcd,
      );
    }
    expect(CHART_NEEDS).toMatchObject({
      pods: String(operator.replicas + etcd.replicas),
      services: String(objects.filter(({ kind }) => kind === 'Service').length),
      'requests.storage': etcd.volumeClaimTemplates[0].spec.resources.requests.storage,
    });
  });
});

let server: ApiServer;
const home = createFolder();
afterAll(() => home.remove());

/** Runs a command in the checkout as the administrator. Rejects with its error output. */
async function shell(line: string, more: NodeJS.ProcessEnv = {}): Promise<string> {
  const PATH = `${findPrograms()}:${ROOT}/bin:${process.env.PATH}`;
  const env = { PATH, HOME: home.path, KUBECONFIG: server.kubeconfig, ...more };
  return (await promisify(execFile)('sh', ['-ec', line], { cwd: ROOT, env })).stdout;
}

async function examine(flags = ''): Promise<readonly Diagnosis[]> {
  const printed = await shell(`kubectl flyball doctor --before-install --json ${flags} || [ $? = 1 ]`);
  return printed.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as Diagnosis]));
}

type Person = { readonly flags?: string; readonly CLASS?: string; readonly edit?: string };

/** Runs this check's fixes as printed, then expects the check to pass. Resolves to the findings. */
async function fix(
  check: string,
  { flags, CLASS = 'CLASS', edit = '' }: Person = {},
): Promise<readonly Diagnosis[]> {
  const look = async () => (await examine(flags)).filter((each) => each.check === check);
  const found = await look();
  expect(found, `${check} is not named`).not.toEqual([]);
  for (const each of found)
    await shell(each.fix.replace('CLASS', CLASS), { KUBE_EDITOR: `sed -i -e "${edit}"` });
  expect(await look()).toEqual([]);
  return found;
}

function create(yaml: string): Promise<string> {
  return shell('echo "$YAML" | kubectl create -f -', { YAML: yaml });
}

/** Checks whether the API server would admit one of the chart's operator pods. */
function tryOperator(namespace: string): Promise<string> {
  const { spec } = find(render(), 'Deployment', 'limits').spec.template;
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'operator', namespace }, spec };
  return shell('echo "$POD" | kubectl create --dry-run=server -f -', { POD: JSON.stringify(pod) });
}

/** This API server has no node that could run the check of the image. */
const INSTALL = 'helm install flyball helm/flyball --namespace flyball --create-namespace --no-hooks';

describe('the doctor, before installation,', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    // Disable admission plugins whose controllers do not run in this test.
    server = await startApiServer([
      '--disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection',
    ]);
  }, 600_000);
  afterAll(() => server?.stop());

  it('reports a missing default StorageClass until one exists', async () => {
    await create(
      '{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disks}, provisioner: example.com/disks}',
    );
    expect(await fix('no-default-storage', { CLASS: 'disks' })).toMatchObject([
      { problem: expect.stringContaining('disks') },
    ]);
    expect(await shell('kubectl flyball doctor --before-install 2>&1')).toMatch(
      /^\d+ checks found no errors\n$/,
    );
  });

  it('reports missing permissions without follow-on errors', async () => {
    const flags = `--kubeconfig ${home.pathOf('ann')}`;
    await shell(`cp "$KUBECONFIG" ${home.pathOf('ann')}; kubectl config set users.admin.act-as ann ${flags}`);
    await expect(shell(`${INSTALL} ${flags}`)).rejects.toThrow('forbidden');
    const [found] = await fix('rights-missing', { flags });
    expect(found).toMatchObject({
      where: 'user ann',
      problem: expect.stringContaining('create clusterroles'),
    });
  });

  it('reports the resources that a namespace admin cannot read, and skips checks that need optional permissions', async () => {
    const doctor = `kubectl flyball doctor --kubeconfig ${home.pathOf('bob')} 2>&1 || echo "exit $?"`;
    await shell(`cp "$KUBECONFIG" ${home.pathOf('bob')}
      kubectl config set users.admin.act-as bob --kubeconfig ${home.pathOf('bob')}
      kubectl create role all -n default --verb='*' --resource='*.*'
      kubectl create rolebinding bob -n default --role=all --user=bob`);
    const denied = await shell(doctor);
    expect(denied).toMatch(
      /permission denied: .* cluster-wide permission to list namespaces, pods, .* kubectl flyball top -n NAMESPACE/,
    );
    expect(denied).not.toMatch(/Forbidden|lease/);
    expect(denied).toContain('exit 125');

    const types =
      'namespaces,pods,deployments,statefulsets,endpointslices,networkpolicies,mutatingwebhookconfigurations,crd';
    await shell(`kubectl create clusterrole reader --verb=list --resource=${types}
      kubectl create clusterrolebinding reader --clusterrole=reader --user=bob`);
    await expect.poll(() => shell(doctor), { timeout: 60_000 }).toContain('error not-installed');
    const partial = await shell(doctor);
    expect(partial).toContain("skipped the checks of the nodes' clocks: missing permission to list leases");
    expect(partial).toContain(
      'skipped the checks of quotas: missing permission to list resourcequotas, limitranges',
    );
    expect(partial).not.toContain('Forbidden');
  });

  it("reports a LimitRange that would reject Flyball's pods, and accepts the restricted Pod Security level", async () => {
    await shell(
      'kubectl create namespace small; kubectl label namespace small pod-security.kubernetes.io/enforce=restricted',
    );
    await create(
      '{apiVersion: v1, kind: LimitRange, metadata: {name: a, namespace: small}, spec: {limits: [{type: Container, max: {memory: 1Gi}}]}}',
    );
    await expect(tryOperator('small')).rejects.toThrow('maximum memory');
    await fix('pods-denied', { flags: '-n small', edit: 's/1Gi/2Gi/' });
    await tryOperator('small');
  });

  it('reports a quota that is too small or requires a CPU limit', async () => {
    const hard = { 'limits.memory': '4Gi', 'limits.cpu': '8', cpu: '1', pods: '10' };
    const used = { 'limits.memory': '3Gi', 'limits.cpu': '1', cpu: '950m', pods: '1' };
    const count = (amounts: object) =>
      shell(
        `kubectl patch quota a -n tight --subresource=status -p '${JSON.stringify({ status: { hard: amounts, used } })}'`,
      );
    await shell('kubectl create namespace tight');
    await create(
      JSON.stringify({
        apiVersion: 'v1',
        kind: 'ResourceQuota',
        metadata: { name: 'a', namespace: 'tight' },
        spec: { hard },
      }),
    );
    await count(hard);
    await expect(tryOperator('tight')).rejects.toThrow('must specify limits.cpu');
    await fix('quota-demands-cpu-limit', { flags: '-n tight' });
    await expect(tryOperator('tight')).rejects.toThrow('exceeded quota');
    await fix('quota-too-small', { flags: '-n tight' });
    const raised: object = JSON.parse(await shell('kubectl get quota a -n tight -o jsonpath={.spec.hard}'));
    expect(raised).toEqual({ ...hard, 'limits.memory': '8Gi', cpu: '1250m' });
    await count(raised);
    await tryOperator('tight');
  });

  it('reports a terminating namespace', async () => {
    await shell('kubectl create namespace ending; kubectl delete namespace ending --wait=false');
    const [finding] = await examine('-n ending');
    expect(finding).toMatchObject({ check: 'namespace-ending' });
    const waited = shell(finding?.fix ?? 'false');
    // Simulate the namespace controller finalizing an empty namespace.
    const body = {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: 'ending' },
      spec: { finalizers: [] },
    };
    await server.call({ method: 'PUT', path: '/api/v1/namespaces/ending/finalize', body });
    await waited;
    expect(await examine('-n ending')).toEqual([]);
  });

  it('reports an installation under another name, and its leftover objects after removal', async () => {
    await shell('helm install old helm/flyball --namespace old --create-namespace --no-hooks');
    const webhook = await shell('kubectl get mutatingwebhookconfiguration old -o json');
    await fix('already-installed');
    await create(webhook);
    await expect(shell(INSTALL)).rejects.toThrow('cannot be imported into the current release');
    expect((await fix('leftover')).map(({ where }) => where)).toEqual([
      'customresourcedefinition clusterratelimitpolicies.flyball.dev',
      'customresourcedefinition ratelimitpolicies.flyball.dev',
      'mutatingwebhookconfiguration old',
    ]);
    await shell(`${INSTALL}; helm uninstall flyball -n flyball`);
  });

  it('warns about a leftover etcd volume and a NetworkPolicy, and exits with 0', async () => {
    const spec = '{accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}';
    await create(
      `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-flyball-etcd-0, namespace: flyball}, spec: ${spec}}`,
    );
    await create(
      '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: a, namespace: flyball}, spec: {podSelector: {}}}',
    );
    expect(await shell('kubectl flyball doctor --before-install')).toMatch(
      /^warning volume-left: .*\nwarning traffic-restricted: .*\n$/,
    );
    await fix('volume-left');
  });

  it('accepts -n only with --before-install', async () => {
    await expect(shell('kubectl flyball doctor -n agents')).rejects.toMatchObject({
      code: 2,
      stderr: expect.stringContaining('requires --before-install'),
    });
  });
});
