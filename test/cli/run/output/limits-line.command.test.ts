// The first line of a run, and the width of its summary.

import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../../folder.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { flyball } from '../../flyball.ts';

const LIMIT = '{name: calls, unit: Requests, rates: [{limit: 9, window: 1h}]}';

function run(flags: string, env = {}) {
  const folder = createFolder({
    'p.yaml': policyOf([LIMIT]),
    'shadow.yaml': policyOf([LIMIT]).replace('spec:', 'spec:\n  mode: Shadow'),
  });
  onTestFinished(folder.remove);
  const words = `run --port 0 --health-port 0 ${flags} -- true`.split(/ +/);
  return flyball(
    words.map((word) => (word.endsWith('.yaml') ? folder.pathOf(word) : word)),
    { env },
  );
}

it.each([
  ['--budget 2', 'limits: $2.00 for this run'],
  [
    '--budget 0.125 --budget $5/day --calls-per-minute 1 --deny-tools a,b --policies p.yaml',
    'limits: $0.125 for this run; $5.00 a day for this agent; 1 model call a minute; deny a,b; policy test',
  ],
  ['--policies shadow.yaml', 'limits: policy test (Shadow mode)'],
  ['', 'no limits, so calls are only measured; set one with --budget DOLLARS'],
])('a run with "%s" begins with one line about its limits', async (flags, line) => {
  const [start] = (await run(flags)).err.split('\nflyball: usage summary');
  expect(start).toBe(`flyball: ${line}\n`);
});

it('the hints below the summary are wrapped between words, and keep each flag with its value', async () => {
  const { err } = await run('--require-governed', { COLUMNS: '80' });
  const lines = err.split('\n').filter((line) => !line.includes('file://'));
  expect(lines.filter(({ length }) => length > 80)).toEqual([]);
  expect(err).toContain('--upstream NAME=API+URL');
});

it.each([
  ['a policy', policyOf([LIMIT]), [], true],
  ['a policy', policyOf([LIMIT]), ['--policies', 'policies'], false],
  ["another tool's file", 'rules: []', [], false],
])('if policies/ has %s, a run says whether it is unused (%#)', async (_, text, flags, isWarned) => {
  const folder = createFolder({ 'policies/limits.yaml': text });
  onTestFinished(folder.remove);
  const { err } = await flyball(['run', ...flags, '--', 'true'], { cwd: folder.path });
  expect(err.includes('does not apply policies/')).toBe(isWarned);
});
