// `flyball budget` on one machine and at a control plane, as processes.

import { readdirSync, symlinkSync } from 'node:fs';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { FLYBALL, flyball, nodeCommand, runWords, startOnTerminal } from '../flyball.ts';
import { createKubectl } from '../kubectl.ts';

const POLICY = policyOf(['{name: all, per: [agent], unit: Requests, budget: {limit: 1, period: Total}}']);

let folder: Folder;
beforeEach(() => {
  folder = createFolder({ 'p.yaml': POLICY });
});
afterEach(() => folder.remove());

const type = (line: string, input = '') =>
  flyball(line.split(' '), { env: { XDG_STATE_HOME: folder.path }, input });

it("a top-up requires the running process's confirmation code and persists after it exits", async () => {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const state = `--state ${folder.pathOf('state')}`;
  const words = `serve --port 0 --health-port 0 --policies ${folder.pathOf('p.yaml')} ${state}`.split(' ');
  const serving = startOnTerminal(words, {
    XDG_STATE_HOME: folder.path,
    OPENAI_BASE_URL: provider.openaiBaseUrl,
  });
  onTestFinished(() => serving.stop('SIGKILL'));
  const screen = await serving.printed('To connect an agent');
  const [code, url] = [/the code (\S+)/, /listening on (\S+),/].map((pattern) => pattern.exec(screen)?.[1]);
  const isAllowed = async (agent: string) => (await fetch(`${url}/@${agent}/openai/v1/models`)).ok;
  expect([await isAllowed('a'), await isAllowed('b')]).toEqual([true, true]);

  const add = 'budget add test/all 5 --agent a --id gift';
  const [unsure, unconfirmed] = await Promise.all([type('budget add test/all 5'), type(add)]);
  expect(unsure).toMatchObject({ code: 2, err: expect.stringContaining('test/all --agent b') });
  expect([unconfirmed.code, await isAllowed('a')]).toEqual([125, false]);
  expect((await type(add, `${code}\n`)).out).toBe(
    'test/all --agent a was increased by 5\nRequests: limit 1, extra 5, spent 1, left 5\n' +
      'To revert the unspent amount: flyball budget undo test/all --agent a gift\n',
  );
  expect([await isAllowed('a'), await isAllowed('b')]).toEqual([true, false]);
  await serving.printed('test/all --agent a was increased by 5; Requests: limit 1');

  process.kill(Number(readdirSync(folder.pathOf('flyball/running'))[0]?.split('-')[0]), 'SIGTERM');
  await serving.finished;
  expect((await type(`budget undo test/all --agent a gift ${state}`)).out).toContain(
    'extra 1, spent 2, left 0',
  );
  const [usage, history] = await Promise.all([type(`usage ${state}`), type('budget history')]);
  expect(usage.out).toMatch(/used +of +extra.*\n.*\ntest\/all +a +2 +1 +1 +Requests/);
  expect(history.out).toMatch(/add +test\/all --agent a +5 Requests +gift.*\n.*undo gift .* 4 Requests/);
});

it('a governed command cannot top up its own budget by using another path to the state folder', async () => {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  symlinkSync(folder.pathOf('flyball'), folder.pathOf('link'));
  const script = `
    import { spawnSync } from 'node:child_process';
    const call = async () => (await fetch(process.env.OPENAI_BASE_URL + '/models')).status;
    const env = { ...process.env, XDG_STATE_HOME: ${JSON.stringify(folder.pathOf('other'))} };
    const words = ['budget', 'add', 'test/all', '5', '--state', ${JSON.stringify(folder.pathOf('link'))}];
    console.log(await call(), spawnSync(${JSON.stringify(FLYBALL)}, words, { env }).status, await call());`;
  const { out } = await flyball(runWords(folder.pathOf('p.yaml'), [], nodeCommand(script)), {
    env: { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl },
  });
  expect(out).toBe('200 125 429\n');
});

it('a control plane tops up the specified key and records the user and the amount', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(POLICY.replace('RateLimitPolicy', 'ClusterRateLimitPolicy'));
  const sidecar = await startControlled([replica.address]);
  await until(
    () => call(sidecar),
    ({ body }) => body.includes('BUDGET_EXHAUSTED'),
  );
  const at = `--control http://127.0.0.1:${replica.healthPort}`;
  await until(
    () => type(`budget add /test/all 2k --id gift --reason demo ${at}`),
    ({ out }) => out.includes('extra 2000'),
  );
  const kubectl = createKubectl(replica.healthPort);
  onTestFinished(() => kubectl.remove());
  const env = { PATH: `${kubectl.path}:${process.env.PATH}` };
  await until(
    () => flyball('kube budget undo /test/all gift --id back -n team'.split(' '), { env }),
    ({ out }) => out.includes('extra 0'),
  );
  const [history, unknown, unused, wrong] = await Promise.all(
    ['history', 'reset test/al', 'reset test/all --agent nobody', 'add test/all 1.5'].map((words) =>
      type(`budget ${words} ${at}`),
    ),
  );
  expect(history?.out).toMatch(/add +\/test\/all --agent \S+ +2000 Requests +gift +demo\n.* ann +undo gift/);
  expect(unknown?.err).toContain('available budgets: /test/all');
  expect(unused?.err).toContain('no usage found for this key');
  expect(wrong).toMatchObject({ code: 2, err: expect.stringContaining('must be an integer') });
});
