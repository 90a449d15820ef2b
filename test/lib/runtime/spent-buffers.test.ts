import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

const MODULE = new URL('../../../lib/runtime/spent-buffers.ts', import.meta.url);

/** Runs a script with `collectAbove` in scope, in a process with a low file descriptor limit. */
function run(script: string): string {
  const node = [
    process.execPath,
    '--input-type=module',
    '-e',
    `import { collectAbove } from '${MODULE}'; ${script}`,
  ];
  return execFileSync('sh', ['-c', 'ulimit -n 64 && exec "$@"', 'sh', ...node], { encoding: 'utf8' });
}

it('forces garbage collection only when resident memory exceeds the threshold', () => {
  const script = `const garbage = new WeakRef({});
    for (const bytes of [2 ** 40, 0]) {
      await new Promise(setImmediate);
      collectAbove(bytes);
      console.log(typeof garbage.deref());
    }`;
  expect(run(script)).toBe('object\nundefined\n');
});

it('does not throw when the process is out of file descriptors', () => {
  const script = `import { openSync, writeSync } from 'node:fs';
    try { for (let count = 0; count < 64; count++) openSync('/dev/null'); } catch ({ code }) { writeSync(1, code); }
    collectAbove(0);`;
  expect(run(script)).toBe('EMFILE');
});
