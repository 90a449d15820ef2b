// What a user does with agents that run under a policy. Each test builds on the previous ones.

import { beforeAll, expect, it, vi } from 'vitest';
import type { Installation } from '../installation.ts';

const SIDECAR_KEY = 'sk-key-of-the-sidecar';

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

/** Requires the agents of manifests/agents.yaml under manifests/policy.yaml, the web UI, and the pod `stranger`. */
export function describeAdministration(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    await flyball.kubectl('scale', 'deployment/code-review', '-n', 'agents', '--replicas=1');
  });

  it('gives a provider key to the sidecar, which hides it from the agent', async () => {
    await flyball.follow('docs/kubernetes/security.md#give-the-key-to-the-sidecar', {
      'kubectl create': `echo ${SIDECAR_KEY} | kubectl create`,
      KEY_FILE: '/dev/stdin',
    });
    await expect
      .poll(async () => Object.keys((await flyball.meter()).accounts), { timeout: 30_000 })
      .toEqual(['key-of-code-review', SIDECAR_KEY]);
    const inAgent = ['exec', await flyball.findNewestAgent(), '-n', 'agents', '-c', 'agent', '--'];
    const variables = JSON.parse(
      await flyball.kubectl(...inAgent, 'node', '-p', 'JSON.stringify(process.env)'),
    );
    expect(variables.OPENAI_API_KEY).toBe('flyball-placeholder');
    expect(Object.values(variables).join()).not.toContain(SIDECAR_KEY);
  });

  it('stops the agents with one command, and resumes them', async () => {
    const pod = await flyball.findNewestAgent();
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
    const pod = await flyball.findNewestAgent();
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
    const open = async (): Promise<unknown> =>
      JSON.parse(await flyball.kubectl('exec', 'stranger', '--', 'node', '-e', OPEN_LINK, link));
    await expect
      .poll(open, { timeout: 90_000, interval: 1_000 })
      .toEqual({ page: 200, stranger: 401, namespaces: ['agents'], hasSpent: true });
  }, 150_000);
}
