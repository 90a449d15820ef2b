// Runs on a machine with always-on policies, and behind the user's other sidecars.

import { renameSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { startInternet } from '../capture/internet.ts';
import { FLYBALL, flyball, nodeCommand, startServe } from '../flyball.ts';

const budgetOf = (calls: number) =>
  policyOf([`{name: calls, unit: Requests, budget: {limit: ${calls}, period: Total}}`]);

/** Calls the real address, as Codex does. */
const TWO_CALLS = nodeCommand(`for (const _ of [1, 2]) {
  const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: 'hi' }] });
  const headers = { 'content-type': 'application/json', authorization: 'Bearer key' };
  console.log((await fetch('https://api.openai.com/v1/chat/completions', { method: 'POST', headers, body })).status);
}`);

const RUN = ['run', '--port', '0', '--health-port', '0'];

let internet: Awaited<ReturnType<typeof startInternet>>;
beforeAll(async () => {
  internet = await startInternet();
});
afterAll(() => internet.close());

/** The always-on policy allows three calls. Another one of the same name allows 100. */
function createMachine() {
  const home = folderOf({ '.config/flyball/policies/p.yaml': budgetOf(3), 'loose.yaml': budgetOf(100) });
  const env = {
    HOME: home.path,
    XDG_STATE_HOME: home.path,
    FLYBALL_ALWAYS_ON: undefined,
    HTTPS_PROXY: internet.proxyUrl,
    NODE_EXTRA_CA_CERTS: internet.caFile,
  };
  return {
    home,
    run: (words: readonly string[] = RUN, more = {}) =>
      flyball([...words, '--', ...TWO_CALLS], { env: { ...env, ...more } }),
    serve: async (...flags: string[]) => {
      const server = await startServe(
        ['--policies', home.pathOf('loose.yaml'), '--page-port', 'off', ...flags],
        env,
      );
      onTestFinished(async () => {
        server.process.kill();
        await server.finished;
      });
      return server.url;
    },
    recordedCalls: async () =>
      JSON.parse((await flyball(['usage', '--since', '2d', '--json'], { env })).out).total.calls,
  };
}

type Machine = ReturnType<typeof createMachine>;

it.each<[string, (machine: Machine) => Promise<string[]> | string[]]>([
  ['a looser policy of the same name', ({ home }) => [...RUN, '--policies', home.pathOf('loose.yaml')]],
  ['the folder named again', ({ home }) => [...RUN, '--policies', home.pathOf('.config/flyball/policies')]],
  ['another namespace', () => [...RUN, '--namespace', 'other']],
  ['a joined server', async ({ serve }) => ['run', '--join', await serve()]],
  [
    'a joined server with shared state',
    async ({ serve }) => ['run', '--join', await serve('--shared-state')],
  ],
])('a run with %s charges the always-on budget once for each call', async (_, wordsOf) => {
  const machine = createMachine();
  expect((await machine.run(await wordsOf(machine))).out).toBe('200\n200\n');
  expect((await machine.run()).out).toBe('200\n429\n');
});

it.each([[[]], [['--capture', 'hooks']], [['--capture', 'off']], [['--base-urls', 'keep']]])(
  'a run inside a run with %j charges and records each call once',
  async (flags) => {
    const { run, recordedCalls } = createMachine();
    expect((await run([...RUN, ...flags, '--', FLYBALL, ...RUN])).out).toBe('200\n200\n');
    expect((await run()).out).toBe('200\n429\n');
    expect(await recordedCalls()).toBe(3);
  },
);

it('simultaneous runs, a later run and a server share an always-on rate, but not --calls-per-minute', async () => {
  const { run, serve, home } = createMachine();
  const limits = [
    '{name: calls, unit: Requests, rates: [{limit: 7, window: 1h, strict: true}]}',
    '{name: open, unit: Concurrency, max: 1, onLimit: {maxWait: 30s}}',
  ];
  home.write('.config/flyball/policies/p.yaml', policyOf(limits));
  const own = [...RUN, '--calls-per-minute', '2'];
  const joined = ['run', '--join', await serve('--shared-state')];
  const together = await Promise.all([run(own), run(own), run(joined)]);
  expect(together.map(({ out }) => out).join('')).toBe('200\n'.repeat(6));
  expect((await run()).out).toBe('200\n429\n');
});

it('a run warns if it does not share the always-on budget, and the variable turns the policies off', async () => {
  const { run } = createMachine();
  await run();
  const [separate, off] = [
    await run([...RUN, '--state', 'none']),
    await run(RUN, { FLYBALL_ALWAYS_ON: 'false' }),
  ];
  expect([separate.out, off.out]).toEqual(['200\n200\n', '200\n200\n']);
  expect(separate.err).toMatch(/warning: under --state.*always-on/);
  expect(off.err).not.toContain('always-on');
});

it('a run applies the always-on policies itself if the joined server started before they existed', async () => {
  const { run, serve, home } = createMachine();
  renameSync(home.pathOf('.config'), home.pathOf('later'));
  home.write('loose.yaml', budgetOf(100).replace('test', 'loose'));
  const words = ['run', '--join', await serve('--shared-state')];
  renameSync(home.pathOf('later'), home.pathOf('.config'));
  expect([(await run(words)).out, (await run(words)).out]).toEqual(['200\n200\n', '200\n429\n']);
});

it('a nested run names the hosts at which the outer run cannot see its calls', async () => {
  const { run } = createMachine();
  const { err } = await run([
    ...RUN,
    '--',
    FLYBALL,
    ...RUN,
    '--upstream',
    'gw=openai+https://gateway.test/v1',
  ]);
  expect(err).toMatch(/warning: calls to gateway\.test may bypass/);
});

it('a nested run charges the always-on budget for the calls that bypass the outer run', async () => {
  const { home, run } = createMachine();
  const inner = [...RUN, '--upstream', 'openai=https://gateway.test/v1'];
  const calls = TWO_CALLS.map((word) => word.replace('api.openai.com', 'gateway.test'));
  const env = { HOME: home.path, XDG_STATE_HOME: home.path, FLYBALL_ALWAYS_ON: undefined };
  const { out } = await flyball([...RUN, '--', FLYBALL, ...inner, '--', ...calls], {
    env: { ...env, HTTPS_PROXY: internet.proxyUrl, NODE_EXTRA_CA_CERTS: internet.caFile },
  });
  expect([out, (await run()).out]).toEqual(['200\n200\n', '200\n429\n']);
});

it('says how to start a wrapped agent with a feature that a run turns off', async () => {
  const env = { PATH: `/home/a/.config/flyball/bin:${process.env.PATH}` };
  const { code, err } = await flyball(['run', '--require-governed', '--', 'claude', '--bg', 'hi'], { env });
  expect([code, err]).toEqual([2, expect.stringContaining('FLYBALL_ALWAYS_ON=false claude')]);
});

it('top shows an always-on rate once, although several processes have it', async () => {
  const { run, serve, home } = createMachine();
  home.write(
    '.config/flyball/policies/p.yaml',
    policyOf(['{name: rate, unit: Requests, rates: [{limit: 9, window: 744h}]}']),
  );
  for (const _ of [1, 2]) await run(['run', '--join', await serve('--shared-state')]);
  const { limits } = JSON.parse(
    (await flyball(['top', '--json'], { env: { XDG_STATE_HOME: home.path } })).out,
  );
  expect(limits.filter(({ limit }: { limit: string }) => limit === 'rate')).toMatchObject([{ remaining: 5 }]);
});

it('usage shows an always-on budget that was lowered after its last call', async () => {
  const { run, home } = createMachine();
  await run();
  home.write('.config/flyball/policies/p.yaml', budgetOf(1));
  const { out } = await flyball(['usage'], { env: { HOME: home.path, XDG_STATE_HOME: home.path } });
  expect(out).toMatch(/test\/calls +all +2 +1 /);
});

it('an invalid always-on policy prevents the start', async () => {
  const { run, home } = createMachine();
  home.write('.config/flyball/policies/p.yaml', budgetOf(-1));
  expect(await run()).toEqual({
    code: 125,
    out: '',
    err: expect.stringMatching(/FLYBALL_ALWAYS_ON=false.*policies\/p.yaml:/s),
  });
});

it("a call that ignores the base URL of another sidecar is recorded by the run, which does not claim that sidecar's limits", async () => {
  const { run, serve, recordedCalls } = createMachine();
  const { err } = await run(RUN, { OPENAI_BASE_URL: `${await serve('--shared-state')}/@me/openai/v1` });
  expect(err).toMatch(/apply only to calls .* openai/);
  expect(await recordedCalls()).toBe(2);
});
