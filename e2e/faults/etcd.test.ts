// The chart's etcd is upgraded, loses a volume, and loses all data, as docs/kubernetes/production.md#backup-and-restore describes. Each test builds on
// the previous ones.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { Installation } from '../installation.ts';
import { expectBalanced, SPENDER, Spenders } from '../spenders.ts';

const CHART = new URL('../../helm/flyball', import.meta.url).pathname;
const PREVIOUS = new URL('../fixtures/flyball-0.1.0.tgz', import.meta.url).pathname;
const WAIT = ['--wait', '--timeout', '5m'];
const NO_VOLUME = ['--set', 'etcd.persistence.enabled=false'];

/** More than the agents spend in these tests. */
const BUDGET = 1_000_000;

let flyball: Installation;
const folder = mkdtempSync(join(tmpdir(), 'flyball-backup-'));
const FILE = { 'flyball.backup': join(folder, 'flyball.backup') };

beforeAll(async () => {
  flyball = await Installation.create('flyball-etcd', SPENDER);
}, 600_000);

afterAll(async () => {
  rmSync(folder, { recursive: true });
  await flyball?.cluster.stop();
});

const helm = (...args: readonly string[]): Promise<string> =>
  flyball.cluster.run('helm', [...args, '--namespace', 'flyball']);

/** Lists pods with their container restart counts. */
function podsOf(namespace: string, selector: string): Promise<string> {
  const path = 'jsonpath={range .items[*]}{.metadata.uid} {.status..restartCount}{"\\n"}{end}';
  return flyball.kubectl('get', 'pods', '-n', namespace, '-l', selector, '-o', path);
}

const members = (): Promise<string> => podsOf('flyball', 'app.kubernetes.io/component=etcd');
const agents = (): Promise<string> => podsOf('agents', 'app=code-review');
const verify = (): Promise<string> => flyball.kubectl('flyball', 'audit', 'verify');

async function applyPolicy(change: string): Promise<void> {
  const budget = `  - {name: all, unit: Requests, budget: {limit: ${BUDGET}, period: Total}}\n`;
  const other = `  - {name: ${change}, per: [pod], unit: Requests, rates: [{limit: 1000, window: 1s}]}\n`;
  await flyball.apply('policy.yaml', (text) => text + budget + other);
  await flyball.waitFor('Enforced=True');
}

describe('an etcd without a volume', { timeout: 600_000 }, () => {
  let before = '';

  beforeAll(async () => {
    // The image is the current one, which needs more permissions than the previous chart grants.
    const grant = ['--clusterrole=cluster-admin', '--serviceaccount=flyball:flyball'];
    await flyball.kubectl('create', 'clusterrolebinding', 'more-rights', ...grant);
    await helm('install', 'flyball', PREVIOUS, '--create-namespace', ...NO_VOLUME, ...WAIT);
    before = (await members()) + (await verify());
  }, 600_000);

  it('is unaffected by an upgrade to an image that cannot be pulled', async () => {
    const missing = ['--set', 'etcd.image.tag=missing,etcd.image.pullPolicy=Never', '--timeout', '45s'];
    await expect(helm('upgrade', 'flyball', CHART, ...NO_VOLUME, ...missing)).rejects.toThrow(
      /pre-upgrade hooks failed/,
    );
    expect(await flyball.kubectl('get', 'jobs', '-n', 'flyball')).toContain('pull-etcd-image');
    const image = ['get', 'statefulset/flyball-etcd', '-n', 'flyball', '-o', 'jsonpath={..image}'];
    expect(await flyball.kubectl(...image)).toBe('flyball.dev/etcd:3.6.8');
  });

  it('keeps its pod and data during an upgrade', async () => {
    await helm('upgrade', 'flyball', CHART, ...NO_VOLUME, ...WAIT);
    expect((await members()) + (await verify())).toBe(before);
  });

  it('is upgraded to the new image by the documented manual steps', async () => {
    await flyball.follow('docs/kubernetes/production.md#upgrade-an-etcd-without-a-volume', { MEMBERS: '1' });
    const image = ['get', 'pod/flyball-etcd-0', '-n', 'flyball', '-o', 'jsonpath={.spec..image}'];
    expect(await flyball.kubectl(...image)).not.toBe('flyball.dev/etcd:3.6.8');
    await helm('uninstall', 'flyball', '--wait');
    await flyball.kubectl('delete', 'clusterrolebinding', 'more-rights');
    // Helm leaves the hook of the failed upgrade, whose pod stays until its Job's deadline.
    const pods = () => podsOf('flyball', 'app.kubernetes.io/component notin (etcd-image,local-image)');
    await expect.poll(pods, { timeout: 120_000 }).toBe('');
  });
});

describe('a three-member etcd cluster', { timeout: 900_000 }, () => {
  let spenders: Spenders;

  beforeAll(async () => {
    flyball.cluster.enforceNetworkPolicies();
    await helm('install', 'flyball', CHART, '--set', 'etcd.replicas=3,networkPolicy.enabled=true', ...WAIT);
    await flyball.startAgents();
    await applyPolicy('first');
    spenders = await Spenders.create(flyball);
    await spenders.scale(1);
  }, 900_000);

  it('replaces a member that lost its volume, without data loss', async () => {
    await expect.poll(verify, { timeout: 120_000 }).toContain('unbroken');
    const record = await verify();
    const cost = await spenders.during(async () => {
      expect(await flyball.follow('docs/kubernetes/production.md#replace-one-etcd-member')).toContain(
        'was replaced',
      );
      // The new member is now needed for quorum.
      await flyball.kubectl('delete', 'pod', 'flyball-etcd-0', '-n', 'flyball');
      await expect.poll(verify, { timeout: 120_000 }).toBe(record);
    });
    expectBalanced(cost);
  });

  it('can be restored from a backup without restarting agents', async () => {
    const before = await agents();
    const cost = await spenders.during(async () => {
      await flyball.follow('docs/kubernetes/production.md#save-a-backup', FILE);
      await applyPolicy('lost');
      await flyball.follow('docs/kubernetes/production.md#begin-with-an-empty-etcd', { MEMBERS: '3' });
      expect(await flyball.follow('docs/kubernetes/production.md#restore-a-backup', FILE)).toContain(
        'with 1 gap',
      );
    });
    expectBalanced(cost);
    await applyPolicy('after');
    const revision = ['get', 'frlp', 'code-review', '-n', 'agents', '-o', 'jsonpath={.status.revision}'];
    await expect.poll(() => flyball.kubectl(...revision), { timeout: 60_000 }).toMatch(/^\d{12}$/);
    await flyball.waitFor('Enforced=True');
    await new AgentsUnderLimit(flyball).recover(120_000);
    expect(await agents()).toBe(before);
  });
});
