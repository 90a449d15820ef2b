// The policy status in a cluster that has other workloads too, and uninstalling Flyball. Each test builds on the
// previous ones.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { NamespaceView } from '../../cli/kube/namespace-view.ts';
import type { Installation } from '../installation.ts';

const EXAMPLE = new URL('../../examples/policies/cluster.yaml', import.meta.url).pathname;
const CHART = new URL('../../helm/flyball', import.meta.url).pathname;
const SOON = { timeout: 90_000, interval: 500 };

/** Runs its arguments as the service account `dev` of the namespace agents. */
const AS_DEV = `
  file=$(mktemp); trap 'rm "$file"' EXIT
  kubectl config view --raw --minify > "$file"
  token=$(kubectl create token dev -n agents)
  export KUBECONFIG="$file"
  kubectl config set-credentials dev --token "$token" >/dev/null
  kubectl config set-context --current --user dev >/dev/null
  "$@"`;

let flyball: Installation;

const shell = (script: string, ...args: readonly string[]): Promise<string> =>
  flyball.cluster.run('sh', ['-ec', script, 'sh', ...args]);

/** ENFORCED and REASON of every policy, as kubectl shows them. */
async function columns(): Promise<string> {
  const text = await flyball.kubectl('get', 'frlp,cfrlp', '-A', '--no-headers');
  const rows = text.matchAll(/ Enforce +(\w+) +\d* +(\w+)/g);
  return [...rows].map(([, enforced, reason]) => `${enforced} ${reason}`).join(', ');
}

/** Apps whose pods have a sidecar, and are not terminating. */
async function governedApps(): Promise<readonly string[]> {
  const fields =
    'custom-columns=:.metadata.labels.app,:.spec.initContainers[0].name,:.metadata.deletionTimestamp';
  const text = await flyball.kubectl('get', 'pods', '-A', '--no-headers', '-o', fields);
  return [...text.matchAll(/^(\w+) +flyball +<none>/gm)].map(([, app = '']) => app).sort();
}

const ALL = ['crawler', 'mailer', 'planner', 'report', 'watcher'];

