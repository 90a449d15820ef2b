// `kubectl flyball suggest`, with a kubectl whose pods and logs are files.

import { chmodSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../folder.ts';
import { type Finished, flyball, startFlyball } from './flyball.ts';
import { createTraffic, logOf } from './traffic.ts';

const PLUGIN = fileURLToPath(new URL('../../bin/kubectl-flyball', import.meta.url));

const KUBECTL = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
  'get pods --namespace=agents -o json') cat pods ;;
  'logs '*' --namespace=agents -c flyball') cat "$2.log" ;;
  *) exit 1 ;;
esac
`;

/** `pods` maps each pod name to whether its sidecar logs decisions. */
async function suggest(pods: Record<string, boolean>, logs: Record<string, string>) {
  const items = Object.entries(pods).map(([name, isLogging]) => ({
    metadata: { name },
    spec: { initContainers: [{ name: 'flyball', env: isLogging ? [{ name: 'FLYBALL_DECISION_LOG' }] : [] }] },
  }));
  const folder = createFolder({ kubectl: KUBECTL, pods: JSON.stringify({ items }), ...logs });
  onTestFinished(folder.remove);
  chmodSync(folder.pathOf('kubectl'), 0o755);
  const env = { PATH: `${folder.path}:${process.env.PATH}` };
  const finished: Finished = await startFlyball(['suggest', '-n', 'agents'], { file: PLUGIN, env }).finished;
  return { ...finished, folder };
}

it('produces the same output as flyball suggest on the logs of all pods, and lists skipped pods', async () => {
  const lines = logOf(createTraffic(1, 1).slice(0, 200)).split(/(?<=\n)/);
  const logs = { 'a.log': `listening\n${lines.slice(0, 100).join('')}`, 'b.log': lines.slice(100).join('') };
  const { code, out, err, folder } = await suggest({ a: true, b: true, gone: true, silent: false }, logs);
  const fromFiles = await flyball(['suggest', folder.pathOf('a.log'), folder.pathOf('b.log')]);
  expect(out).toContain('from 200 calls');
  expect([code, out]).toEqual([0, fromFiles.out]);
  expect(err).toContain('1 of 4 pods that do not log decisions');
  expect(err).toContain('skipping pod gone: kubectl: ');
});

it.each([
  [{ a: false }, 'no pods in agents log their decisions; add the annotation flyball.dev/decision-log'],
  [{ a: true }, 'the pods in agents have logged no allowed calls'],
])('explains why there is nothing to suggest for pods %j', async (pods, sentence) => {
  const { code, out, err } = await suggest(pods, { 'a.log': 'listening\n' });
  expect([err, out]).toEqual([expect.stringContaining(`kubectl flyball suggest: ${sentence}`), '']);
  expect(code).not.toBe(0);
});
