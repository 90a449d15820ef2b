// The commands of one user, while several runs and services are active.

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { registerThisProcess } from '../../../cli/machine/registry.ts';
import type { AgentReply, LimitsReply } from '../../../core/page/page-api.ts';
import { suspend } from '../../../e2e/suspend.ts';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import type { TopView } from '../../../sidecar/observe/views/top-view.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { pageAt } from '../../web/server/page-client.ts';
import { FLYBALL, flyball, type Running, startFlyball, startServe } from '../flyball.ts';

const POLICY = policyOf([
  '{name: daily-budget, unit: Requests, budget: {limit: 50, period: Total}}',
  '{name: ask, match: {agents: [asker]}, unit: Requests, budget: {limit: 1, period: Total}, onLimit: {action: Ask}}',
]);

let provider: Provider;
let folder: Folder;
let env: NodeJS.ProcessEnv;
let all: Record<'service' | 'plain' | 'claude' | 'codex' | 'apart' | 'joined', Running & { url: string }>;
const ids: string[] = [];

const type = (line: string, input = '') => flyball(line.split(' '), { env, input });
const json = async (line: string) => JSON.parse((await type(`${line} --json`)).out);
const policies = () => `--policies ${folder.pathOf('p.yaml')}`;
const code = (text: string) => `--confirmation sha256:${hash('sha256', text)}`;
const serve = (flags: string) => startServe(`${policies()} --page-port off ${flags}`.split(' '), env);

async function run(agent: string, flags: string, more: NodeJS.ProcessEnv = {}) {
  const ports = flags.includes('--join') ? '' : ' --port 0 --health-port 0';
  const words = `run --capture off --agent ${agent} ${flags}${ports} -- sh -c`.split(' ');
  const running = startFlyball([...words, 'echo $FLYBALL_URL; exec cat'], {
    env: { ...env, ...more },
    keepsInput: true,
  });
  return { ...running, url: (await running.printed('\n')).trim() };
}

async function end({ process, finished }: Running): Promise<void> {
  process.kill('SIGTERM');
  await finished;
}

async function call(url: string): Promise<Response> {
  const response = await sendCall(`${url}/openai/v1/chat/completions`, {
    model: 'gpt-5',
    messages: [{ role: 'user', content: 'hello '.repeat(20_000) }],
  });
  await response.text();
  return response;
}

beforeAll(async () => {
  provider = await createProvider();
  folder = createFolder({ 'p.yaml': POLICY });
  env = { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: folder.path, BROWSER: 'true' };
  const [service, plain, claude, codex, apart] = await Promise.all([
    serve(`--shared-state ${code('saved')}`),
    serve('--confirmation none --state none'),
    run('claude', `${policies()} --budget 5/day ${code('first')}`),
    run('codex', `${policies()} --budget 0.1/day`),
    run('apart', `${policies()} --state ${folder.pathOf('apart')}`),
  ]);
  const joined = await run('joined', `--join ${plain.url} --budget 9`);
  all = { service, plain, claude, codex, apart, joined };
  for (const [name, { url }] of Object.entries(all))
    ids.push((await call(url.includes('@') ? url : `${url}/@${name}`)).headers.get('flyball-decision') ?? '');
}, 60_000);

afterAll(async () => {
  await Promise.all(Object.values(all).map(end));
  await provider.close();
  folder.remove();
});

async function budgetsLeft(): Promise<unknown[]> {
  const { limits }: TopView = await json('top');
  const rows = limits.filter(({ policy, limit }) => `${policy}/${limit}` === 'default/test/daily-budget');
  return rows.map(({ remaining }) => remaining).sort();
}

async function callsByAgent(flags = ''): Promise<Record<string, number>> {
  const { rows } = await json(`usage --by agent${flags}`);
  return Object.fromEntries(rows.map(({ agent, calls }: Record<string, unknown>) => [agent, calls]));
}

const ONE_EACH = { service: 1, plain: 1, claude: 1, codex: 1, apart: 1, joined: 1 };

it('top counts each call and each shared budget once, and --url selects one process', async () => {
  const [view, one, left] = await Promise.all([
    json('top'),
    json(`top --url ${all.apart.url}`),
    budgetsLeft(),
  ]);
  const callsOf = ({ agents }: TopView) => Object.fromEntries(agents.map((row) => [row.agent, row.admitted]));
  expect([callsOf(view), callsOf(one), left]).toEqual([ONE_EACH, { apart: 1 }, [47, 48, 49]]);
  expect(Object.keys(view).sort()).toEqual(Object.keys(one).sort());
});

