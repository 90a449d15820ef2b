// Budget usage persists across runs, and commands that run at the same time share it.

import { existsSync, readdirSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { type Finished, flyball, nodeCommand, type Running, runWords, startFlyball } from '../flyball.ts';

const LIMIT = 20;
const BUDGET = policyOf([
  `{name: day, per: [agent], unit: Requests, budget: {limit: ${LIMIT}, period: Total}, onLimit: {action: Deny}}`,
]);
const RATE = policyOf([
  '{name: minute, unit: Requests, rates: [{limit: 1, window: 1m}], onLimit: {action: Deny}}',
]);

let provider: Provider;
let folder: Folder;
let running: Running[] = [];
beforeAll(async () => {
  provider = await createProvider();
});
afterEach(async () => {
  for (const { process, finished } of running) {
    process.kill('SIGKILL');
    await finished;
  }
  running = [];
  provider.meter.reset();
  folder.remove();
});
afterAll(() => provider.close());

/** Calls until one is denied, or `most` times, and prints how many were allowed. */
function script(most: number, word: string): string {
  return `
    let allowed = 0;
    for (; allowed < ${most}; allowed++) {
      const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
        method: 'POST', headers: {'content-type': 'application/json'},
        body: JSON.stringify({model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{role: 'user', content: 'hello'}]}) });
      await response.text();
      if (response.status !== 200) break;
    }
    console.log('${word}', allowed);`;
}

function spend(most = 1_000, then = ''): readonly string[] {
  return nodeCommand(`{${script(most, 'allowed')}} ${then}`);
}

function start(
  policies: string,
  command: readonly string[],
  flags: readonly string[] = [],
  env = {},
): Running {
  folder.write('policy.yaml', policies);
  const words = runWords(folder.pathOf('policy.yaml'), ['--agent', 'coder', ...flags], command);
  const started = startFlyball(words, {
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: folder.pathOf('home'), ...env },
  });
  running.push(started);
  return started;
}

function allowed({ out }: Finished): number {
  return Number(/allowed (\d+)/.exec(out)?.[1]);
}

function keptFiles(): string[] {
  const home = folder.pathOf('home');
  const entries = existsSync(home) ? readdirSync(home, { recursive: true, withFileTypes: true }) : [];
  return entries.filter((entry) => entry.isFile()).map(({ name }) => name);
}

