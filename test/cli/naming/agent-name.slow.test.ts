// An agent run by an interpreter is named after its script.

import { expect, it, onTestFinished } from 'vitest';
import { rename } from '../../../cli/naming/rename.ts';
import { stop } from '../../../cli/stops/commands.ts';
import { scriptOf } from '../../../e2e/manual.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, runWords, startServe } from '../flyball.ts';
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
  return {
    folder,
    env,
    run: (...flags: string[]) => flyball(runWords(policies, flags, command), { env }),
    runBehind: (...launcher: string[]) => flyball(runWords(policies, [], [...launcher, ...command]), { env }),
    runJoined: async () => {
      const server = await startServe(['--policies', policies, '--page-port', 'off'], env);
      onTestFinished(() => server.stop());
      return flyball(['run', '--join', server.url, '--', ...command], { env });
    },
  };
}

it("a script is named after its file, even if usage, a policy or a stop has its interpreter's name", async () => {
  const { run, runJoined, env } = await machine(policyOf([limit('{agents: [node]}')]));
  expect((await run('--agent', 'node')).out).toBe('node 200\n');
  await invoke(stop, ['--agent', 'node'], env);
  expect((await run()).out).toBe('review 200\n');
  expect((await runJoined()).out).toBe('review 200\n');
});

it('a launcher gives its agent no new budget', async () => {
  const { run, runBehind } = await machine();
  const runs = [
    await run(),
    await runBehind('nice'),
    await runBehind('nohup', 'nice'),
    await runBehind('env', 'nohup'),
  ];
  expect(runs.map(({ out }) => out).join('')).toBe('review 200\nreview 200\nreview 200\nreview 429\n');
});

it("usage that was saved under a launcher's name counts for its agent, but only once", async () => {
  const { run, runBehind } = await machine();
  await run('--agent', 'nice');
  const first = await runBehind('nice');
  for (const _call of [1, 2]) await run('--agent', 'nice');
  const runs = [first, await runBehind('nice'), await runBehind('nice')];
  expect(runs.map(({ out }) => out).join('')).toBe('review 200\nreview 200\nreview 429\n');
});

it.each([
  ['the default state folder', false],
  ['--state', true],
])('the documented rename carries over the usage in %s, and only once', async (_, isOwn) => {
  const { run, folder, env } = await machine();
  const flags = isOwn ? ['--state', folder.pathOf('own')] : [];
  for (const _call of [1, 2]) await run(...flags, '--agent', 'python');
  const words = scriptOf('docs/start/concepts.md#the-name-of-an-agent').trim().split(' ').slice(2);
  for (const _time of [1, 2]) expect((await invoke(rename, [...words, ...flags], env)).code).toBe(0);
  expect([(await run(...flags)).out, (await run(...flags)).out]).toEqual(['review 200\n', 'review 429\n']);
});
