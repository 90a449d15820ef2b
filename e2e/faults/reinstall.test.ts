// The chart is uninstalled and reinstalled while agents run, under names and in namespaces other than the default. The
// agents use less than half of their limit, so any denial is a bug. Each test builds on the previous ones.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { changePolicy } from '../change-policy.ts';
import { Installation } from '../installation.ts';

const ROUNDS = Array.from({ length: 20 }, (_, at) => at + 1);
const CHART = new URL('../../helm/flyball', import.meta.url).pathname;
const WAIT = ['--wait', '--timeout', '5m'];
const AGENT = 'example.com/reporting-agent:1';

let flyball: Installation;

const inAgents = (...args: readonly string[]): Promise<string> => flyball.kubectl(...args, '-n', 'agents');

const helm = (namespace: string, ...args: readonly string[]): Promise<string> =>
  flyball.cluster.run('helm', [...args, '--namespace', namespace]);

/**
 * With one replica, the new agent starts right after the new owner of its limit, when that owner has the least
 * information.
 */
const install = (): Promise<string> =>
  helm('governance', 'install', 'limits', CHART, '--create-namespace', '--set', 'replicas=1', ...WAIT);

beforeAll(async () => {
  flyball = await Installation.create('flyball-reinstall', { [AGENT]: 'e2e/faults/reporting-agent.ts' });
  await install();
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  await flyball.apply('policy.yaml', (text) => text.replace(', burst: 10', ''));
  await flyball.kubectl('rollout', 'status', 'deployment/provider', '-n', 'models', '--timeout=2m');
  await startAgents('old', 3);
}, 600_000);

afterAll(() => flyball?.cluster.stop());

/** Starts a Deployment that the policy selects. Resolves when its pods are ready. */
async function startAgents(name: string, replicas: number): Promise<void> {
  await flyball.apply('agents.yaml', (text) =>
    text
      .replace('name: code-review', `name: ${name}`)
      .replace('replicas: 3', `replicas: ${replicas}`)
      .replaceAll('app: code-review', `app: code-review, group: ${name}`)
      .replace('example.com/agent:1', AGENT),
  );
  await inAgents('rollout', 'status', `deployment/${name}`, '--timeout=3m');
}

/** One line per call made by the Deployment's agents. */
async function callsOf(name: string): Promise<readonly string[]> {
  const text = await inAgents('logs', '--selector', `group=${name}`, '--container=agent', '--tail=-1');
  return text.split('\n').filter((line) => line !== '');
}

/** Only the new control plane can confirm that all sidecars have a version that was written after its start. */
async function waitUntilEnforced(round: number, withinMs: number): Promise<void> {
  const change = (text: string): string =>
    text.replace(', burst: 10', '').replace('limit: 600', `limit: ${600 + round}`);
  await changePolicy(flyball, change, withinMs);
}

/** Lists every cluster object that belongs to a release, as KIND/NAME. */
async function listRemainingObjects(release: string, namespace: string): Promise<readonly string[]> {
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

describe('reinstalling the chart denies no calls on old or new sidecars', () => {
  const reported = new Set<string>();
  it.each(ROUNDS)(
    'round %i',
    async (round) => {
      await helm('governance', 'uninstall', 'limits', ...WAIT);
      await install();
      await startAgents('new', 1);
      // Kubelet delivers new certificates to a pod within 90 s, or when the pod changes. Every tenth round waits for it.
      if (round % 10 !== 0) await inAgents('annotate', 'pods', '--all', '--overwrite', `round=${round}`);
      await waitUntilEnforced(round, 240_000);
      await expect.poll(async () => (await callsOf('new')).length, { timeout: 60_000 }).toBeGreaterThan(5);
      const isDenied = (line: string): boolean => line !== '200';
      const old = (await callsOf('old')).filter(isDenied).filter((line) => !reported.has(line));
      const denied = { old, new: (await callsOf('new')).filter(isDenied) };
      for (const line of old) reported.add(line);
      await inAgents('delete', 'deployment/new', '--cascade=foreground');
      const first = [...old, ...denied.new][0];
      expect(denied, `${old.length} old and ${denied.new.length} new calls failed, first: ${first}`).toEqual({
        old: [],
        new: [],
      });
    },
    900_000,
  );
});

describe('the chart', () => {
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

  it('enforces existing policies after a reinstall under another name', async () => {
    await expect(helm('safe', 'install', 'safe', CHART, '--dry-run=server')).rejects.toThrow(
      /invalid ownership metadata/,
    );
    await flyball.follow('docs/kubernetes/uninstall.md#reinstall', {
      OLD_NAME: 'limits',
      OLD_SPACE: 'governance',
      NEW_NAME: 'safe',
      NEW_SPACE: 'safe',
      VALUES: `${CHART}/values-ha.yaml`,
    });
    await waitUntilEnforced(ROUNDS.length + 1, 120_000);
  }, 480_000);

  it('runs three replicas of each component with values-ha.yaml and survives losing an etcd member', async () => {
    await expect(helm('safe', 'upgrade', 'safe', CHART, '--reset-values')).rejects.toThrow(
      /etcd has 3 member/,
    );
    await flyball.kubectl('delete', 'pod', 'safe-etcd-1', '-n', 'safe');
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
    await expect
      .poll(() => listRemainingObjects('safe', 'safe'), { timeout: 60_000, interval: 1_000 })
      .toEqual(kept);
  }, 90_000);
});
