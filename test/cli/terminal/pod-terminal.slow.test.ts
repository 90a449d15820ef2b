// In a pod, sidecars and operators always write JSON lines.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { pathToFileURL } from 'node:url';
import { afterAll, expect, it } from 'vitest';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball, startFlyball } from '../flyball.ts';
import { logLines } from '../log-lines.ts';

const folder = createFolder({
  'policy.yaml': policyOf(['{name: all, unit: Requests, rates: [{limit: 5, window: 1m}]}']),
  'faults.mjs': `
    process.on('SIGUSR2', () => {
      console.error('a library\\nspeaks');
      process.emitWarning('this is old', 'DeprecationWarning');
      setImmediate(() => JSON.parse('{a prompt'));
    });`,
});
afterAll(() => folder.remove());

const IN_POD = { FLYBALL_POD_STATE: folder.path };
const SERVE = [
  'serve',
  '--policies',
  folder.pathOf('policy.yaml'),
  '--health-port',
  '0',
  '--page-port',
  'off',
];

it('a sidecar in a pod logs startup and shutdown without command-line hints', async () => {
  const running = startFlyball([...SERVE, '--port', '0'], { env: IN_POD });
  await running.said('listening on');
  running.process.kill();
  const { out, err } = await running.finished;
  expect(logLines(out + err)).toMatchObject([
    { level: 'info', process: 'sidecar', msg: expect.stringMatching(/^listening on http:\S+$/) },
    { level: 'info', msg: 'stopped' },
  ]);
});

it('output from Node and libraries is also logged as JSON, and a crash report includes no input', async () => {
  const env = { ...IN_POD, NODE_OPTIONS: `--import=${pathToFileURL(folder.pathOf('faults.mjs'))}` };
  const running = startFlyball([...SERVE, '--port', '0'], { env });
  await running.said('listening on');
  running.process.kill('SIGUSR2');
  const { code, out, err } = await running.finished;
  expect(logLines(out + err).slice(1)).toMatchObject([
    { level: 'warn', msg: 'a library speaks' },
    { level: 'warn', msg: 'DeprecationWarning: this is old' },
    { level: 'error', msg: 'the process failed', error: { name: 'SyntaxError' } },
  ]);
  expect([code, err.includes('a prompt')]).toEqual([1, false]);
});

it('reports a port conflict with a pod-specific fix', async () => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  const { err } = await flyball([...SERVE, '--port', String(port)], { env: IN_POD });
  other.close();
  expect(logLines(err)).toMatchObject([
    {
      level: 'error',
      msg: `port ${port} is in use by another container in the pod; change that container's port`,
    },
  ]);
});

it.each([
  ['sidecar', 'serve', { ...IN_POD, FLYBALL_PORT: 'many' }, 'FLYBALL_PORT'],
  ['operator', 'operator', { KUBERNETES_SERVICE_HOST: '127.0.0.1' }, 'missing etcd address'],
])('the %s logs the cause as an error when it fails to start', async (process, command, env, cause) => {
  const [first] = logLines((await flyball([command], { env })).err);
  expect(first).toMatchObject({ level: 'error', process, msg: expect.stringContaining(cause) });
});
