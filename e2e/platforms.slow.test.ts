// The table of docs/kubernetes/platforms.md: each platform's rule, imitated on a plain cluster. Each test builds on
// the previous ones.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { ControlPlaneView } from '../cli/top/control-plane-view.ts';
import { listOf, mapOf } from '../core/common/plain-value.ts';
import { AgentsUnderLimit } from './agents-under-limit.ts';
import { Installation } from './installation.ts';

const PATIENT = { timeout: 120_000, interval: 1_000 };
const OPERATORS = ['-n', 'flyball', '--selector', 'app.kubernetes.io/component=operator'];

/** openshift.yaml has a MutatingAdmissionPolicy, which is off by default before Kubernetes 1.36. */
const KUBE_APISERVER_ARGS =
  '--feature-gates=MutatingAdmissionPolicy=true --runtime-config=admissionregistration.k8s.io/v1beta1=true';

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-platforms', {}, { ...process.env, KUBE_APISERVER_ARGS });
  await flyball.apply('openshift.yaml');
});

afterAll(() => flyball?.cluster.stop());

/** Creates a pod as a dry run. Resolves to the user id of its sidecar; rejects if the pod is denied. */
async function trySidecar(spec: object = {}): Promise<number> {
  const pod = ['run', 'trial', '-n', 'agents', '--image=example.com/agent:1', '--dry-run=server'];
  const uid = 'jsonpath={.spec.initContainers[0].securityContext.runAsUser}';
  return Number(await flyball.kubectl(...pod, `--overrides=${JSON.stringify({ spec })}`, '-o', uid));
}

async function expectSharedLimit(): Promise<void> {
  await expect.poll(() => flyball.conditionOf('Enforced'), PATIENT).toMatchObject({ status: 'True' });
  const countCalls = async (): Promise<number> => (await flyball.meter()).arrivals.length;
  const seen = await new AgentsUnderLimit(flyball).during(async () => {
    const before = await countCalls();
    await expect.poll(countCalls, PATIENT).toBeGreaterThan(before + 50);
  });
  expect(seen.over).toBe(0);
}

async function replaceNodeRules(table: string, chain: string): Promise<void> {
  const rules = `table inet ${table}\ndelete table inet ${table}\ntable inet ${table} {\nchain rules {\n${chain}\n}\n}`;
  await flyball.cluster.onNode(`nft -f - <<'END'\n${rules}\nEND`);
}

describe("under OpenShift's assigned user ids", { timeout: 600_000 }, () => {
  it('etcd, the operators and the `helm test` pod start', async () => {
    await flyball.install('etcd.replicas=3', 'etcd.image.repository=flyball.dev/etcd');
    const printed = await flyball.cluster.run('helm', ['test', 'flyball', '--namespace', 'flyball']);
    expect(printed).toContain('Phase:          Succeeded');
  });

  it('the upgrade hook runs', async () => {
    await flyball.install('etcd.replicas=3');
    const reasons = await flyball.kubectl(
      'get',
      'events',
      '-n',
      'flyball',
      '--field-selector=reason=Completed',
    );
    expect(reasons).toContain('job/flyball-pull-etcd-image');
  });

  it('agents share a limit, and an agent cannot run with the same user id as its sidecar', async () => {
    await flyball.apply('agents.yaml');
    await flyball.apply('policy.yaml');
    await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=3m');
    await expectSharedLimit();
    expect(await trySidecar()).toBe(1_000_659_998);
    await expect(trySidecar({ securityContext: { runAsUser: 1_000_659_998 } })).rejects.toThrow(
      'user id 1000659998 is reserved',
    );
    await expect(trySidecar({ securityContext: { runAsUser: 15_580 } })).rejects.toThrow(
      'must be in the range',
    );
  });

  it('a scheduled backup runs', async () => {
    await flyball.follow('docs/kubernetes/backup.md#schedule-backups');
    const job = ['job/first-backup', '-n', 'flyball'];
    expect(await flyball.kubectl('get', ...job, '-o', 'jsonpath={.status.succeeded}')).toBe('1');
  });

  it('the hub and backup reader pods are admitted', async () => {
    const values =
      'hub.clusters={eu},hub.tlsSecret=hub,hub.policies=none,backup.schedule=@hourly,backup.claim=backups';
    const chart = new URL('../helm/flyball', import.meta.url).pathname;
    const rendered = await flyball.cluster.run('helm', [
      'template',
      'hub',
      chart,
      '-n',
      'flyball',
      '--validate',
      '--set',
      values,
      '--set',
      'serviceAccount.name=default,serviceAccount.create=false',
    ]);
    const specs = parseAllDocuments(rendered)
      .map((each) => each.toJS() ?? {})
      .flatMap(({ kind, spec }) =>
        kind === 'Deployment'
          ? [spec.template.spec]
          : kind === 'CronJob'
            ? [spec.jobTemplate.spec.template.spec]
            : [],
      );
    const items = specs.map((spec) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { generateName: 'trial-' },
      spec,
    }));
    const create = [
      'create',
      '-n',
      'flyball',
      '--dry-run=server',
      '-f',
      '-',
      '-o',
      'jsonpath={.spec.containers[0].name} ',
    ];
    const admitted = await flyball.cluster.run(
      'kubectl',
      create,
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    );
    expect(admitted.trim().split(' ').sort()).toEqual(['backup', 'hub', 'reader']);
  });

  it('kubectl flyball inject chooses the same user id as the webhook', async () => {
    const file = new URL('manifests/agents.yaml', import.meta.url).pathname;
    expect(await flyball.kubectl('flyball', 'inject', '-f', file)).toContain('runAsUser: 1000659998');
  });
});

