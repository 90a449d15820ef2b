// `flyball stop`, `resume` and `stops` on one machine, as processes.

import { appendFileSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { suspend } from '../../../e2e/suspend.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import type { Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { loop, poll, watching } from '../../sidecar/steps/runaways/loops.ts';
import { serve } from '../../sidecar/tasks/world.ts';
import { until } from '../../sidecar/until.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, nodeCommand, runWords, startServe } from '../flyball.ts';

let folder: Folder;
beforeEach(() => {
  folder = folderOf({
    'p.yaml': policyOf(['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}']),
  });
});

const type = (...words: string[]) => flyball(words, { env: { XDG_STATE_HOME: folder.path } });

it("one command stops an agent in all of the user's current and future processes until resumed", async () => {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl };
  const serving = await startServe(['--policies', folder.pathOf('p.yaml'), '--confirmation', 'none'], env);
  onTestFinished(() => serving.stop('SIGKILL'));
  const callAs = (agent: string) => fetch(`${serving.url}/@${agent}/openai/v1/models`);

  const stopped = await type('stop', '--agent', 'coder', '--reason', 'it loops');
  expect(stopped.out).toMatch(/^agent coder is stopped by \S+: it loops\n.*flyball resume --agent coder\n$/);
  await serving.said('flyball: agent coder is stopped by');
  const denied = await callAs('coder');
  expect([denied.status, (await callAs('reviewer')).status]).toEqual([403, 200]);
  const explained = await type('explain', denied.headers.get('flyball-decision') ?? '', '--url', serving.url);
  expect(explained.out).toContain('flyball stops --history');

  const script = 'console.log((await fetch(process.env.OPENAI_BASE_URL + "/models")).status)';
  const later = await flyball(runWords(folder.pathOf('p.yaml'), ['--agent', 'coder'], nodeCommand(script)), {
    env,
  });
  expect(later).toMatchObject({ out: '403\n', err: expect.stringContaining('is stopped by') });

  expect((await type('resume', '--agent', 'coder')).code).toBe(0);
  await serving.said('flyball: lifted the stop on agent coder');
  await until(
    () => callAs('coder'),
    ({ status }) => status === 200,
  );
  expect((await type('stops', '--history')).out).toMatch(
    /stop +agent coder +- +it loops\n.*resume +agent coder/,
  );
  expect(statSync(folder.pathOf('flyball/stops.jsonl')).mode & 0o777).toBe(0o600);
});

it('warns if a stop matches no running agent, and succeeds anyway', async () => {
  const warning = expect.stringMatching(/^warning: this stop matches no agent .*\nhint: .*flyball top\n$/);
  expect(await type('stop', '--agent', 'early')).toMatchObject({ code: 0, err: warning });
  const serving = await startServe(['--policies', folder.pathOf('p.yaml'), '--agent', 'coder'], {
    XDG_STATE_HOME: folder.path,
  });
  onTestFinished(() => serving.stop('SIGKILL'));
  await fetch(`${serving.url}/@early/openai/v1/models`);
  for (const agent of ['cod*', 'early'])
    expect(await type('stop', '--agent', agent)).toMatchObject({ code: 0, err: '' });
  expect(await type('stop', '--agent', 'codr')).toMatchObject({ code: 0, err: warning });
  expect(await type('stop', '--agent', 'coder', '--namespace', 'other')).toMatchObject({
    code: 0,
    err: warning,
  });
});

it('exits with 1 if a process does not confirm the stop, which stays in force', async () => {
  const serving = await startServe(['--policies', folder.pathOf('p.yaml')], { XDG_STATE_HOME: folder.path });
  onTestFinished(() => serving.stop('SIGKILL'));
  suspend(serving.process.pid);
  expect(await type('stop', '--everything')).toMatchObject({
    code: 1,
    out: expect.stringContaining('\nThe stop reached 0 of 1 process, and stays in force. To undo it: '),
    err: expect.stringMatching(
      `^warning: 1 process did not confirm .*pid ${serving.process.pid}.*\nhint: .*fg`,
    ),
  });
  serving.process.kill('SIGCONT');
  await serving.said('everything is stopped by');
  expect(await type('stop', '--everything')).toMatchObject({ code: 0, err: '' });
  await serving.stop('SIGKILL');
  expect((await type('stop', '--everything')).code).toBe(0);
});

