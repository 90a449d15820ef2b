// What a user does after the tutorial, which demo.test.ts runs. Each test builds on the previous ones.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Installation } from './installation.ts';

const OPERATOR = 'app.kubernetes.io/component=operator';

/** Prints its base URL, then the status of each call. Like an SDK it retries after a 429. */
const TWO_CALLS_OF_ANN = `
  const { OPENAI_BASE_URL: url, OPENAI_API_KEY: key } = process.env;
  const body = JSON.stringify({ model: 'gpt-5-mini', user: 'ann', messages: [{ role: 'user', content: 'Hello' }] });
  const headers = { authorization: 'Bearer ' + key, 'content-type': 'application/json' };
  console.log(url);
  for (let left = 2; left > 0; ) {
    const { status } = await fetch(url + '/chat/completions', { method: 'POST', headers, body });
    if (status === 429) await new Promise((resolve) => setTimeout(resolve, 1000));
    else { console.log(String(status)); left -= 1; }
  }`;

/** Signs in with the given link. Each request uses a new connection, so the Service may route it to any replica. */
const OPEN_LINK = `
  const [address, token] = process.argv[1].split('#link=');
  const ask = (path, headers, more) =>
    fetch(address + 'v1/page/' + path, { headers: { connection: 'close', ...headers }, ...more });
  const signIn = { method: 'POST', body: JSON.stringify({ token }) };
  const session = await ask('session', { 'content-type': 'application/json' }, signIn);
  const cookie = session.headers.get('set-cookie').split(';')[0];
  const { month, namespaces } = await (await ask('overview', { cookie })).json();
  const [page, stranger] = [await fetch(address), await ask('overview')];
  console.log(JSON.stringify({ page: page.status, stranger: stranger.status, namespaces, hasSpent: month.spent > 0 }));`;

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-e2e');
}, 240_000);

afterAll(() => flyball?.cluster.stop());

/** Pods from before the restart may still be terminating. */
async function findNewestPod(): Promise<string> {
  const byAge = '--sort-by=.metadata.creationTimestamp';
  const names = await flyball.kubectl('get', 'pods', '-n', 'agents', byAge, '-o', 'name');
  return names.trim().split('\n').at(-1) ?? '';
}

