// Scheduled backups and the replacement of a CA, as docs/kubernetes/production.md describes them, under load and with
// NetworkPolicies. The steps build on each other.

import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from './agents-under-limit.ts';
import { Installation } from './installation.ts';

const PATIENCE = { timeout: 240_000, interval: 2_000 };

const folder = mkdtempSync(join(tmpdir(), 'flyball-maintenance-'));
const file = join(folder, 'flyball.backup');
let flyball: Installation;
let agents: AgentsUnderLimit;

beforeAll(async () => {
  flyball = await Installation.create('flyball-maintain');
  flyball.cluster.enforceNetworkPolicies();
  await flyball.install('networkPolicy.enabled=true', 'backup.keep=2');
  await flyball.kubectl('label', 'namespace', 'flyball', 'pod-security.kubernetes.io/enforce=restricted');
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
  await flyball.kubectl('flyball', 'stop', '--namespace', 'agents', '--agent', 'before-the-backup');
  agents = new AgentsUnderLimit(flyball);
}, 600_000);

afterAll(() => {
  rmSync(folder, { recursive: true });
  return flyball?.cluster.stop();
});

const inFlyball = (...words: readonly string[]): Promise<string> =>
  flyball.kubectl(...words, '-n', 'flyball');
const readStops = (): Promise<string> => flyball.kubectl('flyball', 'stops', '-A').catch(String);

/** Runs the CronJob once, and resolves to its log. */
async function runBackup(job: string, condition: 'Complete' | 'Failed'): Promise<string> {
  await inFlyball('create', 'job', job, '--from=cronjob/flyball-backup');
  await inFlyball('wait', 'job', job, `--for=condition=${condition}`, '--timeout=4m');
  return inFlyball('logs', '-l', `job-name=${job}`);
}

describe('scheduled backups', { timeout: 600_000 }, () => {
  let newest: string;

  it('run on their schedule, and only the newest are kept', async () => {
    await flyball.follow('docs/kubernetes/production.md#schedule-backups', { '@hourly': "'* * * * *'" });
    const lastSuccess = () =>
      inFlyball('get', 'jobs', '-o', 'jsonpath={.items[?(@.status.succeeded)].metadata.name}');
    await expect.poll(lastSuccess, PATIENCE).toMatch(/flyball-backup-\d+/);
    await inFlyball('patch', 'cronjob', 'flyball-backup', '-p', '{"spec": {"suspend": true}}');
    await expect
      .poll(() => inFlyball('get', 'cronjob', 'flyball-backup', '-o', 'jsonpath={.status.active}'), PATIENCE)
      .toBe('');
    const log = await runBackup('third', 'Complete');
    expect(log).toMatch(/^saved \d+ keys to \S+\ndeleted \S+\n$/);
    newest = log;
  });

  it('fail once etcd has been emptied', async () => {
    await flyball.follow('docs/kubernetes/production.md#begin-with-an-empty-etcd', { MEMBERS: '1' });
    expect(await runBackup('empty', 'Failed')).toMatch(/no Flyball data found|before it was emptied/);
  });

  it('can be fetched and restored, and resume after the restore', async () => {
    await flyball.follow('docs/kubernetes/production.md#fetch-a-scheduled-backup', {
      '> flyball.backup': `> ${file}`,
    });
    const keys = readFileSync(file, 'utf8').trimEnd().split('\n').length - 1;
    expect(newest).toContain(`saved ${keys} keys`);
    await flyball.follow('docs/kubernetes/production.md#restore-a-backup', { 'flyball.backup': file });
    await expect.poll(readStops, PATIENCE).toContain('before-the-backup');
    expect(await runBackup('restored', 'Complete')).toContain('saved');
  });
});

describe('the certificates', { timeout: 600_000 }, () => {
  async function readBase64(path: string, ...object: readonly string[]): Promise<string> {
    return Buffer.from(await inFlyball('get', ...object, '-o', `jsonpath={${path}}`), 'base64').toString();
  }

  /** The fingerprints of the CAs in each place that trusts one. */
  async function readTrusted(): Promise<readonly string[]> {
    const bundles = [
      await readBase64('.data.ca\\.crt', 'secret', 'flyball-authority'),
      await readBase64('.data.ca\\.crt', 'secret', 'flyball-etcd'),
      await readBase64('.webhooks[0].clientConfig.caBundle', 'mutatingwebhookconfiguration', 'flyball'),
      await flyball.kubectl(
        'get',
        'configmap',
        'flyball-ca',
        '-n',
        'agents',
        '-o',
        'jsonpath={.data.ca\\.crt}',
      ),
    ];
    return bundles
      .flatMap((pem) => pem.trim().split(/(?=-----BEGIN)/))
      .map((pem) => new X509Certificate(pem).fingerprint256);
  }

  it('each have an expiry metric', async () => {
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

  it('can be rotated as documented without restarting agents or losing enforcement', async () => {
    await agents.recover(120_000);
    const leaked = await readTrusted();
    const seen = await agents.during(async () => {
      await flyball.follow('docs/kubernetes/production.md#replace-a-leaked-ca');
      // Only a sidecar that trusts the new CA can confirm a new revision.
      await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', 'limit: 590'));
      await expect
        .poll(() => flyball.conditionOf('Enforced'), PATIENCE)
        .toMatchObject({ status: 'True', observedGeneration: 2, message: expect.stringContaining('3/3') });
    });
    expect(seen.over).toBe(0);
    expect(seen.usedPercent).toBeGreaterThan(0);
    process.stdout.write(`while the CAs were replaced: ${JSON.stringify(seen)}\n`);
    const trusted = await readTrusted();
    expect(trusted).toHaveLength(4);
    expect(trusted.filter((fingerprint) => leaked.includes(fingerprint))).toEqual([]);
    expect(await readStops()).toContain('before-the-backup');
    expect(await runBackup('new-ca', 'Complete')).toContain('saved');
  });
});
