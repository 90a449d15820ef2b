// A fenced pod has no way out except its sidecar, and its policies say so when that stops being true.

import { beforeAll, expect, it } from 'vitest';
import type { Installation } from '../installation.ts';
import { addFence, type FencedNamespace } from './fenced-namespace.ts';

const WITHIN_30_S = { timeout: 30_000, interval: 500 };

const CHAT = `{ method: 'POST', headers: { authorization: 'Bearer key-of-coder', 'content-type': 'application/json' },
  body: JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: crypto.randomUUID() }] }) }`;

/** Defines `reaches`, which resolves to whether a connection opens. It runs without the variables that capture sets. */
const REACHES = `const reaches = (host, port) => new Promise((resolve) => {
  const connect = 'net.connect({ host: process.argv[1], port: process.argv[2], timeout: 3000 }).on("connect", () => process.exit(0)).on("timeout", () => process.exit(1))';
  child_process.execFile(process.execPath, ['-e', connect, host, port], { env: {} }, (error) => resolve(error === null));
});`;

const WIDER = {
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name: 'https', namespace: 'fenced' },
  spec: { podSelector: {}, policyTypes: ['Egress'], egress: [{ ports: [{ port: 443 }] }] },
};

let flyball: Installation;
let fenced: FencedNamespace;

/** Requires a cluster that enforces NetworkPolicies. The last test turns that off. */
export function describeFenceProof(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    const fromFenced = { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'fenced' } } };
    const ingress = { podSelector: {}, policyTypes: ['Ingress'], ingress: [{ from: [fromFenced] }] };
    const open = { ...WIDER, metadata: { name: 'fenced', namespace: 'models' }, spec: ingress };
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], JSON.stringify(open));
    const database = { to: [{ ipBlock: { cidr: '10.0.0.0/8' } }], ports: [{ port: 5432 }] };
    fenced = await addFence(
      flyball,
      { hosts: ['provider.models.svc'], egress: [database] },
      'flyball.dev/enforce=true',
    );
    await fenced.startAgent();
  }, 600_000);

  it('is reported as fenced, despite a listed exception, and causes no doctor findings', async () => {
    expect(await fenced.enforced()).toMatch(/^True .*1\/1 pods are fenced/);
    expect(await flyball.kubectl('flyball', 'doctor')).not.toContain('fenced');
  });

  it('reaches its provider through the sidecar, and in no other way', async () => {
    const pod = await flyball.kubectl('get', 'pods', '-n', 'models', '-o=jsonpath={.items[0].status.podIP}');
    const seen = await fenced.run(`${REACHES}
      const governed = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', ${CHAT});
      const relay = await new Promise((resolve) => https.request({
        host: 'flyball-relay', port: 15586, method: 'CONNECT', path: 'provider.models.svc:80', rejectUnauthorized: false,
        headers: { 'proxy-authorization': 'Bearer ' + fs.readFileSync('/var/run/secrets/kubernetes.io/serviceaccount/token') },
        agent: new https.Agent(),
      }).on('connect', ({ statusCode }) => resolve(statusCode)).end());
      const direct = await Promise.all([reaches('provider.models.svc', 80), reaches('${pod}', 8080), reaches('kubernetes.default', 443)]);
      const allowed = await reaches('flyball-relay', 15586);
      return { governed: [governed.status, governed.headers.has('flyball-decision')], relay, direct, allowed };`);
    expect(seen).toEqual({ governed: [200, true], relay: 407, direct: [false, false, false], allowed: true });
    expect((await flyball.meter()).accounts['key-of-coder']?.calls).toBe(1);
  });

  it('shows a NetworkPolicy that widens the fence', async () => {
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], JSON.stringify(WIDER));
    await expect.poll(fenced.enforced, WITHIN_30_S).toMatch(/^False FenceWidened .*NetworkPolicy https/);
    await fenced.kubectl('delete', 'networkpolicy', 'https');
    await expect.poll(fenced.enforced, WITHIN_30_S).toMatch(/^True/);
  });

  it.skipIf(process.env.FLYBALL_KIND)(
    'shows within 30 s that the network no longer enforces it',
    async () => {
      await flyball.cluster.ignoreNetworkPolicies();
      await expect.poll(fenced.enforced, WITHIN_30_S).toMatch(/^False FenceNotEnforced/);
      const findings = await flyball.cluster.run('sh', ['-c', 'kubectl flyball doctor || true']);
      expect(findings).toMatch(/deployment\/coder in fenced.*turn on NetworkPolicy enforcement/s);
    },
  );
}
