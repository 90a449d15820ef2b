// Two clusters share one policy's budgets through a hub, checked against one provider's meter. Each runs agents of two
// teams whose demand exceeds the budgets. The hub is installed following the guide. The steps build on each other.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../examples/provider/provider.ts';
import { BRIDGE_HOST, type Bridge, exposeService, startBridge } from '../cluster/bridge.ts';
import { Doctor } from '../doctor.ts';
import { Installation } from '../installation.ts';
import type { Placeholders } from '../manual.ts';

const POLICY = new URL('../manifests/company.yaml', import.meta.url).pathname;

/** The amounts of that policy, in millionths of a dollar. */
const BUDGET = { sales: 100_000, research: 400_000, company: 450_000 };

const PATIENCE = { timeout: 120_000 };

const GUIDE = 'docs/guides/teams-and-clusters.md';
const HUB_NAMESPACE = 'flyball-hub';

type Site = { readonly installation: Installation; readonly link: Bridge };

const folder = mkdtempSync(join(tmpdir(), 'flyball-hub-'));
const TLS = { 'hub-tls': join(folder, 'hub-tls') };
const cleanups: (() => unknown)[] = [() => rmSync(folder, { recursive: true })];
let provider: Provider;
/** This cluster hosts the hub, but reaches it by the same route as the other cluster. */
let eu: Site;
let us: Site;

async function createCluster(name: string): Promise<Installation> {
  const installation = await Installation.create(`flyball-hub-${name}`);
  cleanups.push(() => installation.cluster.stop());
  return installation;
}

async function createCertificates(installation: Installation, changes: Placeholders = {}): Promise<void> {
  await installation.follow(`${GUIDE}#create-the-certificates`, {
    ...TLS,
    ...changes,
    'DNS:hub.example.com': `IP:${BRIDGE_HOST}`,
  });
}

/** Resolves to the hub's port on loopback. */
async function installHub(installation: Installation): Promise<number> {
  await createCertificates(installation);
  await installation.follow(`${GUIDE}#install-the-hub`, {
    ...TLS,
    'company.yaml': POLICY,
    LoadBalancer: 'NodePort',
  });
  const service = await exposeService(installation.cluster, `hub.${HUB_NAMESPACE}.svc.cluster.local`, 15590);
  cleanups.push(service.close);
  return service.port;
}

async function connect(installation: Installation, name: string, hubPort: number): Promise<Site> {
  const { cluster } = installation;
  const link = await startBridge(cluster, 15590, hubPort);
  const models = await startBridge(cluster, 4010, Number(new URL(provider.url).port));
  cleanups.push(link.close, models.close);
  await installation.follow(`${GUIDE}#connect-a-cluster`, {
    ...TLS,
    CLUSTER: name,
    'hub.example.com': BRIDGE_HOST,
    'company.yaml': POLICY,
  });
  return { installation, link };
}

async function startTeams({ installation }: Site, cluster: string): Promise<void> {
  for (const team of ['sales', 'research'])
    await installation.apply('team.yaml', (text) =>
      text.replaceAll('TEAM', team).replace('CLUSTER', cluster),
    );
}

beforeAll(async () => {
  provider = await createProvider();
  cleanups.push(() => provider.close());
  const first = await createCluster('eu');
  const port = await installHub(first);
  await first.install();
  eu = await connect(first, 'eu', port);
  const second = await createCluster('us');
  await second.install();
  us = await connect(second, 'us', port);
  await Promise.all([startTeams(eu, 'eu'), startTeams(us, 'us')]);
}, 1_200_000);

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
}, 120_000);

/** Returns the amount billed to API keys that contain `part`, in micro-dollars. */
function billed(part = ''): number {
  const accounts = Object.entries(provider.meter.report().accounts).filter(([key]) => key.includes(part));
  return accounts.reduce((sum, [, { costMicros }]) => sum + costMicros, 0);
}

/** Resolves once the research team's agents have made about ten more calls in each cluster. */
async function expectResearchToGoOn(): Promise<void> {
  for (const key of ['eu-research', 'us-research']) {
    const before = billed(key);
    await expect.poll(() => billed(key), PATIENCE).toBeGreaterThan(before + 1_000);
  }
}

