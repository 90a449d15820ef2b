// An agent that bypasses its sidecar to call its provider, and two agents that only appear to.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { BYPASS_CHECKS } from '../../cli/doctor/bypass-checks.ts';
import type { Diagnosis } from '../../cli/doctor/checks.ts';
import type { Installation } from '../installation.ts';

/** On a busy machine scans are up to a minute apart. */
const PATIENCE = { timeout: 240_000, interval: 1_000 };

let flyball: Installation;

const inAgents = (...words: readonly string[]): Promise<string> => flyball.kubectl('-n', 'agents', ...words);
const runIn = (pod: string, script: string): Promise<string> =>
  inAgents('exec', pod, '-c', 'agent', '--', 'node', '-e', script);

/** Redirects the pod's outbound traffic to its proxy, like a mesh's network plugin, then starts the agent. */
async function joinMesh(): Promise<void> {
  const rule = 'meta skuid != 1337 tcp dport 80 redirect to :15001';
  const table = `table ip mesh { chain leaving { type nat hook output priority -100; ${rule}; }; }`;
  await flyball.cluster.onNode(`nsenter --net --target "$(pgrep -o -u 1337)" nft '${table}'`);
  await runIn('meshed', 'fs.writeFileSync("/dev/shm/go", "")');
}

/** The doctor's bypass findings. Its clock is set ten minutes ahead, past the grace period for a pod's first call. */
async function examine(): Promise<readonly string[]> {
  const later = '--import=data:text/javascript,Date.now=(now=>()=>now()+6e5)(Date.now)';
  const printed = await flyball.cluster.run('sh', [
    '-c',
    `NODE_OPTIONS='${later}' kubectl flyball doctor --json || test $? = 1`,
  ]);
  return (printed.match(/^.+$/gm) ?? [])
    .map((line) => JSON.parse(line) as Diagnosis)
    .filter(({ check }) => BYPASS_CHECKS.some(({ name }) => name === check))
    .map(({ check, where }) => `${check} ${where}`)
    .toSorted();
}

const callsOf = async (key: string): Promise<number> => (await flyball.meter()).accounts[key]?.calls ?? 0;

/** Requires a cluster that does not have the namespace `agents`, and deletes it afterwards. */
export function describeBypasses(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    await flyball.kubectl('create', 'namespace', 'agents');
    await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
    const cdn = await flyball.kubectl(
      ...['expose', 'deployment/provider', '-n', 'models', '--name=cdn', '--port=443', '--target-port=8080'],
      '--output=jsonpath={.spec.clusterIP}',
    );
    await flyball.apply('past.yaml', (text) => text.replace('CDN_ADDRESS', cdn.trim()));
    await inAgents('wait', '--for=condition=Ready', 'pod/meshed', 'pod/reader', '--timeout=4m');
    await joinMesh();
  }, 900_000);

  afterAll(() => flyball.kubectl('delete', 'namespace/agents', 'cfrlp/others'));

  it('the policy reports Enforced=False when an agent bypasses its sidecar to make 116 calls under a limit of 5 a minute', async () => {
    await expect.poll(() => callsOf('key-of-bypasser'), PATIENCE).toBeGreaterThanOrEqual(116);
    await expect
      .poll(() => flyball.conditionOf('Enforced'), PATIENCE)
      .toMatchObject({ status: 'False', reason: 'CallsPastSidecar' });
    await expect
      .poll(() => flyball.follow('docs/kubernetes/security.md#find-the-pods'), PATIENCE)
      .toMatch(
        /Warning +CallsPastSidecar .*agents\/code-review-.*openai at .*flyball\.dev\/capture[\s\S]*calls are bypassing the sidecar/,
      );
  });

  it('reports no bypass for a pod in a service mesh, and only a hint for a site that shares an IP with a provider', async () => {
    // The scan that reports the mesh pod's call has also seen its proxy's connections.
    await expect
      .poll(examine, PATIENCE)
      .toEqual([
        'calls-may-go-past pod/reader in agents',
        'calls-past-sidecar deployment/code-review in agents',
        'sidecar-never-called pod/reader in agents',
      ]);
    await expect.poll(() => callsOf('key-of-meshed'), PATIENCE).toBeGreaterThan(0);
    expect(await inAgents('logs', 'meshed', '-c', 'proxy')).toContain('carried');
    const others = 'clusterratelimitpolicies.flyball.dev/others';
    await flyball.kubectl('wait', '--for=condition=Enforced', others, '--timeout=2m');
    const metrics = await flyball.kubectl(
      'get',
      '--raw',
      '/api/v1/namespaces/agents/pods/reader:15582/proxy/metrics',
    );
    expect(metrics.match(/^flyball_past_sidecar\{.*$/gm)).toEqual([
      'flyball_past_sidecar{upstream="openai",certainty="hint"} 1',
    ]);
  });

  it("the doctor's fixes clear the bypass once agents read their base URL from the environment", async () => {
    await runIn('reader', 'fetch(process.env.OPENAI_BASE_URL + "/models").then((answer) => answer.text())');
    const withoutAddress = '[{"op":"remove","path":"/spec/template/spec/containers/0/command"}]';
    await inAgents('patch', 'deployment/code-review', '--type=json', '-p', withoutAddress);
    await flyball.follow('docs/kubernetes/security.md#fix-a-bypass');
    await expect.poll(examine, PATIENCE).toEqual(['calls-may-go-past pod/reader in agents']);
    expect(await flyball.conditionOf('Enforced')).toMatchObject({ status: 'True' });
    expect(await inAgents('logs', 'meshed', '-c', 'flyball')).not.toContain('bypassing the sidecar');
  });
}