it('usage includes the processes with their own state, and --state selects one folder', async () => {
  // Each process saves its calls on its own timer.
  expect(await until(callsByAgent, (calls) => Object.keys(all).every((name) => name in calls))).toEqual(
    ONE_EACH,
  );
  const { out, err } = await type('usage');
  expect(out.match(/(?<=^test\/daily-budget +all +)\d(?= +50 )/gm)).toEqual(['3', '1']);
  expect([out.match(/(?<=% +)4\d/g), err]).toEqual([['48'], '']);
  const state = ` --state ${folder.pathOf('apart')}`;
  expect((await type(`usage${state}`)).out.match(/^test\/daily-budget/gm)).toHaveLength(1);
  expect(await callsByAgent(state)).toEqual({ apart: 1 });
});

it('usage names a process that does not respond, and shows the others', async () => {
  onTestFinished(
    registerThisProcess(
      env,
      Number(new URL(provider.openaiBaseUrl).port),
      { name: 'gone', storage: 'memory', outerPids: [] },
      true,
    ),
  );
  expect(await type('usage')).toMatchObject({
    code: 0,
    err: expect.stringMatching(/gone .* is not responding/),
  });
});

it('explain finds an allowed call in any process', async () => {
  const found = await Promise.all(ids.map((id) => json(`explain ${id}`)));
  expect(found.map(({ decision }) => decision.agent)).toEqual(Object.keys(all));
});

it('page shows running agents, their budgets and their approval requests', async () => {
  // An agent counts as running for only a minute after its last call.
  await call(all.apart.url);
  await call(`${all.plain.url}/@asker`);
  const waiting = call(`${all.plain.url}/@asker`);
  const running = startFlyball(['page'], { env });
  onTestFinished(() => end(running));
  const page = pageAt(Number(new URL((await running.printed('/\n')).trim()).port));
  const { id } = await json('approvals');
  const overview = await page.overview();
  await type(`deny ${id}`);
  await waiting;
  expect(overview).toMatchObject({
    headline: { asking: 1 },
    month: { spent: expect.closeTo(provider.meter.total().costMicros, -1) },
  });
  expect(await page.send<AgentReply>('agents/apart')).toMatchObject({ state: 'running', calls: 2 });
  expect((await page.send<LimitsReply>('limits')).limits.filter(({ quota }) => quota === 50)).toHaveLength(3);
});

it("the user service's start check waits for the service itself", async () => {
  const unit = readFileSync(new URL('../../../deploy/user/flyball.service', import.meta.url), 'utf8');
  const check = /until (.*?); do/.exec(unit)?.[1]?.replaceAll('$$', '$') ?? '';
  const ends = [all.service.process.pid, process.pid].map((pid) =>
    flyball(['-c', check, FLYBALL], { file: 'sh', env: { ...env, MAINPID: String(pid) } }),
  );
  expect((await Promise.all(ends)).map((each) => each.code)).toEqual([0, 1]);
});

it('a call that two histories record is counted once, even after its run has ended', async () => {
  const chained = await run('chained', policies(), {
    OPENAI_BASE_URL: `${all.plain.url}/@chained/openai/v1`,
  });
  await call(chained.url);
  await end(chained);
  expect(await callsByAgent()).toMatchObject({ chained: 1 });
  expect((await type('usage')).err).toContain(`flyball usage --url ${all.plain.url}`);
});

it('of two agents with a daily budget, a top-up goes to the one that was denied, or to the run at --pid', async () => {
  const add = 'budget add command-line/daily-budget 2';
  expect((await type(add)).err).toContain('multiple keys match');
  await until(
    () => call(all.codex.url),
    ({ status }) => status === 429,
  );
  expect((await type(add, 'first\n')).out).toContain('--agent codex was increased');
  expect((await call(all.codex.url)).status).toBe(200);
  const selected = await type(`${add} --pid ${all.claude.process.pid}`, 'first\n');
  expect(selected.out).toContain('--agent claude was increased');
});

it('a shared budget accepts the code of any process that has it, even beside a suspended run', async () => {
  const add = 'budget add daily-budget 2';
  expect((await type(add)).err).toContain('select one with --pid');
  await Promise.all([all.joined, all.plain, all.apart].map(end));
  const [before] = await budgetsLeft();
  expect((await type(add, 'wrong\n')).code).toBe(125);
  expect((await type(`${add} --pid ${all.codex.process.pid}`, 'first\n')).code).toBe(0);
  suspend(all.codex.process.pid);
  onTestFinished(() => void all.codex.process.kill('SIGCONT'));
  expect((await type(add, 'saved\n')).out).toContain('test/daily-budget was increased');
  expect(await budgetsLeft()).toEqual([Number(before) + 4]);
});

it('a reset says when nothing changed, and then offers no undo', async () => {
  const { out } = await type('budget reset command-line/daily-budget --agent claude', 'first\n');
  expect(out).toContain('nothing was changed');
  expect(out).not.toContain('undo');
});
