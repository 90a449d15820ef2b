// What commands do when their output cannot be written.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../folder.ts';
import { policyOf, startGoverned } from '../../sidecar/governed.ts';
import { FLYBALL, nodeCommand, runWords, startFlyball } from '../flyball.ts';

const ONE = policyOf([
  '{name: l, unit: Requests, rates: [{limit: 1, window: 744h}], onLimit: {action: Deny}}',
]);

/**
 * Runs a command on a terminal that is closed after the first page. It is not the controlling terminal, so no SIGHUP is
 * sent.
 */
const ON_A_CLOSING_TERMINAL = `
import os, pty, subprocess, sys
ours, theirs = pty.openpty()
child = subprocess.Popen(sys.argv[1:], stdout=theirs)
os.close(theirs)
while b'flyball' not in os.read(ours, 4096): pass
os.close(ours)
try: sys.exit(child.wait(25))
finally: child.kill()`;

async function startSidecar() {
  const governed = await startGoverned({ policies: ONE });
  onTestFinished(() => governed.close());
  return governed;
}

it.each([
  ['stdout', ['--help'], 0],
  ['stderr', ['no-such-command'], 2],
] as const)('a command exits normally when the reader of %s closes the pipe', async (stream, words, code) => {
  const running = startFlyball(words);
  running.process[stream]?.destroy();
  expect(await running.finished).toEqual({ code, out: '', err: '' });
});

it('run keeps governing after all output pipes are closed', async () => {
  const { provider } = await startSidecar();
  const folder = createFolder({ 'policy.yaml': ONE });
  onTestFinished(() => folder.remove());
  const agent = nodeCommand(`
    const call = async () => (await fetch(process.env.OPENAI_BASE_URL + '/models')).status;
    process.exit(String([await call(), await call(), await call()]) === '200,429,429' ? 7 : 8);`);
  const env = { OPENAI_BASE_URL: provider.openaiBaseUrl };
  const running = startFlyball(runWords(folder.path, [], agent), { env });
  running.process.stdout?.destroy();
  running.process.stderr?.destroy();
  expect((await running.finished).code).toBe(7);
});

it('top exits when its terminal is closed', async () => {
  const { url } = await startSidecar();
  const words = ['-c', ON_A_CLOSING_TERMINAL, FLYBALL, 'top', '--url', url];
  expect(await startFlyball(words, { file: 'python3' }).finished).toEqual({ code: 0, out: '', err: '' });
});

it.runIf(existsSync('/dev/full'))('a command fails if its output does not fit on the disk', () => {
  const { status, stderr } = spawnSync('sh', ['-c', '"$0" --help > /dev/full', FLYBALL], {
    encoding: 'utf8',
  });
  expect([status, stderr]).toEqual([
    125,
    expect.stringMatching(/^flyball: failed to write output: ENOSPC.*\n$/),
  ]);
});
