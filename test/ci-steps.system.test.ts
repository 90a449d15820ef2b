// The end of CI's output, for steps that only print what real ones do.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOf } from './temporary-folder.ts';

const STEPS = join(import.meta.dirname, '../.ci/steps.sh');

/** Runs each script as a step, and returns the exit status and the summary. */
function runSteps(scripts: Record<string, string>) {
  const folder = folderOf(scripts);
  const steps = Object.keys(scripts).map((name) => `step ${name} sh ${name} >/dev/null`);
  const program = ['set -uo pipefail', 'work=$PWD', `. '${STEPS}'`, ...steps, 'summarize'].join('\n');
  const { status, stdout } = spawnSync('bash', ['-c', program], { cwd: folder.path, encoding: 'utf8' });
  return { status, stdout };
}

it('prints the 20 files with the most CPU time, the times of each step, and the count of all steps', () => {
  const costs = (first: number) => `seq -f '    1.0 s wall %7.1f s CPU  a.test.ts' ${first} 2 30`;
  const { status, stdout } = runSteps({
    odd: `${costs(1)}; echo '3 passed, 0 failed'`,
    even: `${costs(2)}; echo '4 passed, 0 failed'`,
  });
  expect(stdout.match(/\d+(?=\.0 s CPU)/g)?.map(Number)).toEqual(
    Array.from({ length: 20 }, (_, at) => 30 - at),
  );
  expect(stdout.match(/(?<=^ +\d+ s wall +\d+ s CPU {2}).*/gm)).toEqual(['odd', 'even', 'total']);
  expect([status, stdout.split('\n').at(-2)]).toEqual([0, '7 passed, 0 failed']);
});

it('ends with every failure: of a test, of a make target, and of a step that was killed', () => {
  const { status, stdout } = runSteps({
    tests: `echo 'failed: a > b: no'; echo 'failed: a > c: no'; echo '1 passed, 2 failed'; exit 1`,
    check: `echo 'a.ts: error TS1'; echo 'make: *** [Makefile:1: types] Error 1'; seq 100; exit 2`,
    killed: `echo 'starting a cluster'; kill -9 $$`,
    last: `echo '5 passed, 0 failed'`,
  });
  expect(status).toBe(1);
  expect(stdout.slice(stdout.indexOf('failed: '))).toBe(`failed: a > b: no
failed: a > c: no
failed: check exited with status 2:
  a.ts: error TS1
  make: *** [Makefile:1: types] Error 1
failed: killed exited with status 137:
  starting a cluster
6 passed, 4 failed
`);
});
