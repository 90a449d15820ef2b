// `flyball run` with limits from flags, in front of the mock provider.

import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball, nodeCommand, startOnTerminal } from '../flyball.ts';

/** Enough for two calls of `ASK`, and not for three. */
const TWO_CALLS = '0.000045';

const ASK = `
  const ask = async () => {
    const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
      method: 'POST', headers: {'content-type': 'application/json'},
      body: JSON.stringify({model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{role: 'user', content: 'hello'}]}) });
    await response.text();
    return response.status;
  };`;
const THRICE = `${ASK} console.log(await ask(), await ask(), await ask());`;

let provider: Provider;
let folder: Folder;
let env: NodeJS.ProcessEnv;
beforeAll(async () => {
  provider = await createProvider();
});
afterAll(() => provider.close());
beforeEach(() => {
  folder = createFolder();
  env = { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: folder.path };
});
afterEach(() => folder.remove());

const wordsOf = (flags: string, script: string) => [
  ...`run --port 0 --health-port 0 ${flags} --`.split(' '),
  ...nodeCommand(script),
];
const run = (flags: string, script = THRICE) => flyball(wordsOf(flags, script), { env });
const type = (line: string, input = '') => flyball(line.split(' '), { env, input });

it('--budget caps each run separately, appears in flyball explain, and saves no usage', async () => {
  const first = await run(`--budget ${TWO_CALLS}`);
  expect(first.out).toBe('200 200 429\n');
  expect(first.err).not.toMatch(/no polic(y|ies)|warning|to allow more/);
  const [, id] =
    /was denied .* the budget command-line\/run-budget .*flyball explain (\w+)/.exec(first.err) ?? [];
  expect((await type('explain')).out).toMatch(
    new RegExp(`^${id} .*run-budget: \\$${TWO_CALLS} in total`, 's'),
  );
  expect(listUsage(folder.pathOf('flyball'))).toEqual([]);
  expect((await run(`--budget ${TWO_CALLS}`)).out).toBe('200 200 429\n');
});

it('a daily --budget carries over to later runs of the same agent and can be topped up', async () => {
  const daily = `--budget ${TWO_CALLS}/day --agent`;
  expect((await run(`${daily} a`)).out).toBe('200 200 429\n');
  const [again, other] = await Promise.all([run(`${daily} a`), run(`${daily} b`)]);
  expect([again.out, other.out]).toEqual(['429 429 429\n', '200 200 429\n']);
  const [, add = ''] = /to allow more: flyball (.*)/.exec(again.err) ?? [];
  expect(add).toBe('budget add command-line/daily-budget AMOUNT --agent a');
  expect((await type(add.replace('AMOUNT', '1'))).code).toBe(0);
  expect((await run(`${daily} a`)).out).toBe('200 200 200\n');
});

it('the top-up command suggested by a stateless run never changes a saved budget', async () => {
  const daily = `--budget ${TWO_CALLS}/day`;
  await run(daily);
  const [, add = ''] = /to allow more: flyball (.*)/.exec((await run(`${daily} --state none`)).err) ?? [];
  expect((await type(add.replace('AMOUNT', '1'))).err).toMatch(/with pid \d+ is running: start a new run/);
  expect((await run(daily)).out).toBe('429 429 429\n');
});

it('if a flag and a file have a limit of one name, a top-up means the file, and usage --reset is rejected', async () => {
  folder.write('p.yaml', policyOf(['{name: daily-budget, unit: USD, budget: {limit: 9, period: Day}}']));
  await run(`--budget 1/day --policies ${folder.pathOf('p.yaml')}`);
  expect((await type('usage --reset daily-budget')).err).toMatch(
    /multiple policies have a limit with this name; specify one of: .*command-line/,
  );
  expect((await type('budget history')).out).toBe('');
  expect((await type('budget add daily-budget 1')).out).toContain('test/daily-budget was increased');
});

it('limits from flags and files apply together, even after an edit', async () => {
  const calls = (limit: number) =>
    policyOf([`{name: few, per: [pod], unit: Requests, budget: {limit: ${limit}, period: Total}}`]);
  folder.write('p.yaml', calls(1));
  const script = `${ASK}
    import { writeFileSync } from 'node:fs';
    const before = [await ask(), await ask()];
    writeFileSync(${JSON.stringify(folder.pathOf('p.yaml'))}, ${JSON.stringify(calls(9))});
    for (const end = Date.now() + 30_000; (await ask()) !== 200 && Date.now() < end; );
    console.log(...before, await ask());`;
  const { out, err } = await run(`--budget ${TWO_CALLS} --policies ${folder.pathOf('p.yaml')}`, script);
  expect(out).toBe('200 429 429\n');
  expect(err).toMatch(/was denied[^\n]* test\/few.*was denied[^\n]* command-line\/run-budget/s);
});

it('--calls-per-minute and --deny-tools deny calls', async () => {
  const tool = `console.log((await fetch(process.env.FLYBALL_URL + '/upstream/tools', {
    method: 'POST', headers: {'content-type': 'application/json'},
    body: JSON.stringify({jsonrpc: '2.0', id: 1, method: 'tools/call', params: {name: 'delete_all'}}) })).status);`;
  const flags = `--calls-per-minute 2 --deny-tools delete_* --upstream tools=${provider.openaiBaseUrl}`;
  const { out, err } = await run(flags, THRICE + tool);
  expect(out).toMatch(/^200 200 429\n/);
  expect(err).toContain('was denied the tool delete_all (TOOL_RESTRICTED). The policy command-line');
});

it('a top-up applies only to the selected run, and a killed run is not listed', async () => {
  // Calls again after SIGUSR2. Exits at the next poll if its parent is gone.
  const script = `${ASK}
    const parent = process.ppid;
    setInterval(() => process.ppid === parent || process.exit(), 100);
    process.on('SIGUSR2', async () => console.log('again', await ask(), 'done'));
    console.log(await ask(), await ask(), await ask(), 'pids', parent, process.pid, 'ready');`;
  const start = async () => {
    const running = startOnTerminal(wordsOf(`--budget ${TWO_CALLS}`, script), {
      ...env,
      FLYBALL_QUIET: 'false',
    });
    onTestFinished(() => running.stop('SIGKILL'));
    const screen = await running.printed('ready');
    const [, code, pid, child] = /the code (\S+).*429 pids (\d+) (\d+)/s.exec(screen) ?? [];
    const askAgain = async () => {
      process.kill(Number(child), 'SIGUSR2');
      return /again (\d+)/.exec(await running.printed('done'))?.[1];
    };
    return { code, pid, askAgain, finished: running.finished };
  };
  const [a, b] = await Promise.all([start(), start()]);
  const add = 'budget add run-budget 1';
  expect(await type(add, `${a.code}\n`)).toMatchObject({
    code: 2,
    err: expect.stringMatching(/multiple keys match; specify one.*--pod .*--pod /s),
  });
  expect((await type(`${add} --pid ${b.pid}`, `${b.code}\n`)).code).toBe(0);
  expect([await a.askAgain(), await b.askAgain()]).toEqual(['429', '200']);

  process.kill(Number(a.pid), 'SIGKILL');
  await a.finished;
  expect((await type('usage')).out.match(/run=\d+/g)).toEqual([`run=${b.pid}`]);
});
