// CA rotation on a cluster under load and with NetworkPolicies. First a year is compressed into four minutes: one CA is
// about to expire, and the next is old enough to take over in two minutes. Then all CAs are replaced by hand.

import { X509Certificate } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../core/common/time-units.ts';
import { createAuthority } from '../../operator/kube/certificates/certificate-authority.ts';
import { AUTHORITY_SECRET } from '../../operator/kube/certificates/certificates.ts';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { Installation } from '../installation.ts';
import { runBackupJob } from './backup-job.ts';

const PATIENCE = { timeout: 240_000, interval: 2_000 };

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
  flyball.cluster.enforceNetworkPolicies();
  await flyball.install('networkPolicy.enabled=true');
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
  agents = new AgentsUnderLimit(flyball);
  await agents.recover(MINUTE_MS);
}, 300_000);

afterAll(() => flyball?.cluster.stop());

const inFlyball = (...words: readonly string[]): Promise<string> =>
  flyball.kubectl(...words, '-n', 'flyball');
const readSidecarCas = (): Promise<string> =>
  flyball.kubectl('get', 'configmap', 'flyball-ca', '-n', 'agents', '-o', 'jsonpath={.data.ca\\.crt}');

/** How many CAs the sidecars trust. */
async function trusted(): Promise<number> {
  return (await readSidecarCas()).split('BEGIN CERTIFICATE').length - 1;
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

describe('leaked CAs', { timeout: 600_000 }, () => {
  async function readBase64(path: string, ...object: readonly string[]): Promise<string> {
    return Buffer.from(await inFlyball('get', ...object, '-o', `jsonpath={${path}}`), 'base64').toString();
  }

  /** The fingerprints of the CAs in each place that trusts one. */
  async function readTrusted(): Promise<readonly string[]> {
    const bundles = [
      await readBase64('.data.ca\\.crt', 'secret', 'flyball-authority'),
      await readBase64('.data.ca\\.crt', 'secret', 'flyball-etcd'),
      await readBase64('.webhooks[0].clientConfig.caBundle', 'mutatingwebhookconfiguration', 'flyball'),
      await readSidecarCas(),
    ];
    return bundles
      .flatMap((pem) => pem.trim().split(/(?=-----BEGIN)/))
      .map((pem) => new X509Certificate(pem).fingerprint256);
  }

  beforeAll(async () => {
    await flyball.follow('docs/kubernetes/backup.md#schedule-backups');
    await flyball.kubectl('flyball', 'stop', '--namespace', 'agents', '--agent', 'before-the-leak');
  });

  it('can be rotated as documented without restarting agents or losing enforcement', async () => {
    await agents.recover(120_000);
    const leaked = await readTrusted();
    const seen = await agents.during(async () => {
      await flyball.follow('docs/kubernetes/certificates.md#replace-a-leaked-ca');
      // Only a sidecar that trusts the new CA can confirm a new revision.
      await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', 'limit: 580'));
      await expect
        .poll(() => flyball.conditionOf('Enforced'), PATIENCE)
        .toMatchObject({ status: 'True', observedGeneration: 3, message: expect.stringContaining('3/3') });
    });
    expect(seen.over).toBe(0);
    expect(seen.usedPercent).toBeGreaterThan(0);
    process.stdout.write(`while the CAs were replaced: ${JSON.stringify(seen)}\n`);
    const current = await readTrusted();
    expect(current).toHaveLength(4);
    expect(current.filter((fingerprint) => leaked.includes(fingerprint))).toEqual([]);
    expect(await flyball.kubectl('flyball', 'stops', '-A')).toContain('before-the-leak');
    expect(await runBackupJob(flyball, 'new-ca', 'Complete')).toContain('saved');
  });

  it('are replaced, and every new certificate has an expiry metric', async () => {
    const pod = await inFlyball('get', 'pods', '-l', 'app.kubernetes.io/component=operator', '-o', 'name');
    const scrape =
      'fetch("http://127.0.0.1:15592/metrics").then((response) => response.text()).then(console.log)';
    const text = await flyball.kubectl(
      'exec',
      pod.split('\n')[0] ?? '',
      '-n',
      'flyball',
      '--',
      'node',
      '-e',
      scrape,
    );
    const days = [...text.matchAll(/_remaining_seconds\{certificate="(.+)"\} (\S+)/g)].map(
      ([, name, seconds]) => [name, Math.round(Number(seconds) / 86_400)],
    );
    expect(Object.fromEntries(days)).toEqual({
      server: 7,
      ca: 365,
      'etcd-client': 90,
      'etcd-server': 90,
      'etcd-ca': 3_650,
    });
  });
});
