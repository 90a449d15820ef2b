// Tests `--state none`: which files a process leaves in the working directory and state home, and which commands still
// work.

import { readdirSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { loop, poll, watching } from '../../sidecar/steps/runaways/loops.ts';
import { until } from '../../sidecar/until.ts';
import { folderOf, temporaryFolder } from '../../temporary-folder.ts';
import { FLYBALL, runWords, startFlyball } from '../flyball.ts';

const BUDGET = policyOf(['{name: calls, unit: Requests, budget: {limit: 1, period: Total}}']);
const NONE = ['--state', 'none'];
const OPEN = ['--confirmation', 'none'];

/** A user with an empty working directory, an empty state home, and this policy elsewhere. */
async function createUser(policy: string, variables: NodeJS.ProcessEnv = {}) {
  const [cwd, home, policies] = [temporaryFolder(), temporaryFolder(), folderOf({ 'p.yaml': policy })];
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const env = { XDG_STATE_HOME: home, OPENAI_BASE_URL: provider.openaiBaseUrl, ...variables };
  const start = (...words: readonly string[]) => {
    const running = startFlyball(['-c', 'cd "$0" && exec "$@"', cwd, FLYBALL, ...words], { file: 'sh', env });
    onTestFinished(() => running.stop());
    return running;
  };
  return {
    policies: policies.path,
    type: (...words: readonly string[]) => start(...words).finished,
    left: () => [cwd, home].flatMap((folder) => readdirSync(folder, { recursive: true, encoding: 'utf8' })),
    /** Starts a long-running sidecar, and resolves to its address. */
    govern: async (command: 'run' | 'serve', flags: readonly string[]) => {
      const waits = ['sh', '-c', 'echo "$FLYBALL_URL"; exec sleep 600'];
      const ports = ['--port', '0', '--health-port', '0'];
      const running =
        command === 'run'
          ? start(...runWords(policies.path, ['--agent', 'coder', ...flags], waits))
          : start('serve', '--policies', policies.path, ...ports, ...flags);
      const text = await (command === 'run' ? running.printed('\n') : running.said('listening on '));
      const end = () => {
        running.process.kill();
        return running.finished;
      };
      return { ...running, end, url: /http:\/\/[\d.:]+/.exec(text)?.[0] ?? '' };
    },
  };
}

describe.each([
  ['run', NONE, {}],
  ['serve', [], { FLYBALL_STATE: 'none' }],
] as const)('flyball %s without state', (command, flags, variables) => {
  it('does not save a quarantine, and prints a command that lifts the quarantine', async () => {
    const user = await createUser(watching('Quarantine'), variables);
    const sidecar = await user.govern(command, [...flags, ...OPEN]);
    expect((await loop(sidecar, 17)).at(-1)?.status).toBe(403);
    const [, id = ''] = /--runaway (\w{8})/.exec(await sidecar.said('to resume it, run')) ?? [];
    expect((await user.type('stops')).out).toContain(`runaway ${id}`);
    expect(user.left()).toEqual([]);
    expect((await user.type('resume', '--runaway', id)).code).toBe(0);
    expect((await poll(sidecar, 17)).status).toBe(200);
  });

  it('saves no budgets, top-ups, usage or decisions', async () => {
    const user = await createUser(BUDGET, variables);
    const sidecar = await user.govern(command, [...flags, ...OPEN]);
    expect((await loop(sidecar, 2)).map(({ status }) => status)).toEqual([200, 429]);
    expect(await user.type('budget', 'add', 'test/calls', '1')).toMatchObject({ code: 0 });
    expect((await poll(sidecar, 2)).status).toBe(200);
    await sidecar.end();
    expect(user.left()).toEqual([]);
  });
});

it('a stateless process obeys manual stops issued before and after it starts', async () => {
  const user = await createUser(watching('Quarantine'));
  await user.type('stop', '--agent', 'early');
  const sidecar = await user.govern('serve', NONE);
  const statusOf = async (agent: string) => (await fetch(`${sidecar.url}/@${agent}/openai/v1/models`)).status;
  expect([await statusOf('early'), await statusOf('late')]).toEqual([403, 200]);
  await user.type('stop', '--agent', 'late');
  await until(
    () => statusOf('late'),
    (status) => status === 403,
  );
  await sidecar.end();
  expect((await user.type('stops')).out).toMatch(/agent early.*\n.*agent late/);
});

it('lifting an unsaved quarantine still requires the confirmation code', async () => {
  const user = await createUser(watching('Quarantine'));
  const sidecar = await user.govern('serve', NONE);
  await loop(sidecar, 17);
  const [, id = ''] = /--runaway (\w{8})/.exec(await sidecar.said('to resume it, run')) ?? [];
  expect((await user.type('resume', '--runaway', id)).err).toContain(
    'has no confirmation code, because it was started without a terminal',
  );
  expect((await poll(sidecar, 17)).status).toBe(403);
});

it('flyball mcp saves nothing when it inherits FLYBALL_STATE=none from a run', async () => {
  const user = await createUser(BUDGET, { FLYBALL_STATE: 'none' });
  const other = folderOf({ 'p.yaml': BUDGET.replace('name: test', 'name: other') });
  const server = [FLYBALL, 'mcp', '--policies', other.path, '--', 'true'];
  expect(await user.type(...runWords(user.policies, [], server))).toMatchObject({ code: 0 });
  expect(user.left()).toEqual([]);
});

it.each([
  ['usage'],
  ['usage --since 7d'],
  ['usage --reset all'],
  ['budget add test/calls 1'],
  ['rename a b'],
])('flyball %s rejects --state none, because there is no state to read', async (line) => {
  const user = await createUser(BUDGET);
  const { code, err } = await user.type(...line.split(' '), ...NONE);
  expect([code, err, user.left()]).toEqual([2, expect.stringContaining('--state ./none'), []]);
});
