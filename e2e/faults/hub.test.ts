// Two clusters spend the budgets of one policy through a hub, with one provider as the judge. Each has agents of two
// teams, which want more than they may have. The steps build on each other.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { findFreePort } from '../../examples/cluster/cluster.ts';
import { startEtcd } from '../../examples/cluster/etcd.ts';
import { FLYBALL, type Member, startMember } from '../../examples/cluster/member.ts';
import { createProvider, type Provider } from '../../examples/provider/provider.ts';
import { BRIDGE_HOST, type Bridge, startBridge } from '../cluster/bridge.ts';
import { runProgram } from '../cluster/program.ts';
import { Installation } from '../installation.ts';

const POLICY = new URL('../manifests/company.yaml', import.meta.url).pathname;

/** The amounts of that policy, in millionths of a dollar. */
const BUDGET = { sales: 100_000, research: 400_000, company: 450_000 };

const PATIENCE = { timeout: 120_000 };

/** Makes a CA in the folder `$0`, and a folder with ca.crt, tls.crt and tls.key for the hub and for each cluster. */
const CERTIFICATES = `cd "$0"
  issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"; }
  issue -subj /CN=ca -keyout ca.key -out ca.crt
  for name in hub eu us; do
    mkdir $name && cp ca.crt $name
    issue -subj /CN=$name -keyout $name/tls.key -out $name/tls.crt -CA ca.crt -CAkey ca.key \\
      -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${BRIDGE_HOST}
  done`;

type Site = { readonly installation: Installation; readonly link: Bridge };

const cleanups: (() => unknown)[] = [];
let provider: Provider;
let hubWords: readonly string[];
let hub: Member;
let eu: Site;
let us: Site;

async function startHub(): Promise<void> {
  const words = ['control', '--policies', POLICY, '--clusters', 'eu,us', ...hubWords];
  hub = await startMember(FLYBALL, words, /metrics on (\S+)\/metrics/);
}

async function startSite(name: string, hubPort: number, hubTls: string): Promise<Site> {
  const installation = await Installation.create(`flyball-hub-${name}`);
  const { cluster } = installation;
  cleanups.push(() => cluster.stop());
  const link = await startBridge(cluster, 15590, hubPort);
  const models = await startBridge(cluster, 4010, Number(new URL(provider.url).port));
  cleanups.push(link.close, models.close);
  await installation.kubectl('create', 'namespace', 'flyball');
  await installation.kubectl('create', 'secret', 'generic', 'hub', '-n', 'flyball', `--from-file=${hubTls}`);
  await installation.install(`hub.url=https://${BRIDGE_HOST}:15590`, 'hub.tlsSecret=hub');
  await installation.apply('company.yaml');
  return { installation, link };
}

async function startTeams({ installation }: Site, cluster: string): Promise<void> {
  for (const team of ['sales', 'research'])
    await installation.apply('team.yaml', (text) =>
      text.replaceAll('TEAM', team).replace('CLUSTER', cluster),
    );
}

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-hub-'));
  cleanups.push(() => rmSync(folder, { recursive: true }));
  await runProgram('sh', ['-ec', CERTIFICATES, folder]);
  const [etcd, port] = await Promise.all([startEtcd(join(folder, 'etcd')), findFreePort()]);
  provider = await createProvider();
  cleanups.push(etcd.kill, () => provider.close());
  const own = (file: string): string => join(folder, 'hub', file);
  hubWords = [
    ...['--etcd', etcd.url, '--listen', `127.0.0.1:${port}`, '--health', '127.0.0.1:0', '--page-port', 'off'],
    ...['--tls-cert', own('tls.crt'), '--tls-key', own('tls.key'), '--tls-ca', own('ca.crt')],
  ];
  await startHub();
  cleanups.push(() => hub.kill());
  eu = await startSite('eu', port, join(folder, 'eu'));
  us = await startSite('us', port, join(folder, 'us'));
  await Promise.all([startTeams(eu, 'eu'), startTeams(us, 'us')]);
}, 900_000);

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
}, 120_000);

/** What the provider has billed to the keys that contain this text, in millionths of a dollar. */
function billed(part = ''): number {
  const accounts = Object.entries(provider.meter.report().accounts).filter(([key]) => key.includes(part));
  return accounts.reduce((sum, [, { costMicros }]) => sum + costMicros, 0);
}

/** Resolves once the agents of research have made about ten more calls in each cluster. */
async function expectResearchToGoOn(): Promise<void> {
  for (const key of ['eu-research', 'us-research']) {
    const before = billed(key);
    await expect.poll(() => billed(key), PATIENCE).toBeGreaterThan(before + 1_000);
  }
}

it('agents of both clusters draw on the budgets', expectResearchToGoOn, 300_000);

it('a cluster that is cut off for a minute spends what it holds, and the other goes on', async () => {
  us.link.cut();
  await pause(5_000);
  const before = { eu: billed('eu-'), us: billed('us-') };
  await pause(55_000);
  expect(billed('eu-')).toBeGreaterThan(before.eu);
  expect(billed('us-')).toBeGreaterThan(before.us);
  us.link.mend();
  await expectResearchToGoOn();
});

it('both go on after the operators of one are killed', async () => {
  const { installation } = eu;
  const operators = ['pods', '-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];
  const field = (name: string): Promise<string> =>
    installation.kubectl(
      'get',
      ...operators,
      '-o',
      `jsonpath={.items[*].status.containerStatuses[0].${name}}`,
    );
  for (const id of (await field('containerID')).replaceAll('containerd://', '').split(' '))
    await installation.cluster.onNode(`ctr -n k8s.io task kill -s KILL ${id}`);
  await expect.poll(() => field('restartCount'), PATIENCE).toBe('1 1');
  await expect.poll(() => field('ready'), PATIENCE).toBe('true true');
  await expectResearchToGoOn();
}, 300_000);

it('both go on after the hub is killed and started again', async () => {
  await hub.kill();
  await startHub();
  await expectResearchToGoOn();
}, 300_000);

it('the budgets are used up, and none is exceeded', async () => {
  // Longer than any fault delays a call.
  for (let before = -1; billed() > before; await pause(20_000)) before = billed();
  const out = await runProgram(FLYBALL, ['top', '--control', hub.said[1] ?? '']);
  process.stdout.write(
    `${out}\nbilled: ${['', 'sales', 'research', 'eu-', 'us-'].map((part) => `${part || 'all'} ${billed(part)}`)}\n`,
  );
  expect(billed()).toBeLessThanOrEqual(BUDGET.company);
  expect(billed('sales')).toBeLessThanOrEqual(BUDGET.sales);
  expect(billed('research')).toBeLessThanOrEqual(BUDGET.research);
  // A killed owner costs the use that it had saved ahead, and the shares that were in transit.
  expect(billed()).toBeGreaterThan(0.97 * BUDGET.company);
  expect(billed('sales')).toBeGreaterThan(0.9 * BUDGET.sales);
  for (const cluster of ['eu', 'us'])
    expect(out).toMatch(new RegExp(`^${cluster} .* label:team=research `, 'm'));
}, 600_000);