it("a stop on a key affects only that key's calls, even if no policy uses the key", async () => {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl };
  const flags = ['--policies', folder.pathOf('p.yaml'), '--confirmation', 'none', '--label', 'team=research'];
  const serving = await startServe(flags, env);
  onTestFinished(() => serving.stop('SIGKILL'));
  const statusOf = async (job: string) =>
    (await fetch(`${serving.url}/openai/v1/models`, { headers: { 'flyball-tag-job': job } })).status;

  expect(await type('stop', '--key', 'team=research')).toMatchObject({
    code: 2,
    err: expect.stringContaining('must be label:NAME=GLOB'),
  });
  expect((await type('stop', '--key', 'tag:job=a,b=c')).err).toMatch(
    /invalid --key "tag:job=a,b=c".* \? to match a comma/,
  );
  const { out } = await type('stop', '--key', 'tag:job=eval-*', '--key', 'label:team=research');
  expect(out).toContain("flyball resume --key 'label:team=research,tag:job=eval-*'");
  await serving.said('is stopped by');
  expect([await statusOf('eval-1'), await statusOf('other')]).toEqual([403, 200]);
  expect((await type('resume', '--key', 'label:team=research,tag:job=eval-*')).code).toBe(0);
  await serving.said('lifted the stop');
  expect(await statusOf('eval-1')).toBe(200);
});

it('a quarantine is listed with its expiry time, and the printed command lifts it', async () => {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  folder.write('p.yaml', watching('Quarantine'));
  const env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: provider.openaiBaseUrl };
  const serving = await startServe(['--policies', folder.pathOf('p.yaml'), '--confirmation', 'none'], env);
  onTestFinished(() => serving.stop('SIGKILL'));
  expect((await loop(serving, 17)).at(-1)?.status).toBe(403);
  const { out } = await until(
    () => type('stops'),
    (listed) => listed.out !== '',
  );
  const [, id = ''] =
    /the policy no-loops +stop +runaway (\w{8}) +\S+ \S+ UTC\S* +\S+ made no progress/.exec(out) ?? [];
  await serving.said(`It was stopped: to resume it, run \`flyball resume --runaway ${id}\`.`);
  expect((await type('resume', '--runaway', id)).code).toBe(0);
  await until(
    () => poll(serving, 17),
    ({ status }) => status === 200,
  );
});

it("resume lifts only its target's stop and lists the others", async () => {
  await type('stop', '--tool', 'send_*', '--for', '1h');
  // Simulate a partial write left by a crash.
  appendFileSync(folder.pathOf('flyball/stops.jsonl'), '\n{"act":"st');
  await type('stop', '--everything');
  expect(await type('resume', '--everything')).toMatchObject({
    code: 0,
    err: expect.stringContaining("flyball resume --tool 'send_*'"),
  });
  expect(await type('resume', '--everything')).toMatchObject({
    code: 1,
    err: expect.stringContaining('no stop on everything found'),
  });
  expect(JSON.parse((await type('stops', '--json')).out)).toMatchObject({
    act: 'stop',
    target: { tool: 'send_*' },
    until: expect.any(String),
  });
});

it('the stops file contains complete JSON lines', async () => {
  await type('stop', '--everything');
  const text = readFileSync(folder.pathOf('flyball/stops.jsonl'), 'utf8');
  expect(text).toMatch(/^{.*}\n$/);
});

it.each([
  [403, 'only accepts local requests'],
  [404, 'upgrade the replica'],
])('a replica that returns %i is not reported as unreachable', async (status, says) => {
  const replica = await serve((_, response) => response.writeHead(status).end());
  await expect(adminClient(replica).stops()).rejects.toThrow(says);
});

it.each([
  [[], 'missing target'],
  [['coder'], 'use --agent coder'],
  [['--agent', 'a', '--reason', 'it', 'loops'], 'Quote values'],
  [['--agent', './bin/coder'], 'cannot match any agent'],
  [['--agent', 'agents/coder'], '--namespace agents --agent coder'],
  [['--tool', '“delete_*”'], 'use "delete_*"'],
  [['--runaway', 'coder'], 'must be the 8-character id'],
  [['--agent', 'a', '--agent', 'b'], 'must be a single name or glob'],
  [['--everything', '--agent', 'a'], 'cannot be combined with --agent'],
  [['--everything', '--until', '18:00'], 'must be a time with a time zone'],
  [['--everything', '--until', '2020-01-01T00:00:00Z'], 'must be in the future'],
])('stop %j fails with a suggested fix and stops nothing', async (words, says) => {
  expect(await type('stop', ...words)).toMatchObject({ code: 2, err: expect.stringContaining(says) });
  expect(statSync(folder.pathOf('flyball'), { throwIfNoEntry: false })).toBeUndefined();
});

it('fails with an error when a stop cannot be persisted', async () => {
  mkdirSync(folder.pathOf('flyball/stops.jsonl'), { recursive: true });
  expect(await type('stop', '--everything')).toMatchObject({
    code: 125,
    out: '',
    err: expect.stringContaining('EISDIR'),
  });
});