it('agents in both clusters spend from the shared budgets', expectResearchToGoOn, 300_000);

function readReason({ installation }: Site): Promise<string> {
  const path = 'jsonpath={.status.conditions[?(@.type=="Enforced")].reason}';
  return installation.kubectl('get', 'clusterratelimitpolicy', 'company', '-o', path);
}

/** The values of a series at each pod of a component. */
async function scrape(
  { installation }: Site,
  component: 'operator' | 'hub',
  series: string,
): Promise<number[]> {
  const namespace = component === 'hub' ? HUB_NAMESPACE : 'flyball';
  const pods = await installation.kubectl(
    'get',
    'pods',
    '-n',
    namespace,
    '-l',
    `app.kubernetes.io/component=${component}`,
    '-o',
    'name',
  );
  return Promise.all(
    pods
      .trim()
      .split('\n')
      .map(async (pod) => {
        const path = `/api/v1/namespaces/${namespace}/${pod.replace('pod/', 'pods/')}:15592/proxy/metrics`;
        const lines = (await installation.kubectl('get', '--raw', path)).split('\n');
        return Number(lines.find((line) => line.startsWith(`${series} `))?.split(' ')[1]);
      }),
  );
}

/** Kills the containers of a component, and resolves once they have restarted. */
async function kill({ installation }: Site, component: 'operator' | 'hub'): Promise<void> {
  const pods = ['pods', '-A', '-l', `app.kubernetes.io/component=${component}`];
  const field = (name: string): Promise<string> =>
    installation.kubectl('get', ...pods, '-o', `jsonpath={.items[*].status.containerStatuses[0].${name}}`);
  for (const id of (await field('containerID')).replaceAll('containerd://', '').split(' '))
    await installation.cluster.onNode(`ctr -n k8s.io task kill -s KILL ${id}`);
  await expect.poll(() => field('restartCount'), PATIENCE).toMatch(/^1( 1)*$/);
  await expect.poll(() => field('ready'), PATIENCE).toMatch(/^true( true)*$/);
}

it('a cluster that is partitioned from the hub reports the outage and spends its lease, while the other cluster keeps serving calls', async () => {
  const readOutage = async () =>
    Math.max(...(await scrape(us, 'operator', 'flyball_control_hub_outage_seconds')));
  const doctor = new Doctor(us.installation.cluster);
  await expect.poll(() => readReason(us), PATIENCE).toBe('Enforced');
  const cutMs = performance.now();
  us.link.cut();
  await expect.poll(() => readReason(us), PATIENCE).toBe('HubUnreachable');
  process.stdout.write(`the status showed the cut after ${Math.round(performance.now() - cutMs)} ms\n`);
  const before = { eu: billed('eu-'), us: billed('us-') };
  expect((await doctor.named('hub-unreachable')).where).toBe(`hub https://${BRIDGE_HOST}:15590`);
  // The threshold of the alert.
  await expect.poll(readOutage, PATIENCE).toBeGreaterThan(30);
  await pause(Math.max(0, cutMs + 60_000 - performance.now()));
  expect(billed('eu-')).toBeGreaterThan(before.eu);
  expect(billed('us-')).toBeGreaterThan(before.us);
  expect(await readReason(eu)).toBe('Enforced');
  us.link.mend();
  await expect.poll(() => readReason(us), PATIENCE).toBe('Enforced');
  await expectResearchToGoOn();
  await doctor.gone('hub-unreachable');
}, 400_000);

it("both clusters keep serving calls after one cluster's operators are killed", async () => {
  await kill(eu, 'operator');
  await expectResearchToGoOn();
}, 300_000);

it('both clusters keep serving calls after the hub is killed and restarted', async () => {
  await kill(eu, 'hub');
  await expectResearchToGoOn();
}, 300_000);

