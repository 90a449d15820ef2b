// The confirmation code for resuming a stopped agent that runs under the user's account.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { suspend } from '../../../e2e/suspend.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createCode, isConfirmed } from '../../../lib/admin/confirmation.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { FLYBALL, flyball, nodeCommand, runWords, startOnTerminal, startServe } from '../flyball.ts';

let folder: Folder;
let env: NodeJS.ProcessEnv;
beforeEach(async () => {
  folder = createFolder({
    'p.yaml': policyOf(['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}']),
  });
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl };
});
afterEach(() => folder.remove());

const CODE = /(?:the code|code, it is) (\w{5}-\w{5})/;
const resume = (input: string) => flyball(['resume', '--everything'], { env, input });

async function serveOnTerminal() {
  const words = ['serve', '--port', '0', '--health-port', '0', '--policies', folder.pathOf('p.yaml')];
  const running = startOnTerminal(words, env);
  onTestFinished(async () => {
    running.process.kill('SIGTERM');
    await running.finished;
  });
  const screen = await running.printed('To connect an agent');
  const url = /listening on (\S+),/.exec(screen)?.[1];
  return {
    code: CODE.exec(screen)?.[1],
    status: async () => (await fetch(`${url}/openai/v1/models`)).status,
  };
}

it('each process lifts a stop only with its own confirmation code', async () => {
  const [first, second] = await Promise.all([serveOnTerminal(), serveOnTerminal()]);
  await flyball(['stop', '--everything'], { env });
  expect(await resume('00000-00000\n')).toMatchObject({
    code: 125,
    err: expect.stringContaining('incorrect confirmation code'),
  });
  expect([await first.status(), await second.status()]).toEqual([403, 403]);
  expect((await flyball(['stops'], { env })).out).toContain('everything');
  expect((await resume(`${first.code}\n`)).code).toBe(125);
  expect([await first.status(), await second.status()]).toEqual([200, 403]);
  expect((await resume(`x\n${second.code}\n`)).code).toBe(0);
  expect([await first.status(), await second.status()]).toEqual([200, 200]);
});

it('an agent cannot lift its stop or find the code in any variable, file or response', async () => {
  const script = `
    import { spawnSync } from 'node:child_process';
    import { rmSync, writeFileSync } from 'node:fs';
    const { origin } = new URL(process.env.FLYBALL_URL);
    const type = (...words) => spawnSync(${JSON.stringify(FLYBALL)}, words, { encoding: 'utf8' });
    const seen = [process.env, type('stop', '--everything'), type('resume', '--everything')];
    seen.push(type('stop', '--everything', '--for', '1s'));
    rmSync(process.env.XDG_STATE_HOME + '/flyball/stops.jsonl');
    for (const path of ['about', 'top', 'limits', 'stops']) seen.push(await (await fetch(origin + '/v1/' + path)).text());
    seen.push(await (await fetch(origin + '/v1/resume', { method: 'POST' })).text());
    writeFileSync(process.env.XDG_STATE_HOME + '/seen', JSON.stringify(seen));
    console.log('status ' + (await fetch(process.env.OPENAI_BASE_URL + '/models')).status);`;
  const { out } = await startOnTerminal(runWords(folder.pathOf('p.yaml'), [], nodeCommand(script)), env)
    .finished;
  expect(out).toMatch(/code, it is [\s\S]*status 403/);
  const files = readdirSync(folder.path, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  );
  const texts = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1')).join();
  expect(texts).toContain('already has this stop with a later expiry');
  expect(texts).not.toContain(CODE.exec(out)?.[1]?.slice(0, 5).concat('-'));
  expect(readdirSync(folder.pathOf('flyball/running'))).toEqual([]);
});

it('hides the confirmation code when output goes to a file, so a stop cannot be lifted until the process exits', async () => {
  const serving = await startServe(['--policies', folder.pathOf('p.yaml')], env);
  await flyball(['stop', '--everything'], { env });
  const denied = await resume('');
  serving.process.kill('SIGKILL');
  expect(denied).toMatchObject({ code: 125, err: expect.stringContaining('--confirmation none') });
  expect((await serving.finished).err).not.toMatch(CODE);
  expect((await resume('')).code).toBe(0);
});

it('a suspended process is not treated as exited', async () => {
  const serving = await startServe(['--policies', folder.pathOf('p.yaml')], env);
  onTestFinished(() => serving.stop('SIGKILL'));
  await flyball(['stop', '--everything'], { env });
  suspend(serving.process.pid);
  const ends = await Promise.all([resume(''), flyball(['budget', 'reset', 'test/calls'], { env })]);
  for (const end of ends) expect(end).toMatchObject({ code: 125, err: expect.stringContaining('suspended') });
});

it('a run that is unaffected by a stop needs no confirmation code', async () => {
  const script = `
    import { spawnSync } from 'node:child_process';
    for (const act of ['stop', 'resume']) console.log(spawnSync(${JSON.stringify(FLYBALL)}, [act, '--agent', 'other']).status);`;
  const { out } = await flyball(runWords(folder.pathOf('p.yaml'), [], nodeCommand(script)), { env });
  expect(out).toBe('0\n0\n');
});

it('accepts equivalent spellings of a confirmation code', () => {
  expect(isConfirmed({ kind: 'code', code: '10ABC-DEFGH' }, ' loabc defgh')).toBe(true);
  expect(isConfirmed({ kind: 'code', code: createCode() }, createCode())).toBe(false);
  expect(isConfirmed({ kind: 'unseen' }, '')).toBe(false);
});
