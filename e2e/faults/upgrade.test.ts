// Upgrades of the chart. An installation of the released version, with its own chart and image, is upgraded as the manual
// says while agents call, and then rolled back. Each test builds on the previous ones.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { IMAGE, VERSION } from '../../scripts/release/version.ts';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { changePolicy } from '../change-policy.ts';
import { Installation } from '../installation.ts';

const CHART = new URL('../../helm/flyball', import.meta.url).pathname;
const WAIT = ['--wait', '--timeout', '5m'];
const NO_VOLUME = 'etcd.persistence.enabled=false';

const UPGRADE = 'docs/guides/upgrade.md#in-a-cluster';

/** A total budget of 200 calls for the user ann. */
const BUDGET = `
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ever, namespace: agents}
spec:
  limits:
  - {name: ann, match: {when: 'call.user == "ann"'}, unit: Requests, budget: {limit: 200, period: Total}}
`;

/** Calls as ann until the given number of calls is allowed or the budget is exhausted. Prints the number allowed. */
const CALLS_OF_ANN = `
  const body = JSON.stringify({ model: 'gpt-5-mini', user: 'ann', messages: [{ role: 'user', content: 'Hello' }] });
  const headers = { authorization: 'Bearer key', 'content-type': 'application/json' };
  let allowed = 0;
  while (allowed < Number(process.argv[1])) {
    const answer = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', headers, body });
    if ((await answer.text()).includes('BUDGET_EXHAUSTED')) break;
    if (answer.ok) allowed += 1;
  }
  console.log(String(allowed));`;

let flyball: Installation;
let releasedImage: string;

beforeAll(async () => {
  flyball = await Installation.create('flyball-upgrade');
});

afterAll(() => flyball?.cluster.stop());

const helm = (...args: readonly string[]): Promise<string> =>
  flyball.cluster.run('helm', [...args, '--namespace', 'flyball']);

const members = (): Promise<string> => flyball.listRestarts('flyball', 'app.kubernetes.io/component=etcd');
const readOperatorImage = (): Promise<string> =>
  flyball.kubectl('get', 'deployment/flyball', '-n', 'flyball', '-o', 'jsonpath={..image}');
const verify = (): Promise<string> => flyball.kubectl('flyball', 'audit', 'verify');

async function callAsAnn(most: number): Promise<number> {
  const node = ['exec', 'ann', '-n', 'agents', '-c', 'ann', '--', '/usr/local/bin/node'];
  return Number(await flyball.kubectl(...node, '-e', CALLS_OF_ANN, String(most)));
}

const ofPods = (fields: string): Promise<string> =>
  flyball.kubectl('get', 'pods', '-n', 'agents', '-o', `jsonpath={range .items[*]}${fields}{"\\n"}{end}`);

/** Returns only the audit entries, because an export also contains the current policies, which change. */
async function readAuditEntries(): Promise<readonly string[]> {
  const lines = (await flyball.kubectl('flyball', 'audit', 'list', '--json')).split('\n');
  return lines.filter((line) => line.startsWith('{"revision"'));
}

/** Checks that old sidecars receive a policy update. */
async function expectOldSidecarsServed(): Promise<void> {
  expect(await ofPods('{.spec.initContainers[0].image}')).toBe(`${releasedImage}\n`.repeat(4));
  await flyball.apply('policy.yaml', (text) => `${text}  restrictedTools: [delete_all]\n`);
  await expect
    .poll(() => flyball.conditionOf('Enforced'), { timeout: 60_000 })
    .toMatchObject({ status: 'True', observedGeneration: 2 });
}

