// An agent run by an interpreter is named after its script, unless existing state or policies use its legacy name.

import { expect, it, onTestFinished } from 'vitest';
import { chooseAgentName } from '../../../cli/naming/agent-name.ts';
import { rename } from '../../../cli/naming/rename.ts';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { stop } from '../../../cli/stops/commands.ts';
import { namesAgent } from '../../../core/policy/named-agent.ts';
import { scriptOf } from '../../../e2e/manual.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { readStatus } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, runWords, startServe } from '../flyball.ts';
import { chat } from '../gateway/gateway.ts';
import { invoke } from '../invoke.ts';

const limit = (match = '{}'): string =>
  `{name: calls, match: ${match}, per: [agent], unit: Requests, budget: {limit: 3, period: Total}}`;

/** Prints its agent and the status of one call. */
const SCRIPT = `
  const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: 'hi' }] });
  const { status } = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', body });
  console.log(/@([^/]+)/.exec(process.env.FLYBALL_URL)[1], status);`;

async function machine(policy = policyOf([limit()])) {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const folder = folderOf({ 'policy.yaml': policy, 'review.mjs': SCRIPT });
  const env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl };
  const policies = folder.pathOf('policy.yaml');
  const command = [process.execPath, folder.pathOf('review.mjs')];
  const own = {
    agent: undefined,
    policies: [policies],
    control: undefined,
    state: undefined,
    join: undefined,
  };
  return {
    folder,
    env,
    run: (...flags: string[]) => flyball(runWords(policies, flags, command), { env }),
    choose: (settings: Partial<Parameters<typeof chooseAgentName>[1]> = {}) =>
      chooseAgentName(['python', 'review.py'], { ...own, ...settings }, env),
    serve: async (...flags: string[]) => {
      const server = await startServe(['--policies', policies, '--page-port', 'off', ...flags], env);
      onTestFinished(() => server.stop());
      return new URL(server.url);
    },
  };
}

/** By default `expect.poll` waits one second, which a busy machine may need for one request. */
const PATIENT = { timeout: 50_000 };

const kept = (cause: string) => ({ agent: 'python', note: expect.stringContaining(cause) });

it("a script's agent is named after its file, even after a later run uses the legacy agent name", async () => {
  const { run } = await machine();
  const first = await run();
  expect(first.out).toBe('review 200\n');
  expect(first.err).not.toContain('is still named');
  await run('--agent', 'node');
  expect((await run()).out).toBe('review 200\n');
});

it.each([
  ['the default state folder', false],
  ['--state', true],
])('with saved usage in %s, the agent keeps its legacy name, and the printed command migrates its spending', async (_, isOwn) => {
  const { run, folder, env } = await machine();
  const flags = isOwn ? ['--state', folder.pathOf('own')] : [];
  await run(...flags, '--agent', 'node');
  const second = await run(...flags);
  expect(second.out).toBe('node 200\n');
  const words =
    /^flyball: this agent is still named "node".* run: flyball rename (.*)$/m
      .exec(second.err)?.[1]
      ?.split(' ') ?? [];
  // Running the command a second time must not charge the usage again.
  for (const _time of [1, 2]) expect((await invoke(rename, words, env)).code).toBe(0);
  expect([(await run(...flags)).out, (await run(...flags)).out]).toEqual(['review 200\n', 'review 429\n']);
});

it('an agent with usage history keeps its legacy name until the documented command is run', async () => {
  const { run, choose, env } = await machine(policyOf(['{name: a, unit: Concurrency, max: 1}']));
  await run('--agent', 'python');
  expect(await choose()).toMatchObject(kept('its saved usage'));
  await invoke(
    rename,
    scriptOf('docs/start/concepts.md#the-name-of-an-agent').trim().split(' ').slice(2),
    env,
  );
  expect(await choose()).toMatchObject({ agent: 'review', note: '' });
});

it('an agent keeps its legacy name if a stop or policy refers to it, or a control plane is used', async () => {
  const { choose, folder, env } = await machine();
  expect(await choose({ control: { addresses: [], isEncrypted: false } })).toMatchObject(
    kept('--agent review'),
  );
  await invoke(stop, ['--agent', 'py*'], env);
  expect(await choose()).toMatchObject(kept('a stop'));
  folder.write('policy.yaml', policyOf([limit('{agents: [python]}')]));
  expect(await choose()).toMatchObject(kept('the policy test'));
});

it('a script cannot evade a stop issued under its legacy name, whether it runs standalone or with --join', async () => {
  const { choose, serve, folder, env } = await machine();
  await choose();
  folder.write('policy.yaml', policyOf([limit('{agents: [python]}')]));
  const join = await serve();
  await readStatus(chat(`${join.origin}/@review`));
  await invoke(stop, ['--agent', 'review'], env);
  expect(await choose()).toMatchObject({ agent: 'review' });
  await expect.poll(() => choose({ join }), PATIENT).toMatchObject({ agent: 'review' });
});

it("the joined server's usage, stops, policies and agent list are checked for the legacy name", async () => {
  const { choose, serve, env } = await machine();
  const join = await serve();
  expect(await choose({ join })).toMatchObject({ agent: 'review' });
  await readStatus(chat(`${join.origin}/@python`));
  await expect.poll(() => choose({ join }), PATIENT).toMatchObject(kept('with the --state of flyball serve'));
  await invoke(stop, ['--agent', 'python'], env);
  await expect.poll(() => choose({ join }), PATIENT).toMatchObject(kept('a stop'));
  expect(await choose({ join: await serve('--agents', 'python') })).toMatchObject(kept('--agents'));
  const named = await machine(policyOf([limit('{agents: [python]}')]));
  expect(await named.choose({ join: await named.serve() })).toMatchObject(kept('a policy'));
});

it.each([
  [limit('{agents: ["py*"]}'), '', true],
  [limit(`{when: 'call.agent != "python"'}`), '', true],
  [limit(`{when: "call.agent.startsWith('py')"}`), '', true],
  [limit(), '  stops: [{agent: python}]', true],
  [limit(), '  selector: {matchLabels: {app: python}}', true],
  [limit(), `  restrictedCalls: [{tools: [a], when: 'call.agent in ["b", "python"]'}]`, true],
  [limit(), `  requireApproval: [{tools: [a], when: 'call.agent == "python"'}]`, true],
  [limit('{agents: ["*", review]}'), '', false],
  [limit(`{tools: [python], when: 'call.user == "python"'}`), '', false],
])('detects whether a policy with %s %s refers to the agent "python": %s', (written, rest, expected) => {
  const load = parsePolicyFiles([{ name: 'p.yaml', text: policyOf([written], rest) }], 'new');
  expect(load.kind === 'loaded' ? load.policies.map((policy) => namesAgent(policy, 'python')) : load).toEqual(
    [expected],
  );
});