describe('a budget of flyball run', () => {
  it('is silently preserved across a restart', async () => {
    folder = createFolder();
    const first = await start(BUDGET, spend(15), ['--summary', 'none']).finished;
    const second = await start(BUDGET, spend()).finished;
    expect([allowed(first), allowed(second)]).toEqual([15, LIMIT - 15]);
    expect(first.err).toBe('');
  });

  it('is loaded before the first call after a restart', async () => {
    folder = createFolder();
    await start(BUDGET, spend(15)).finished;
    const look = `console.log(await (await fetch(process.env.FLYBALL_URL + '/v1/limits')).text())`;
    const { out } = await start(BUDGET, nodeCommand(look)).finished;
    expect(JSON.parse(out)).toMatchObject({ limits: [{ limit: 'day', remaining: LIMIT - 15 }] });
  });

  it("is shared by all of a user's concurrent runs, even if one is killed", async () => {
    folder = createFolder();
    const killed = start(BUDGET, spend(7, `console.log('pid', process.pid); setInterval(() => {}, 1000);`));
    const pid = Number(/pid (\d+)\n/.exec(await killed.printed('pid'))?.[1]);
    killed.process.kill('SIGKILL');
    process.kill(pid);
    const ends = await Promise.all([1, 2, 3].map(() => start(BUDGET, spend()).finished));
    const together = ends.map(allowed).reduce((a, b) => a + b);
    expect(together).toBe(LIMIT - 7);
    expect(provider.meter.total({ path: '/v1/chat/completions' }).calls).toBe(LIMIT);
  });

  it('can be viewed and reset while a command is running', async () => {
    folder = createFolder();
    const env = { XDG_STATE_HOME: folder.pathOf('home') };
    const first = start(
      BUDGET,
      spend(
        LIMIT,
        `process.once('SIGUSR2', async () => {${script(1_000, 'again')} process.exit()}); setInterval(() => {}, 1000); console.log('ready');`,
      ),
      ['--confirmation', 'none'],
    );
    await first.printed('ready');
    const seen = await flyball(['usage'], { env });
    expect(seen.out).toMatch(/^test\/day +coder +20 +20 +Requests +forever$/m);
    const reset = await flyball(['usage', '--reset', 'default/test/day'], { env });
    expect([reset.code, reset.out]).toEqual([0, 'Reset the usage of 1 key.\n']);
    first.process.kill('SIGUSR2');
    expect((await first.finished).out).toContain(`again ${LIMIT}`);
  });

  it('is shown by flyball usage while a process uses the --state folder', async () => {
    folder = createFolder();
    const state = ['--state', folder.pathOf('own')];
    const command = spend(1, 'setInterval(() => {}, 1000);');
    const first = start(BUDGET, command, state);
    await first.printed('allowed');
    expect(
      (await flyball(['usage', ...state], { env: { XDG_STATE_HOME: folder.pathOf('home') } })).out,
    ).toMatch(/^test\/day +coder +1 +20 /m);
    first.process.kill();
    await first.finished;
  });

  it('is reset at each start with --state none', async () => {
    folder = createFolder();
    const run = (): Promise<Finished> =>
      start(BUDGET, spend(15), ['--state', 'none', '--summary', 'none']).finished;
    const ends = [await run(), await run()];
    expect(ends.map((end) => [allowed(end), end.err])).toEqual(Array(2).fill([15, '']));
    expect(keptFiles()).toEqual([]);
  });
});

describe.each([
  ['an unwritable home folder', () => ({ XDG_STATE_HOME: folder.pathOf('file') }), 'is not a folder'],
  ['no home folder', () => ({ XDG_STATE_HOME: '', HOME: '' }), 'neither HOME nor XDG_STATE_HOME is set'],
])('with %s', (_, envOf, cause) => {
  it('a run with a saved budget does not start its command', async () => {
    folder = createFolder({ file: '' });
    const end = await start(BUDGET, spend(1), [], envOf()).finished;
    expect([end.code, end.out]).toEqual([125, '']);
    expect(end.err).toMatch(new RegExp(`${cause}.*--state none`));
  });

  it('a run with only --budget enforces it', async () => {
    folder = createFolder({ file: '' });
    const words = ['run', '--budget', '0.0001', '--port', '0', '--health-port', '0', '--', ...spend()];
    const end = await flyball(words, { env: { OPENAI_BASE_URL: provider.openaiBaseUrl, ...envOf() } });
    expect(allowed(end)).toBeGreaterThan(0);
    expect(provider.meter.total().costMicros).toBeLessThanOrEqual(100);
  });
});

it('saves no usage of limits that refill within a minute', async () => {
  folder = createFolder();
  await start(RATE, spend(1)).finished;
  expect(new Set(keptFiles())).toEqual(new Set(['learned.json', 'usage.db']));
});

it('denies the calls under a budget while its file is corrupt, and says how to continue', async () => {
  folder = createFolder();
  await start(BUDGET, spend(1)).finished;
  folder.write('home/flyball/use.db', 'no database');
  const end = await start(BUDGET, spend(1)).finished;
  expect(allowed(end)).toBe(0);
  expect(end.err).toMatch(/use.db is corrupt; restore the whole folder .* flyball accept-loss/);
  await flyball(['accept-loss'], { env: { XDG_STATE_HOME: folder.pathOf('home') } });
  expect(allowed(await start(BUDGET, spend()).finished)).toBe(LIMIT - 1);
});