it('the budgets are exhausted without being exceeded', async () => {
  // The pause is longer than any delay that a fault can cause.
  for (let before = -1; billed() > before; await pause(20_000)) before = billed();
  const out = await eu.installation.follow(`${GUIDE}#operate-the-hub`, { 'company.yaml': POLICY });
  process.stdout.write(
    `${out}\nbilled: ${['', 'sales', 'research', 'eu-', 'us-'].map((part) => `${part || 'all'} ${billed(part)}`)}\n`,
  );
  expect(billed()).toBeLessThanOrEqual(BUDGET.company);
  expect(billed('sales')).toBeLessThanOrEqual(BUDGET.sales);
  expect(billed('research')).toBeLessThanOrEqual(BUDGET.research);
  // Killing an owner forfeits the usage that it had persisted in advance, and the shares in transit.
  expect(billed()).toBeGreaterThan(0.97 * BUDGET.company);
  expect(billed('sales')).toBeGreaterThan(0.9 * BUDGET.sales);
  for (const cluster of ['eu', 'us'])
    expect(out).toMatch(new RegExp(`^${cluster} .* label:team=research `, 'm'));
}, 600_000);

it('certificates from a new CA are loaded without a restart', async () => {
  const lifetime = (name: string) => `flyball_control_certificate_lifetime_seconds{certificate="${name}"}`;
  const readDays = async (): Promise<number[]> =>
    [
      ...(await scrape(eu, 'hub', lifetime('server'))),
      ...(await scrape(eu, 'operator', lifetime('hub-client'))),
      ...(await scrape(us, 'operator', lifetime('hub-client'))),
    ].map((seconds) => seconds / 86_400);
  expect(await readDays()).toEqual(Array(5).fill(365));
  rmSync(join(TLS['hub-tls'], 'ca.key'));
  await createCertificates(eu.installation, { '-days 365 ': '-days 400 ' });
  const secrets = [
    [eu, 'hub', HUB_NAMESPACE],
    [eu, 'eu', 'flyball'],
    [us, 'us', 'flyball'],
  ] as const;
  for (const [{ installation }, FOLDER, NAMESPACE] of secrets)
    await installation.follow(`${GUIDE}#renew-the-certificates`, { ...TLS, FOLDER, NAMESPACE });
  await expect.poll(readDays, { timeout: 240_000, interval: 5_000 }).toEqual(Array(5).fill(400));
}, 400_000);

it("the hub can be backed up and restored, and starts again with the doctor's fix", async () => {
  const { installation } = eu;
  const inHub = (...words: readonly string[]) => installation.kubectl(...words, '-n', HUB_NAMESPACE);
  const file = join(folder, 'hub.backup');
  await inHub('flyball', 'backup', 'save', file);
  await inHub('scale', 'deployment/hub', '--replicas=0');
  await inHub('wait', 'pod', '-l', 'app.kubernetes.io/component=hub', '--for=delete', '--timeout=2m');
  await expect.poll(() => readReason(us), PATIENCE).toBe('HubUnreachable');
  await inHub('flyball', 'backup', 'restore', file, '--spent-percent', '0');
  await new Doctor(installation.cluster).fix('hub-not-ready');
  // These connections are new, so they use the certificates of the new CA.
  for (const site of [eu, us]) await expect.poll(() => readReason(site), PATIENCE).toBe('Enforced');
  expect(billed()).toBeLessThanOrEqual(BUDGET.company);
}, 600_000);

it('a budget increase takes effect on the running hub, and agents can spend it', async () => {
  const raised = join(folder, 'raised.yaml');
  writeFileSync(raised, readFileSync(POLICY, 'utf8').replace('"0.45"', '"0.90"').replace('"0.40"', '"0.80"'));
  await eu.installation.follow(`${GUIDE}#operate-the-hub`, { 'company.yaml': raised });
  for (const { installation } of [eu, us]) await installation.kubectl('apply', '-f', raised);
  await expect.poll(() => billed(), { timeout: 240_000 }).toBeGreaterThan(BUDGET.company + 1_000);
}, 400_000);

it("a cluster's control plane cannot be turned into a hub by mistake", async () => {
  const values = ['hub.url=', 'hub.clusters={eu}', 'hub.tlsSecret=hub', 'hub.policies=none'];
  await expect(us.installation.install(...values)).rejects.toThrow(
    "would replace this cluster's control plane",
  );
});

it("a cluster without a hub reports the problem, and the doctor's fix removes `scope: AllClusters`", async () => {
  await us.installation.install('hub.url=');
  await new Doctor(us.installation.cluster).fix('hub-missing', { edit: '/^ +scope: AllClusters/d' });
  await expect.poll(() => readReason(us), PATIENCE).toBe('Enforced');
}, 400_000);
