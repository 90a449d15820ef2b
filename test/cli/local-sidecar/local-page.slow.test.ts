// The web UI of `serve` and of `run --open`.

import { chmodSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { servePage } from '../../../cli/local-sidecar/local-page.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { pageAt } from '../../web/server/page-client.ts';
import { flyball, nodeCommand, runWords, startServe } from '../flyball.ts';

function createFiles() {
  const folder = createFolder({
    'p.yaml': policyOf(['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}']),
    browser: '#!/bin/sh\necho "$@" > "$0.tmp" && mv "$0.tmp" "$0.opened"\n',
  });
  onTestFinished(folder.remove);
  chmodSync(folder.pathOf('browser'), 0o755);
  return folder;
}

async function serve(...words: string[]) {
  const running = await startServe(['--policies', createFiles().pathOf('p.yaml'), ...words]);
  onTestFinished(async () => {
    running.process.kill('SIGTERM');
    await running.finished;
  });
  return /The web UI is at http:\/\/127\.0\.0\.1:(\d+)\//.exec(
    await running.said('To connect an agent'),
  )?.[1];
}

it('serve prints the web UI address, can disable the UI, and fails if the specified port is in use', async () => {
  const [port, none] = await Promise.all([serve(), serve('--page-port', 'off')]);
  expect(await pageAt(Number(port)).overview()).toMatchObject({ limits: 1, may: { stop: false } });
  expect(none).toBeUndefined();
  await expect(serve('--page-port', String(port))).rejects.toThrow(
    '(EADDRINUSE); choose another --page-port',
  );
});

it('falls back to a free port when the default port is in use', async () => {
  const sidecar: Pick<Sidecar, 'servePage'> = {
    servePage: async ({ port }) => (port === 0 ? 7 : Promise.reject(new Problem('UNAVAILABLE', 'taken'))),
  };
  expect(await servePage(sidecar)).toBe('http://127.0.0.1:7/');
});

it('run --open opens the web UI in a browser and serves it while the command runs', async () => {
  const folder = createFiles();
  const script = `
    import { existsSync, readFileSync } from 'node:fs';
    const file = process.env.BROWSER + '.opened';
    while (!existsSync(file)) await new Promise((resolve) => setTimeout(resolve, 5));
    console.log((await fetch(readFileSync(file, 'utf8').trim() + 'v1/page/overview')).status);`;
  const words = runWords(folder.pathOf('p.yaml'), ['--open'], nodeCommand(script));
  expect(await flyball(words, { env: { BROWSER: folder.pathOf('browser') } })).toMatchObject({
    code: 0,
    out: '200\n',
  });
});

it('the command still runs if no browser can be started, and no web UI is served with --control', async () => {
  const folder = createFiles();
  const [run, controlled] = await Promise.all([
    flyball(runWords(folder.pathOf('p.yaml'), ['--open'], ['true']), {
      env: { BROWSER: folder.pathOf('missing') },
    }),
    flyball(['run', '--control', 'http://127.0.0.1:1', '--open', '--', 'true']),
  ]);
  expect(run).toMatchObject({
    code: 0,
    err: expect.stringMatching(/the web UI is at [\s\S]* failed to start/),
  });
  expect(controlled.err).toContain(
    '--open: cannot be combined with --control, because the control plane serves the web UI',
  );
});
