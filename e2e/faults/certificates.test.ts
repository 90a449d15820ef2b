// CA rotation on a cluster under load, with a year compressed into four minutes. The first CA is about to expire, and
// the second is old enough to take over in two minutes.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createAuthority } from '../../operator/kube/certificates/certificate-authority.ts';
import { AUTHORITY_SECRET } from '../../operator/kube/certificates/certificates.ts';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { Installation } from '../installation.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

let flyball: Installation;
let agents: AgentsUnderLimit;

beforeAll(async () => {
  flyball = await Installation.create('flyball-certificates');
  await flyball.kubectl('create', 'namespace', 'flyball');
  const wallMs = Date.now();
  const authorities = [
    await createAuthority(2 * HOUR_MS + 4 * MINUTE_MS, wallMs - 2 * HOUR_MS),
    await createAuthority(DAY_MS, wallMs - HOUR_MS + 2 * MINUTE_MS),
  ];
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: AUTHORITY_SECRET, namespace: 'flyball' },
    stringData: {
      'ca.crt': authorities.map(({ cert }) => `${cert}\n`).join(''),
      'ca.key': authorities.map(({ key }) => `${key}\n`).join(''),
    },
  };
  await flyball.cluster.run('kubectl', ['create', '-f', '-'], JSON.stringify(secret));
  await flyball.install();
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
  agents = new AgentsUnderLimit(flyball);
  await agents.recover(MINUTE_MS);
}, 300_000);

afterAll(() => flyball?.cluster.stop());

/** How many CAs the sidecars trust. */
async function trusted(): Promise<number> {
  const path = 'jsonpath={.data.ca\\.crt}';
  const certificates = await flyball.kubectl('get', 'configmap', 'flyball-ca', '-n', 'agents', '-o', path);
  return certificates.split('BEGIN CERTIFICATE').length - 1;
}

describe('when the control plane certificates are signed by a new CA', () => {
  it('agents are barely affected and the limit is not exceeded', async () => {
    expect(await trusted()).toBe(2);
    const seen = await agents.during(() =>
      expect.poll(trusted, { timeout: 6 * MINUTE_MS, interval: 1_000 }).toBe(1),
    );
    expect(seen.over).toBe(0);
    expect(seen.usedPercent).toBeGreaterThan(90);
  }, 420_000);

  it('new pods get sidecars, which receive policies', async () => {
    await flyball.kubectl('rollout', 'restart', 'deployment/code-review', '-n', 'agents');
    await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=2m');
    await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', 'limit: 590'));
    await flyball.waitFor('Enforced=True');
    expect(await flyball.conditionOf('Enforced')).toMatchObject({
      message: expect.stringContaining('3/3 sidecars'),
    });
  }, 180_000);
});
