// When `flyball run` cannot write its files, it prints a clear error and does not hang.

import { execFileSync } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { FLYBALL, flyball, nodeCommand, runWords } from '../flyball.ts';

const POLICY = policyOf(['{name: calls, unit: Requests, budget: {limit: 1000, period: Total}}']);

it('reports that a state folder cannot be created under /proc', async () => {
  const { pathOf } = folderOf({ 'p.yaml': POLICY });
  const end = await flyball(runWords(pathOf('p.yaml'), ['--state', '/proc/none/state'], ['true']));
  expect(end.code).toBe(125);
  expect(end.err).toMatch(/^flyball run: the state folder \/proc\/none\/state is not writable .*\n$/);
});

it.each([
  ['does not start with a budget', POLICY, 125],
  ['runs without one', policyOf(['{name: slots, unit: Concurrency, max: 1}']), 0],
])("%s if the user's state folder is under /proc", async (_, policy, code) => {
  const { pathOf } = folderOf({ 'p.yaml': policy });
  const end = await flyball(runWords(pathOf('p.yaml'), [], ['true']), {
    env: { XDG_STATE_HOME: '/proc/none' },
  });
  expect(end).toMatchObject({ code, err: expect.stringContaining('/proc/none/flyball') });
});

it('reports a state file that is a named pipe', async () => {
  const { path, pathOf } = folderOf({ 'p.yaml': POLICY });
  execFileSync('mkfifo', [pathOf('learned.json')]);
  const end = await flyball(runWords(pathOf('p.yaml'), ['--state', path], ['true']));
  expect(end).toMatchObject({ code: 125, err: expect.stringMatching(/^[^\n]*learned.json is a pipe.*\n$/) });
});

it('reports the effects of a full disk once, and still exits when its command does', async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const policy = folderOf({ 'p.yaml': POLICY }).pathOf('p.yaml');
  const disk = folderOf({}).path;
  const agent = nodeCommand(`import { writeFile } from 'node:fs/promises';
    await writeFile('${disk}/filler', Buffer.alloc(2 ** 21)).catch(() => undefined);
    for (let i = 0; i < 20; i++) await (await fetch(process.env.OPENAI_BASE_URL + '/models')).text();`);
  const mount = `mount -t tmpfs -o size=1m none '${disk}' && exec "$0" "$@"`;
  const run = runWords(policy, ['--decision-log', `${disk}/log`], agent);
  const { code, err } = await flyball(['--map-root-user', '--mount', 'sh', '-c', mount, FLYBALL, ...run], {
    file: 'unshare',
    env: { XDG_STATE_HOME: disk, OPENAI_BASE_URL: provider.openaiBaseUrl },
  });
  expect(code).toBe(0);
  expect(err.match(/^flyball: calls under a budget.* is full; free up some space$/gm)).toHaveLength(1);
  expect(
    err.match(/^flyball: failed to write the decision log .* the disk is full; free up space/gm),
  ).toHaveLength(1);
  expect(err).not.toMatch(/^\{|resumed saving usage/m);
});
