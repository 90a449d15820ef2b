// With the real controller of agent-sandbox, a pod from a warm pool is governed like one that its claim starts.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAgentRecords } from '../lib/admin/agent-record.ts';
import { installAgentSandbox } from './agent-sandbox.ts';
import { Installation } from './installation.ts';

const IMAGE = 'example.com/sandbox:1';

let flyball: Installation;
const kubectl = (...args: readonly string[]) => flyball.kubectl(...args, '-n', 'agents');

beforeAll(async () => {
  flyball = await Installation.create('flyball-warm-pools', { [IMAGE]: 'e2e/programs/sandbox.ts' });
  // With this flag the controller updates a pod a second after its claim is ready, so first calls always come earlier.
  await installAgentSandbox(flyball.cluster, ['--sandbox-write-behind-window=1s']);
  await flyball.install();
  flyball.cluster.enforceNetworkPolicies();
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  await flyball.follow('docs/kubernetes/platforms.md#warm-pools', {
    IMAGE,
    'https://api.openai.com': 'http://provider.models.svc',
  });
  await flyball.apply('sandboxes.yaml');
}, 900_000);

afterAll(() => flyball?.cluster.stop());

/** Claims a sandbox from this pool once the pool is full. Resolves to the name of its pod as soon as it is ready. */
async function claim(pool: string, name: string, additionalPodMetadata = {}): Promise<string> {
  await kubectl('wait', '--for=jsonpath={.status.readyReplicas}=2', 'sandboxwarmpool/coder', '--timeout=2m');
  const manifest = {
    apiVersion: 'extensions.agents.x-k8s.io/v1beta1',
    kind: 'SandboxClaim',
    metadata: { name, namespace: 'agents' },
    spec: { warmPoolRef: { name: pool }, additionalPodMetadata },
  };
  await flyball.cluster.run('kubectl', ['create', '-f', '-'], JSON.stringify(manifest));
  const path = 'jsonpath={.status.sandbox.name}';
  const pod = await kubectl(
    'wait',
    '--for=condition=Ready',
    `sandboxclaim/${name}`,
    '--timeout=2m',
    '-o',
    path,
  );
  // Only a pod that the claim has started is named after it.
  expect(pod === name).toBe(pool === 'empty');
  return pod;
}

const call = (pod: string, count = 1) =>
  flyball.kubectl('get', '--raw', `/api/v1/namespaces/agents/pods/${pod}:8888/proxy/${count}`);

/** Stops an agent, and resolves to the command's output, including its warnings. */
const stop = (agent: string) =>
  flyball.cluster.run('sh', ['-c', `kubectl flyball stop -n agents --agent ${agent} 2>&1`]);

async function findAgent(pod: string) {
  const agents = parseAgentRecords(JSON.parse(await kubectl('flyball', 'agents', '--json')));
  return agents.find(({ pods }) => pods.includes(pod));
}

describe.each([
  ['cold', 'empty'],
  ['warm', 'coder'],
])('a %s pod', (kind, pool) => {
  it("is limited, listed and recorded under its claim's annotation from the first call, and keeps that name", async () => {
    const [name, agent] = [`named-${kind}`, `billing-${kind}`];
    const pod = await claim(pool, name, { annotations: { 'flyball.dev/agent': agent } });
    expect(await call(pod, 3)).toBe('200 200 429');

    const metadata = {
      annotations: { 'flyball.dev/agent': 'other' },
      labels: { 'sandbox.users.io/frozen': 'true' },
    };
    const edit = (additionalPodMetadata: object) =>
      kubectl(
        'patch',
        'sandboxclaim',
        name,
        '--type=merge',
        '-p',
        JSON.stringify({ spec: { additionalPodMetadata } }),
      );
    // The label shows when the sidecar has received the edit.
    await edit(metadata);
    await expect.poll(() => call(pod), { timeout: 30_000 }).toBe('403');
    await edit({ labels: null });
    await expect.poll(() => call(pod), { timeout: 30_000 }).toBe('429');

    expect(await findAgent(pod)).toMatchObject({ agent, owners: [`sandboxclaim/${name}`] });
    await expect
      .poll(() => kubectl('flyball', 'usage', '--by', 'agent'), { timeout: 90_000 })
      .toContain(agent);
    expect(await stop('other')).toContain('warning: this stop matches no running agent');
  });

  it("is selected by its claim's labels from the first call", async () => {
    const pod = await claim(pool, `frozen-${kind}`, { labels: { 'sandbox.users.io/frozen': 'true' } });
    expect(await call(pod)).toBe('403');
  });

  it.each([
    [`task-${kind}`, new RegExp(`^task-${kind}$`)],
    [`${kind}-0a1b2c3d`, /^sandbox-[0-9a-f]{8}$/],
  ])('is stopped by the name of its claim %s', async (name, agent) => {
    const pod = await claim(pool, name);
    expect(await call(pod)).toBe('200');
    expect((await findAgent(pod))?.agent).toMatch(agent);
    expect(await stop(name)).not.toContain('warning');
    await expect.poll(() => call(pod), { timeout: 10_000 }).toBe('403');
  });
});

it('a warm pod gets an event for an annotation of its claim that it cannot apply', async () => {
  const pod = await claim('coder', 'logged', { annotations: { 'flyball.dev/decision-log': 'true' } });
  await expect
    .poll(() => kubectl('events', '--for', `pod/${pod}`), { timeout: 30_000 })
    .toMatch(/AnnotationIgnored .* flyball.dev\/decision-log has no effect/);
});

it('a pod in the pool cannot name itself, even if it may patch pods', async () => {
  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/enforce=true');
  await kubectl('create', 'role', 'pods', '--verb=get,list,patch', '--resource=pods');
  await kubectl('create', 'rolebinding', 'pods', '--role=pods', '--serviceaccount=agents:default');
  const inPool = ['pods', '-l', 'agents.x-k8s.io/warm-pool-sandbox', '--dry-run=server'];
  await expect
    .poll(
      () =>
        kubectl(
          'annotate',
          ...inPool,
          'flyball.dev/agent=other',
          '--as=system:serviceaccount:agents:default',
        ).catch(String),
      { timeout: 30_000 },
    )
    .toContain('may not be updated by its own service account');
  const pod = await claim('coder', 'enforced', { annotations: { 'flyball.dev/agent': 'billing-enforced' } });
  expect(await call(pod, 3)).toBe('200 200 429');
});
