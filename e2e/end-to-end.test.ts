// An installation as docs/kubernetes/install.md describes it, under a default-deny NetworkPolicy: the policies of the
// chart and of docs/kubernetes/security.md allow exactly what Flyball needs. Each test builds on the previous ones.
//
// CI runs this file and demo.test.ts on every change. A test that takes long belongs in a *.slow.test.ts file.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from './agents-under-limit.ts';
import { describeAdministration } from './end-to-end/administration.ts';
import { describeFenceProof } from './fence/proof.ts';
import { describeGatewayCallers } from './gateway/callers.ts';
import { Installation } from './installation.ts';

const VALUES = ['networkPolicy.enabled=true', 'etcd.replicas=3', 'page.url=http://flyball.flyball.svc:15598'];

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-e2e');
  flyball.cluster.enforceNetworkPolicies();
}, 240_000);

afterAll(() => flyball?.cluster.stop());

/** Returns the NetworkPolicy that docs/kubernetes/security.md recommends for agents. */
function readDocumentedPolicy(): string {
  const page = readFileSync(new URL('../docs/kubernetes/security.md', import.meta.url), 'utf8');
  const [, policy] = /```yaml\n([^`]*kind: NetworkPolicy[^`]*)```/.exec(page) ?? [];
  if (policy === undefined) throw new Error('the page has no NetworkPolicy');
  return policy;
}

/** The ports among `ports` that an unrelated pod can connect to. */
async function openToOtherPod(component: string, ports: readonly number[]): Promise<unknown> {
  const path = 'jsonpath={.items[0].status.podIP}';
  const address = await flyball.kubectl('get', 'pods', '-A', '-l', component, '-o', path);
  const connect = `
    const open = ${JSON.stringify(ports)}.map((port) => new Promise((resolve) => {
      const socket = require('net').connect(port, '${address}');
      socket.on('connect', () => resolve([port])).on('error', () => resolve([])).setTimeout(10_000, () => resolve([]));
    }));
    Promise.all(open).then((all) => { console.log(JSON.stringify(all.flat())); process.exit(); });`;
  return JSON.parse(await flyball.kubectl('exec', 'stranger', '--', 'node', '-e', connect));
}

describe('with a default-deny NetworkPolicy', () => {
  it('helm installs Flyball', async () => {
    await flyball.kubectl('flyball', 'doctor', '--before-install');
    await flyball.apply('denied.yaml');
    // The images are on the node under the chart's default names.
    await flyball.follow('docs/kubernetes/install.md#the-chart', {
      REGISTRY: 'flyball.invalid',
      '--wait': `--wait --set ${VALUES.join()}`,
    });
    expect(await flyball.kubectl('get', 'deployment', 'flyball', '-n', 'flyball')).toContain('2/2');
  }, 150_000);

  it('`helm test` confirms that a sidecar receives policies', async () => {
    const printed = await flyball.cluster.run('helm', ['test', 'flyball', '--namespace', 'flyball']);
    expect(printed).toContain('Phase:          Succeeded');
  }, 90_000);
});

describe('agents under the documented NetworkPolicy', () => {
  beforeAll(async () => {
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], readDocumentedPolicy());
    await flyball.apply('agents.yaml');
    await flyball.apply('policy.yaml');
    await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=60s');
    await flyball.waitFor('Enforced=True');
  }, 150_000);

  // The gateway's pods request little or no CPU, so on a busy machine these agents would starve them.
  afterAll(() => flyball.kubectl('delete', 'frlp,deployment', 'code-review', '-n', 'agents'));

  it('cause no doctor findings', async () => {
    expect(await flyball.kubectl('flyball', 'doctor')).toBe('');
  }, 60_000);

  it('are listed with their pods, policy and last call', async () => {
    const listed = await flyball.kubectl('flyball', 'agents', '-n', 'agents');
    expect(listed).toMatch(/^code-review +3 +deployment\/code-review +code-review +\d+ s ago$/m);
  }, 60_000);

  it('need no upgrade, and would be restarted by an uninstall', async () => {
    const dryRun = (words: string) =>
      flyball.cluster.run('sh', ['-c', `kubectl flyball ${words} --dry-run 2>&1`]);
    expect(await dryRun('upgrade -A')).toContain('all sidecars already use the image');
    expect(await dryRun('uninstall')).toMatch(/code-review.*helm uninstall flyball/s);
  }, 60_000);

  // These tests are mostly idle, so they run concurrently.
  it.concurrent('use their shared limit without exceeding it', async () => {
    const agents = new AgentsUnderLimit(flyball);
    await agents.recover(60_000);
    const seen = await agents.undisturbed();
    expect(seen).toMatchObject({ over: 0 });
    expect(seen.usedPercent).toBeGreaterThan(90);
  }, 300_000);

  it.concurrent("run in a cluster where unrelated pods can reach the metrics and operator ports, but not etcd's data ports", async () => {
    const component = 'app.kubernetes.io/component';
    expect(await openToOtherPod(`${component}=etcd`, [2379, 2380, 2381])).toEqual([2381]);
    expect(await openToOtherPod(`${component}=operator`, [15590, 15592])).toEqual([15590, 15592]);
    expect(await openToOtherPod('app=code-review', [15582])).toEqual([15582]);
  }, 90_000);

  describe('an administrator', () => describeAdministration(() => flyball));
});

describe('a gateway', () => {
  describeGatewayCallers(() => flyball);
  // A test bypasses this pod's sidecar, which the doctor would report in a later test once the sidecar has noticed.
  afterAll(() => flyball.kubectl('delete', 'pod', 'injected', '-n', 'functions'));
});

describe('a pod in a fenced namespace', () => describeFenceProof(() => flyball));