describe('an etcd without a volume', { timeout: 600_000 }, () => {
  let before = '';

  beforeAll(async () => {
    await flyball.installRelease('etcd.image.repository=flyball.dev/etcd,etcd.image.tag=3.6.8', NO_VOLUME);
    before = (await members()) + (await verify());
  }, 600_000);

  afterAll(async () => {
    await helm('uninstall', 'flyball', '--wait');
    await flyball.follow('docs/kubernetes/uninstall.md#remove-policies-and-volumes');
  });

  it('is unaffected by an upgrade to an image that cannot be pulled', async () => {
    const missing = ['--set', 'etcd.image.tag=missing,etcd.image.pullPolicy=Never', '--timeout', '45s'];
    await expect(helm('upgrade', 'flyball', CHART, '--set', NO_VOLUME, ...missing)).rejects.toThrow(
      /pre-upgrade hooks failed/,
    );
    expect(await flyball.kubectl('get', 'jobs', '-n', 'flyball')).toContain('pull-etcd-image');
    const image = ['get', 'statefulset/flyball-etcd', '-n', 'flyball', '-o', 'jsonpath={..image}'];
    expect(await flyball.kubectl(...image)).toBe('flyball.dev/etcd:3.6.8');
  });

  it('keeps its pod and data during an upgrade', async () => {
    await helm('upgrade', 'flyball', CHART, '--set', NO_VOLUME, ...WAIT);
    expect((await members()) + (await verify())).toBe(before);
  });

  it('is upgraded to the new image by the documented manual steps', async () => {
    await flyball.follow('docs/guides/upgrade.md#upgrade-an-etcd-without-a-volume', { MEMBERS: '1' });
    const image = ['get', 'pod/flyball-etcd-0', '-n', 'flyball', '-o', 'jsonpath={.spec..image}'];
    expect(await flyball.kubectl(...image)).not.toBe('flyball.dev/etcd:3.6.8');
  });
});

describe('the released version', () => {
  beforeAll(async () => {
    await flyball.installRelease();
    releasedImage = await readOperatorImage();
    expect(releasedImage).not.toBe(IMAGE);
    await flyball.startAgents();
    await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/enforce=true');
    await flyball.apply('policy.yaml');
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], BUDGET);
    const agent = [
      '--image=example.com/agent:1',
      '--env=OPENAI_API_KEY=key',
      '--env=AGENT_CALLS_PER_S=0.001',
    ];
    await flyball.kubectl(
      'run',
      'ann',
      '-n',
      'agents',
      ...agent,
      '--env=OPENAI_BASE_URL=http://provider.models.svc/v1',
    );
    await flyball.kubectl('wait', 'pod/ann', '-n', 'agents', '--for=condition=Ready', '--timeout=2m');
    await flyball.waitFor('Enforced=True');
    await flyball.waitFor('Enforced=True', 'ever');
  }, 600_000);

  it('is upgraded while agents run, and preserves their rate limit, budgets and the audit log', {
    timeout: 900_000,
  }, async () => {
    const agents = new AgentsUnderLimit(flyball);
    const processes = '{.metadata.uid} {.status.containerStatuses[*].restartCount}';
    expect(await callAsAnn(80)).toBe(80);
    const [before, entries] = [await ofPods(processes), await readAuditEntries()];

    // The two commands of the manual, one at a time. `:` is the shell's command that does nothing.
    const ofChart = await agents.during(async () => {
      await flyball.follow(UPGRADE, { TAG: VERSION, 'kubectl flyball': ':' });
      await agents.recover(60_000);
      await expectOldSidecarsServed();
    });
    // These calls run between the measurements, because the rate limit does not apply to ann but the meter counts every
    // call.
    expect(await callAsAnn(20)).toBe(20);
    const ofSidecars = await agents.during(async () => {
      await flyball.follow(UPGRADE, { 'helm upgrade': ':' });
      await agents.recover(60_000);
    });

    expect([ofChart.over, ofSidecars.over]).toEqual([0, 0]);
    expect(await ofPods(processes)).toBe(before);
    expect(await ofPods('{.spec.initContainers[0].image}')).toBe(`${IMAGE}\n`.repeat(4));
    await flyball.waitFor('Enforced=True');
    const left = await callAsAnn(200);
    expect(left).toBeLessThanOrEqual(100);
    // An owner that exits while etcd restarts cannot hand over, which costs up to 1/64 of the budget.
    expect(left).toBeGreaterThanOrEqual(88);
    // The last entry is for the one policy that was changed since.
    expect((await readAuditEntries()).slice(0, -1)).toEqual(entries);
    await verify();
  });

  it('passes `helm test` after the upgrade', async () => {
    expect(await helm('test', 'flyball')).toContain('Phase:          Succeeded');
  }, 90_000);

  it('is rolled back without restarting a container of an agent', async () => {
    const before = await flyball.listRestarts('agents');
    await helm('rollback', 'flyball', '1', '--wait', '--timeout', '2m');
    expect(await readOperatorImage()).toBe(releasedImage);
    // The status may date from before the rollback, so change the policy.
    await changePolicy(flyball, (text) => text.replace('burst: 10', 'burst: 9'), 120_000);
    await new AgentsUnderLimit(flyball).recover(60_000);
    expect(await flyball.listRestarts('agents')).toBe(before);
  });
});