describe('a cluster user', () => {
  it('installs Flyball with helm', async () => {
    await flyball.kubectl('flyball', 'doctor', '--before-install');
    // The images are on the node under the chart's default names.
    const withPage = '--wait --set page.url=http://flyball.flyball.svc:15598';
    await flyball.follow('docs/kubernetes/install.md#the-chart', {
      REGISTRY: 'flyball.invalid',
      '--wait': withPage,
    });
    expect(await flyball.kubectl('get', 'deployment', 'flyball', '-n', 'flyball')).toContain('2/2');
  }, 150_000);

  it('applies a policy, and sees that the running agents have no sidecar', async () => {
    await flyball.kubectl('create', 'namespace', 'agents');
    await flyball.apply('agents.yaml');
    await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents');
    await flyball.apply('policy.yaml');
    await flyball.waitFor('Published=True');
    await expect
      .poll(() => flyball.conditionOf('Enforced'), { timeout: 30_000 })
      .toMatchObject({
        reason: 'PodsNotInjected',
        message: expect.stringContaining('3 of 3 pods have no sidecar'),
      });
  }, 120_000);

  it('annotates the agents, and sees the policy enforced in every pod', async () => {
    // The limit from policy.yaml, which denies at once.
    const limit = { 'window: 1m}]': 'window: 1m, burst: 10}], onLimit: {action: Deny}' };
    expect(await flyball.follow('docs/kubernetes/install.md#the-first-policy', limit)).toMatch(
      /^code-review +Enforce /m,
    );
    await flyball.waitFor('Enforced=True');
    await expect
      .poll(() => flyball.conditionOf('Enforced'), { timeout: 60_000 })
      .toMatchObject({ message: expect.stringContaining('3/3 sidecars') });
  }, 120_000);

  it('stops the agents with one command, and resumes them', async () => {
    const pod = await findNewestPod();
    const ask =
      'fetch("http://127.0.0.1:15580/openai/v1/models").then((answer) => answer.text()).then(console.log)';
    const call = () =>
      flyball.kubectl('exec', pod, '-n', 'agents', '-c', 'flyball', '--', '/usr/local/bin/node', '-e', ask);
    const target = ['--agent', 'code-review', '-n', 'agents'];
    await flyball.kubectl('flyball', 'stop', ...target, '--reason', 'it loops');
    await expect.poll(call, { timeout: 30_000 }).toMatch(/Stopped by \S+: it loops/);
    await flyball.kubectl('flyball', 'resume', ...target);
    await expect.poll(call, { timeout: 30_000 }).not.toContain('Stopped');
    expect(await flyball.kubectl('flyball', 'stops', '--history')).toMatch(
      /stop +namespace agents, agent code-review.*\n.*resume/,
    );
  }, 120_000);

  it('with the namespace admin role can view usage and lift their own stop, but not a stop issued by the cluster admin', async () => {
    await flyball.kubectl(
      'create',
      'rolebinding',
      'maria',
      '-n',
      'agents',
      '--clusterrole=admin',
      '--user=maria',
    );
    const config = JSON.parse(await flyball.kubectl('config', 'view', '--raw', '--minify', '-o', 'json'));
    config.users[0].user.as = 'maria';
    const script =
      'file=$(mktemp); trap \'rm "$file"\' EXIT; cat >"$file"; kubectl flyball $0 --kubeconfig "$file"';
    const asMaria = (words: string) =>
      flyball.cluster.run('sh', ['-c', script, `${words} -n agents`], JSON.stringify(config));
    await expect.poll(() => asMaria('usage'), { timeout: 60_000 }).toContain('code-review');
    await asMaria('stop --tool pay');
    await asMaria('resume --tool pay');
    await flyball.kubectl('flyball', 'stop', '--tool', 'pay', '-n', 'agents');
    await expect(asMaria('resume --tool pay')).rejects.toThrow('requires cluster-wide permissions');
    await flyball.kubectl('flyball', 'resume', '--tool', 'pay', '-n', 'agents');
    await expect
      .poll(() => flyball.kubectl('events', '-n', 'agents'), { timeout: 30_000 })
      .toContain('maria resumed namespace agents, tool pay');
  }, 150_000);

  it('gets an approval request when a budget is exhausted, and releases the held call by approving it', async () => {
    await flyball.apply('ask.yaml');
    await flyball.waitFor('Enforced=True');
    const pod = await findNewestPod();
    const inAgent = ['exec', pod, '-n', 'agents', '-c', 'agent', '--', '/usr/local/bin/node', '-e'];
    const called = flyball.kubectl(...inAgent, TWO_CALLS_OF_ANN).catch(String);
    const id = await vi.waitUntil(
      async () =>
        /^(\w+) +open .*agents\/code-review/.exec(await flyball.kubectl('flyball', 'approvals'))?.[1],
      60_000,
    );
    await flyball.kubectl('flyball', 'approve', id);
    const [baseUrl, ...statuses] = (await called).trim().split('\n');
    expect(statuses).toEqual(['200', '200']);
    expect(baseUrl).toContain(`/run/${pod.replace('pod/', '')}/`);
    expect(await flyball.kubectl('flyball', 'budget', 'history')).toContain(`approval-${id}`);
  }, 120_000);

  it('creates a link that shows agent spending in the web UI', async () => {
    const link = (await flyball.kubectl('flyball', 'page', '-n', 'agents')).trim();
    const inAgent = ['exec', await findNewestPod(), '-n', 'agents', '-c', 'agent', '--'];
    const open = async (): Promise<unknown> =>
      JSON.parse(await flyball.kubectl(...inAgent, '/usr/local/bin/node', '-e', OPEN_LINK, link));
    await expect
      .poll(open, { timeout: 90_000, interval: 1_000 })
      .toEqual({ page: 200, stranger: 401, namespaces: ['agents'], hasSpent: true });
  }, 150_000);

  it('sees a pod stay ready when its sidecar restarts during a control plane outage', async () => {
    await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=0');
    await flyball.kubectl('wait', 'pod', '-n', 'flyball', '-l', OPERATOR, '--for=delete', '--timeout=60s');
    const pod = await findNewestPod();
    const inSidecar = ['exec', pod, '-n', 'agents', '-c', 'flyball', '--', '/usr/local/bin/node', '-e'];
    await flyball.kubectl(...inSidecar, 'process.kill(1)');
    const path =
      'jsonpath={.status.initContainerStatuses[0].restartCount} {.status.initContainerStatuses[0].ready}';
    await expect
      .poll(() => flyball.kubectl('get', pod, '-n', 'agents', '-o', path), { timeout: 60_000 })
      .toBe('1 true');
    const ask = 'fetch("http://127.0.0.1:15582/readyz").then((answer) => answer.text()).then(console.log)';
    expect(await flyball.kubectl(...inSidecar, ask)).toContain('using the policies saved by a previous run');
  }, 120_000);
});
