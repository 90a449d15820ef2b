// A hub and the control planes of two clusters as processes, on a real etcd with a prefix for each. Results are checked
// against the providers' meters.

import { expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import type { SharesView } from '../../../operator/shares-view.ts';
import { createAuthority } from '../../certificate.ts';
import { flyball, startFlyball } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { startRelay } from '../relay.ts';
import { startEtcd } from '../store/etcd.ts';
import { writeHubTls } from './hub-files.ts';

const LIMIT = 300;
const BUDGET = `{name: all, unit: Requests, budget: {limit: ${LIMIT}, period: Total, scope: AllClusters}}`;
const PATIENCE = { timeout: 120_000, interval: 100 };

async function createWorld() {
  const folder = createFolder({ 'policy.yaml': policyOf([BUDGET]) });
  const [etcd, authority, port] = await Promise.all([startEtcd(), createAuthority(), findFreePort()]);
  onTestFinished(async () => {
    await etcd.stop();
    authority.remove();
    folder.remove();
  });
  const hubAddress = `127.0.0.1:${port}`;
  const own = await authority.issue('hub');
  const storeOf = (name: string): string[] => ['--etcd', etcd.url.origin, '--etcd-prefix', `/${name}/`];

  const startControl = async (name: string, words: readonly string[]) => {
    const usual = [
      '--policies',
      folder.pathOf('policy.yaml'),
      '--health',
      '127.0.0.1:0',
      '--page-port',
      'off',
      '--confirmation',
      'none',
    ];
    const running = startFlyball(['control', ...usual, ...storeOf(name), ...words]);
    onTestFinished(() => running.stop('SIGKILL'));
    const [, address = '', health = ''] =
      / on (\S+), metrics on (\S+)\/m/.exec(await running.said('/metrics')) ?? [];
    return { ...running, address, health };
  };

  return {
    startHub: async (clusters: string) => {
      const tls = ['--tls-cert', own.certFile, '--tls-key', own.keyFile, '--tls-ca', authority.certFile];
      const hub = await startControl('hub', ['--listen', hubAddress, '--clusters', clusters, ...tls]);
      const view = async () => (await (await fetch(`${hub.health}/v1/shares`)).json()) as SharesView;
      return { ...hub, view };
    },
    startCluster: async (name: string) => {
      const link = await startRelay(hubAddress);
      onTestFinished(() => link.close());
      const hub = [
        '--hub',
        `https://${link.address}`,
        '--hub-tls',
        await writeHubTls(folder, name, authority),
      ];
      const control = await startControl(name, ['--listen', '127.0.0.1:0', ...hub]);
      return { control, link, sidecar: await startControlled([control.address]) };
    },
    /** Runs `flyball backup` on the data of the hub. */
    backup: async (verb: string, ...words: readonly string[]): Promise<void> => {
      const ended = await flyball(['backup', verb, folder.pathOf('hub.backup'), ...storeOf('hub'), ...words]);
      expect(ended, ended.err).toMatchObject({ code: 0 });
    },
  };
}

const meterOf = ({ provider }: Governed): number => provider.meter.report().total.calls;

/** Calls until one is not allowed, or `upTo` calls are metered. Resolves to the last response's body. */
async function spend(sidecar: Governed, upTo = 2 * LIMIT): Promise<string> {
  while (meterOf(sidecar) < upTo) {
    const { status, body } = await call(sidecar);
    if (status !== 200) return body;
  }
  return 'spent';
}

/**
 * Both clusters spend. Then, while `us` is partitioned, the hub is restored from a backup that lacks the last `lost`
 * calls from `us`.
 */
async function restoreWithoutUs(lost: number) {
  const world = await createWorld();
  const first = await world.startHub('eu,us');
  const [eu, us] = await Promise.all([world.startCluster('eu'), world.startCluster('us')]);
  for (const { sidecar } of [eu, us]) await expect.poll(() => spend(sidecar, 10), PATIENCE).toBe('spent');
  await world.backup('save');
  await expect.poll(() => spend(us.sidecar, 10 + lost), PATIENCE).toBe('spent');
  us.link.cut();
  if (lost === 0) await world.backup('save');
  first.process.kill('SIGTERM');
  await first.finished;
  await world.backup('restore', '--spent-percent', '0');
  const hub = await world.startHub('eu,us');
  const drawnByEu = async (): Promise<number> => {
    const row = (await hub.view()).clusters?.find(
      ({ cluster, silentMs }) => cluster === 'eu' && silentMs < 2_000,
    );
    return row === undefined ? 0 : row.spent + row.held;
  };
  // The cluster spends its lease, which is at most half of the budget, and gets no more.
  await expect.poll(drawnByEu, PATIENCE).toBeGreaterThan(0);
  expect(await spend(eu.sidecar)).toContain('OWNER_MISSING');
  expect(meterOf(eu.sidecar)).toBeLessThanOrEqual(10 + LIMIT / 2);
  expect((await hub.view()).awaited).toContain('us');
  return { world, hub, eu, us };
}

it('a denial explains that the hub has leased no more units to the cluster', {
  timeout: 600_000,
}, async () => {
  const world = await createWorld();
  const [hub, eu] = await Promise.all([world.startHub('eu,us'), world.startCluster('eu')]);
  expect(await hub.said('/metrics')).toContain('listening for clusters');
  expect(await eu.control.said('/metrics')).toContain('listening for sidecars');
  await expect
    .poll(() => spend(eu.sidecar), PATIENCE)
    .toMatch(/This cluster has no lease left .*OWNER_MISSING/);
  expect((await flyball(['usage', '--control', hub.health])).out).toContain('flyball top');
});

it('a restored hub leases nothing until each cluster has reported, and the total stays in budget', {
  timeout: 600_000,
}, async () => {
  const { hub, eu, us } = await restoreWithoutUs(100);
  us.link.mend();
  const total = (): number => meterOf(eu.sidecar) + meterOf(us.sidecar);
  await expect.poll(() => spend(eu.sidecar).then(total), PATIENCE).toBeGreaterThanOrEqual(0.99 * LIMIT);
  for (const { sidecar } of [us, eu])
    await expect.poll(() => spend(sidecar), PATIENCE).toContain('BUDGET_EXHAUSTED');
  expect(total()).toBeLessThanOrEqual(LIMIT);
  const top = async (): Promise<string> => (await flyball(['top', '--control', hub.health, '--once'])).out;
  await expect.poll(top, PATIENCE).toMatch(new RegExp(`^eu .*/all .* ${meterOf(eu.sidecar)} +0 `, 'm'));
});

it('a restored hub resumes leasing once a lost cluster is removed from --clusters, and rejects the removed cluster', {
  timeout: 600_000,
}, async () => {
  const { world, hub, eu, us } = await restoreWithoutUs(0);
  const before = meterOf(eu.sidecar);
  hub.process.kill('SIGTERM');
  await hub.finished;
  await world.startHub('eu');
  us.link.mend();
  await expect.poll(() => spend(eu.sidecar), PATIENCE).toContain('BUDGET_EXHAUSTED');
  expect(await spend(us.sidecar)).toContain('OWNER_MISSING');
  await us.control.said(`add it to the hub's --clusters`);
  expect(meterOf(eu.sidecar)).toBeGreaterThan(before);
  expect(meterOf(eu.sidecar) + meterOf(us.sidecar)).toBeLessThanOrEqual(LIMIT);
});
