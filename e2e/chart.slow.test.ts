// The lifecycle of a Helm installation with a non-default name and namespace. Each test builds on the previous ones.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from './agents-under-limit.ts';
import { Installation } from './installation.ts';

const CHART = new URL('../helm/flyball', import.meta.url).pathname;
// Built with `helm package`, as a chart repository would serve it.
const PREVIOUS = new URL('fixtures/flyball-0.1.0.tgz', import.meta.url).pathname;
const WAIT = ['--wait', '--timeout', '2m'];

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-chart');
}, 240_000);

afterAll(() => flyball?.cluster.stop());

const helm = (namespace: string, ...args: readonly string[]): Promise<string> =>
  flyball.cluster.run('helm', [...args, '--namespace', namespace]);

/** The image is the current one, which needs more permissions at startup than the previous chart grants. */
async function withMoreRights(run: () => Promise<unknown>): Promise<void> {
  const grant = ['--clusterrole=cluster-admin', '--serviceaccount=governance:limits'];
  await flyball.kubectl('create', 'clusterrolebinding', 'more-rights', ...grant);
  await run();
  await flyball.kubectl('delete', 'clusterrolebinding', 'more-rights');
}

/** The agents' pods, with the restart count of each container. */
async function agents(): Promise<string> {
  const restarts =
    '{.status.initContainerStatuses[*].restartCount} {.status.containerStatuses[*].restartCount}';
  const path = `jsonpath={range .items[*]}{.metadata.uid} ${restarts}{"\\n"}{end}`;
  return flyball.kubectl('get', 'pods', '-n', 'agents', '-o', path);
}

/** Asserts that agents survive a control plane event: none restarts, and their throughput soon recovers. */
async function expectHarmless(happening: () => Promise<unknown>): Promise<void> {
  const before = await agents();
  await happening();
  await new AgentsUnderLimit(flyball).recover(60_000);
  await flyball.waitFor('Enforced=True');
  expect(await agents()).toBe(before);
}

/** Lists every cluster object that belongs to a release, as KIND/NAME. */
async function remains(release: string, namespace: string): Promise<readonly string[]> {
  const kinds = (await flyball.kubectl('api-resources', '--verbs=list', '-o', 'name')).trim().split('\n');
  const columns = 'custom-columns=:.kind,:.metadata.namespace,:.metadata.name';
  // Skip events, and the objects that Kubernetes derives from CRDs.
  const listed = kinds.filter((kind) => !/^(events|apiservices)\b/.test(kind));
  const text = await flyball.kubectl('get', listed.join(), '-A', '--no-headers', '-o', columns);
  return text
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(
      ([, place, name = '']) => place === namespace || name.includes(release) || name.includes('flyball'),
    )
    .map(([kind, , name]) => `${kind}/${name}`)
    .filter((each) => !/^(ServiceAccount\/default|ConfigMap\/kube-root-ca.crt)$/.test(each))
    .sort();
}

describe('the chart', () => {
  beforeAll(async () => {
    await withMoreRights(() =>
      helm('governance', 'install', 'limits', PREVIOUS, '--create-namespace', ...WAIT),
    );
    await flyball.startAgents();
    await flyball.apply('policy.yaml');
    await flyball.waitFor('Enforced=True');
  }, 180_000);

  it('can be upgraded while agents are running', async () => {
    await expectHarmless(() => helm('governance', 'upgrade', 'limits', CHART, ...WAIT));
  }, 180_000);

  it('passes `helm test`, which checks that a sidecar receives policies', async () => {
    expect(await helm('governance', 'test', 'limits')).toContain('Phase:          Succeeded');
  }, 90_000);

  it('rejects pods without a sidecar when configured to do so', async () => {
    await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/enforce=true');
    const path = 'jsonpath={.status.typeChecking.expressionWarnings}';
    const policy = 'validatingadmissionpolicy/limits-enforce';
    expect(await flyball.kubectl('get', policy, '-o', path)).toBe('');
    const run = ['run', 'one', '-n', 'agents', '--image=example.com/agent:1', '--dry-run=server'];
    await expect(flyball.kubectl(...run, '--labels=flyball.dev/inject=disabled')).rejects.toThrow(
      /only pods with the Flyball sidecar/,
    );
    expect(await flyball.kubectl(...run)).toContain('created');
  });

  it('can be rolled back to the previous version', async () => {
    await expectHarmless(() => withMoreRights(() => helm('governance', 'rollback', 'limits', '1', ...WAIT)));
  }, 180_000);

  it('enforces existing policies after a reinstall under another name', async () => {
    await expect(helm('safe', 'install', 'safe', CHART, '--dry-run=server')).rejects.toThrow(
      /invalid ownership metadata/,
    );
    await flyball.follow('docs/kubernetes/install.md#reinstall', {
      OLD_NAME: 'limits',
      OLD_SPACE: 'governance',
      NEW_NAME: 'safe',
      NEW_SPACE: 'safe',
      VALUES: `${CHART}/values-ha.yaml`,
    });
    await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', 'limit: 590'));
    await expect
      .poll(() => flyball.conditionOf('Enforced'), { timeout: 120_000, interval: 1_000 })
      .toMatchObject({ status: 'True', observedGeneration: 2 });
  }, 480_000);

  it('runs three replicas of each component with values-ha.yaml and survives losing an etcd member', async () => {
    await expect(helm('safe', 'upgrade', 'safe', CHART, '--reset-values')).rejects.toThrow(
      /etcd has 3 member/,
    );
    await flyball.kubectl('delete', 'pod', 'safe-etcd-1', '-n', 'safe', '--wait=false');
    expect(await helm('safe', 'test', 'safe')).toContain('Phase:          Succeeded');
  }, 180_000);

  it('leaves only policies and volumes after an uninstall', async () => {
    await helm('safe', 'uninstall', 'safe', '--wait');
    const kept = [
      'CustomResourceDefinition/clusterratelimitpolicies.flyball.dev',
      'CustomResourceDefinition/ratelimitpolicies.flyball.dev',
      'Namespace/safe',
      ...[0, 1, 2].map((member) => `PersistentVolumeClaim/data-safe-etcd-${member}`),
    ];
    // Once etcd is gone, an operator may use most of its grace period of 60 s, and kubelet removes the pod after that.
    await expect.poll(() => remains('safe', 'safe'), { timeout: 90_000, interval: 1_000 }).toEqual(kept);
  }, 180_000);
});
