// The chart's etcd, with three members and NetworkPolicies, loses a volume and then all data, as
// docs/kubernetes/backup.md describes. Each test builds on the previous ones.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { Installation } from '../installation.ts';
import { expectBalanced, SPENDER, Spenders } from '../spenders.ts';
import { runBackupJob } from './backup-job.ts';

const PATIENCE = { timeout: 240_000, interval: 2_000 };

/** More than the agents spend in these tests. */
const BUDGET = 1_000_000;

const folder = mkdtempSync(join(tmpdir(), 'flyball-backup-'));
const file = join(folder, 'flyball.backup');
let flyball: Installation;
let spenders: Spenders;

beforeAll(async () => {
  flyball = await Installation.create('flyball-etcd', SPENDER);
  flyball.cluster.enforceNetworkPolicies();
  await flyball.install('etcd.replicas=3', 'networkPolicy.enabled=true', 'backup.keep=2');
  await flyball.kubectl('label', 'namespace', 'flyball', 'pod-security.kubernetes.io/enforce=restricted');
  await flyball.startAgents();
  await applyPolicy('first');
  await flyball.kubectl('flyball', 'stop', '--namespace', 'agents', '--agent', 'before-the-backup');
}, 600_000);

afterAll(async () => {
  rmSync(folder, { recursive: true });
  await flyball?.cluster.stop();
});

const inFlyball = (...words: readonly string[]): Promise<string> =>
  flyball.kubectl(...words, '-n', 'flyball');
const readStops = (): Promise<string> => flyball.kubectl('flyball', 'stops', '-A').catch(String);
const verify = (): Promise<string> => flyball.kubectl('flyball', 'audit', 'verify');

async function applyPolicy(change: string): Promise<void> {
  const budget = `  - {name: all, unit: Requests, budget: {limit: ${BUDGET}, period: Total}}\n`;
  const other = `  - {name: ${change}, per: [pod], unit: Requests, rates: [{limit: 1000, window: 1s}]}\n`;
  await flyball.apply('policy.yaml', (text) => text + budget + other);
  await flyball.waitFor('Enforced=True');
}

it('a member that lost its volume is replaced without data loss', { timeout: 900_000 }, async () => {
  spenders = await Spenders.create(flyball);
  await spenders.scale(1);
  await expect.poll(verify, { timeout: 120_000 }).toContain('unbroken');
  const record = await verify();
  const cost = await spenders.during(async () => {
    expect(await flyball.follow('docs/kubernetes/backup.md#replace-one-etcd-member')).toContain(
      'was replaced',
    );
    // The new member is now needed for quorum.
    await flyball.kubectl('delete', 'pod', 'flyball-etcd-0', '-n', 'flyball');
    await expect.poll(verify, { timeout: 120_000 }).toBe(record);
  });
  expectBalanced(cost);
});

describe('scheduled backups', { timeout: 600_000 }, () => {
  let newest: string;

  it('run on their schedule, and only the newest are kept', async () => {
    await flyball.follow('docs/kubernetes/backup.md#schedule-backups', { '@hourly': "'* * * * *'" });
    const lastSuccess = () =>
      inFlyball('get', 'jobs', '-o', 'jsonpath={.items[?(@.status.succeeded)].metadata.name}');
    await expect.poll(lastSuccess, PATIENCE).toMatch(/flyball-backup-\d+/);
    await inFlyball('patch', 'cronjob', 'flyball-backup', '-p', '{"spec": {"suspend": true}}');
    await expect
      .poll(() => inFlyball('get', 'cronjob', 'flyball-backup', '-o', 'jsonpath={.status.active}'), PATIENCE)
      .toBe('');
    const log = await runBackupJob(flyball, 'third', 'Complete');
    expect(log).toMatch(/^saved \d+ keys to \S+\ndeleted \S+\n$/);
    newest = log;
  });

  it('fail while etcd is empty, and can be restored without restarting agents', async () => {
    const agentsBefore = await flyball.listRestarts('agents');
    const cost = await spenders.during(async () => {
      await applyPolicy('lost');
      await flyball.follow('docs/kubernetes/backup.md#begin-with-an-empty-etcd', { MEMBERS: '3' });
      expect(await runBackupJob(flyball, 'empty', 'Failed')).toMatch(
        /no Flyball data found|before it was emptied/,
      );
      await flyball.follow('docs/kubernetes/backup.md#fetch-a-scheduled-backup', {
        '> flyball.backup': `> ${file}`,
      });
      const keys = readFileSync(file, 'utf8').trimEnd().split('\n').length - 1;
      expect(newest).toContain(`saved ${keys} keys`);
      expect(
        await flyball.follow('docs/kubernetes/backup.md#restore-a-backup', { 'flyball.backup': file }),
      ).toContain('with 1 gap');
    });
    expectBalanced(cost);
    await expect.poll(readStops, PATIENCE).toContain('before-the-backup');
    await applyPolicy('after');
    const revision = ['get', 'frlp', 'code-review', '-n', 'agents', '-o', 'jsonpath={.status.revision}'];
    await expect.poll(() => flyball.kubectl(...revision), { timeout: 60_000 }).toMatch(/^\d{12}$/);
    await flyball.waitFor('Enforced=True');
    await new AgentsUnderLimit(flyball).recover(120_000);
    expect(await flyball.listRestarts('agents')).toBe(agentsBefore);
  });

  it('resume after the restore', async () => {
    expect(await runBackupJob(flyball, 'restored', 'Complete')).toContain('saved');
  });
});