describe('in a mesh that allows only registered services', { timeout: 600_000 }, () => {
  /**
   * Lists the addresses that Istio would create listeners for: each declared port at a Service's address, or at the
   * endpoints of a headless Service.
   */
  async function listRegistered(): Promise<readonly string[]> {
    const listed = await flyball.kubectl('get', 'services,endpointslices', '-A', '-o', 'json');
    const items = listOf(JSON.parse(listed).items).map(mapOf);
    const pairs = (addresses: readonly unknown[], ports: unknown): string[] =>
      addresses.flatMap((address) => listOf(ports).map((port) => `${address} . ${mapOf(port).port}`));
    return items.flatMap(({ metadata, spec, endpoints, ports }) => {
      const { clusterIP = 'None', ports: servicePorts } = mapOf(spec);
      if (clusterIP !== 'None') return pairs([clusterIP], servicePorts);
      if (!('service.kubernetes.io/headless' in mapOf(mapOf(metadata).labels))) return [];
      return pairs(
        listOf(endpoints).flatMap((each) => listOf(mapOf(each).addresses)),
        ports,
      );
    });
  }

  /** Resets all other connections of the agents. */
  async function allowOnlyRegistered(): Promise<void> {
    const agents = await flyball.kubectl(
      'get',
      'pods',
      '-n',
      'agents',
      '-o',
      'jsonpath={.items[*].status.podIP}',
    );
    const outbound = `meta l4proto tcp ct original ip saddr { ${agents.split(' ').join(', ')} }`;
    await replaceNodeRules(
      'mesh',
      `type filter hook forward priority -10;
      ${outbound} ct original ip daddr . ct original proto-dst { ${[...new Set(await listRegistered())].join(', ')} } accept
      ${outbound} reject with tcp reset`,
    );
  }

  /** The connections between the three sidecars and the two replicas. */
  async function countConnections(): Promise<number> {
    const { replicas } = JSON.parse(await flyball.kubectl('flyball', 'top', '--json')) as ControlPlaneView;
    return replicas.reduce((sum, { sidecars = 0 }) => sum + sidecars, 0);
  }

  it('sidecars can reach the replicas only if the headless Service exists', async () => {
    await expect.poll(countConnections, PATIENT).toBe(6);
    const service = await flyball.kubectl('get', 'service/flyball-replicas', '-n', 'flyball', '-o', 'json');
    await flyball.kubectl('delete', 'service/flyball-replicas', '-n', 'flyball', '--cascade=foreground');
    await allowOnlyRegistered();
    await expect.poll(countConnections, PATIENT).toBeLessThan(6);

    await flyball.cluster.run('kubectl', ['create', '-f', '-'], service);
    await expect
      .poll(listRegistered, PATIENT)
      .toSatisfy((all: string[]) => all.filter((each) => each.endsWith(' 15590')).length >= 3);
    await allowOnlyRegistered();
    await expect.poll(countConnections, PATIENT).toBe(6);
    await expectSharedLimit();
    await flyball.cluster.onNode('nft delete table inet mesh');
  });
});

describe('with an API server that cannot reach pod addresses', { timeout: 600_000 }, () => {
  it('sidecar injection works only with hostNetwork enabled', async () => {
    await flyball.kubectl('delete', 'validatingadmissionpolicybinding', 'restricted-v2');
    // Kubelet shares this network with the API server, so only the webhook's port is blocked.
    await replaceNodeRules(
      'overlay',
      `type filter hook output priority 10;
      tcp dport 15594 fib daddr type != local reject with tcp reset`,
    );
    await expect(trySidecar()).rejects.toThrow('failed calling webhook');

    // This cluster may have only one node.
    await flyball.install('etcd.replicas=3', 'hostNetwork=true', 'replicas=1');
    const onHost = () =>
      flyball.kubectl('get', 'pods', ...OPERATORS, '-o', 'jsonpath={.items[*].spec.hostNetwork}');
    await expect.poll(onHost, PATIENT).toBe('true');
    await expect.poll(() => trySidecar().catch(String), PATIENT).toBe(1_000_659_998);
    await expectSharedLimit();
  });
});