/** Requires a cluster without Flyball, and uninstalls Flyball afterwards. */
export function describeRemoval(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    for (const name of ['agents', 'mixed']) await flyball.kubectl('create', 'namespace', name);
    await flyball.apply('no-agents.yaml');
    await flyball.install();
  });

  afterAll(() => flyball.kubectl('delete', 'namespace', 'agents', 'mixed'));

  it('enforces the cluster-wide example policy, and the doctor suggests no restarts', async () => {
    await flyball.kubectl(
      'label',
      'namespace',
      'agents',
      'flyball.dev/inject=enabled',
      'flyball.dev/enforce=true',
    );
    await flyball.apply('workloads.yaml');
    await flyball.apply('policy.yaml', (text) => text.replace(/^ {2}selector.*\n/m, ''));
    await flyball.kubectl('apply', '-f', EXAMPLE);
    await flyball.kubectl('wait', 'pod', '-A', '-l', 'app', '--for=condition=Ready', '--timeout=3m');
    await expect.poll(governedApps, SOON).toEqual(ALL);
    await expect.poll(columns, SOON).toBe('True Enforced, True Enforced');
    await expect
      .poll(() => flyball.kubectl('describe', 'cfrlp'), SOON)
      .toMatch(
        /5\/5 sidecars at revision \d+; no pod has a sidecar in the namespace models; excluded: 1 pod that opted out \(mixed\/web\), databases/,
      );
    expect(await shell('kubectl flyball doctor || true')).not.toMatch(/pod\/(?:db|web)|restart/);
  }, 400_000);

  it('counts each new pod once in the injection metric, although the webhook is called twice', async () => {
    const scrape = `for pod in $(kubectl get pods -n flyball -l app.kubernetes.io/component=operator -o name); do
      kubectl get --raw "/api/v1/namespaces/flyball/pods/\${pod#pod/}:15592/proxy/metrics"; done`;
    const counted = [
      ...(await shell(scrape)).matchAll(/^flyball_operator_injections_total\{outcome="(\w+)"} (\d+)$/gm),
    ];
    const outcomes = counted.flatMap(([, outcome, count]) =>
      Array.from({ length: Number(count) }, () => outcome),
    );
    expect(new Set(outcomes)).toEqual(new Set(['injected']));
  }, 90_000);

  it('shows a namespace-scoped user only their own namespace', async () => {
    await flyball.kubectl('create', 'serviceaccount', 'dev', '-n', 'agents');
    await flyball.kubectl(
      'create',
      'rolebinding',
      'dev',
      '-n',
      'agents',
      '--clusterrole=edit',
      '--serviceaccount=agents:dev',
    );
    const top = (...words: readonly string[]) => shell(AS_DEV, 'kubectl', 'flyball', 'top', ...words);
    const seen = async () => {
      const { agents, limits } = JSON.parse(await top('-n', 'agents', '--json')) as NamespaceView;
      return [
        ...agents.map(({ agent }) => agent),
        ...limits.map(({ limit, key }) => [limit, ...Object.values(key)].join(' ')).sort(),
      ];
    };
    await expect
      .poll(seen, SOON)
      .toEqual(['crawler', 'planner', 'report', 'watcher', 'calls', 'spend-per-tenant agents']);
    await expect(top('-n', 'mixed')).rejects.toThrow(/cannot list resource "pods"/);
  }, 200_000);

  it('reports that nothing is enforced after a plain `helm uninstall`', async () => {
    await flyball.follow('docs/kubernetes/uninstall.md#remove-only-the-control-plane');
    expect(await columns()).toBe('Unknown Uninstalled, Unknown Uninstalled');
    await flyball.kubectl('wait', 'pod', '--all', '-n', 'flyball', '--for=delete', '--timeout=2m');
    expect(await columns()).toBe('Unknown Uninstalled, Unknown Uninstalled');
  }, 400_000);

  it("allows an uninstall when no operator can start, and counts the skipped webhook in the API server's fail-open metric", async () => {
    const helm = (...words: readonly string[]) => flyball.cluster.run('helm', [...words, '-n', 'flyball']);
    await helm(
      'install',
      'flyball',
      CHART,
      '--no-hooks',
      '--set',
      'image.tag=missing,etcd.image.tag=missing',
    );
    await flyball.follow('docs/kubernetes/uninstall.md#remove-only-the-control-plane');
    const failures = 'apiserver_admission_webhook_fail_open_count{name="uninstall.flyball.dev"';
    expect(await shell('kubectl get --raw /metrics | grep -F "$1"', failures)).toMatch(/} [1-9]/);
    await flyball.kubectl('wait', 'pod', '--all', '-n', 'flyball', '--for=delete', '--timeout=2m');
  }, 400_000);

  it('updates policy status again after a reinstall', async () => {
    await flyball.install();
    await expect.poll(columns, SOON).not.toContain('Uninstalled');
  }, 400_000);

  it('is unchanged if the uninstall prompt is declined', async () => {
    await expect(shell('echo no | kubectl flyball uninstall')).rejects.toThrow('nothing was changed');
    expect(await flyball.kubectl('get', 'namespace', 'agents', '--show-labels')).toContain('enforce=true');
  }, 90_000);

  it('restarts workloads without their sidecars on uninstall, but only lists a Job and leaves the database pod running', async () => {
    const database = () => flyball.kubectl('get', 'pod/db', '-n', 'agents', '-o', 'jsonpath={.metadata.uid}');
    const before = await database();
    expect(await flyball.follow('docs/kubernetes/uninstall.md#uninstall')).toContain(
      'job/report in agents (1 pod): a restart',
    );
    expect(await governedApps()).toEqual(['report']);
    expect(await columns()).toBe('Unknown Uninstalled, Unknown Uninstalled');
    expect(await flyball.kubectl('get', 'namespaces', '--show-labels')).not.toContain('flyball.dev');
    expect(await flyball.cluster.run('helm', ['list', '-A', '--all', '--short'])).toBe('');
    expect(await database()).toBe(before);
  }, 400_000);

  it('treats a second uninstall as a no-op, with or without policies', async () => {
    expect(await flyball.kubectl('flyball', 'uninstall')).toContain('Nothing left to do');
    await flyball.follow('docs/kubernetes/uninstall.md#remove-policies-and-volumes');
    expect(await flyball.kubectl('flyball', 'uninstall')).toContain('Nothing left to do');
  }, 200_000);
}
