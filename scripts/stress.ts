// `make stress`: repeats tests beside two busy processes, to expose races. Exits with 1 if any run fails.
//
// Usage: stress.ts TIMES BASE [VITEST_ARGUMENT...]
// Without arguments for vitest, it runs the files in test/ that have changed since this branch left BASE.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';

/** Spins until this process has exited, however that happens. */
const BUSY_LOOP = `while (process.ppid === ${process.pid}) for (let i = 0; i < 1e7; i++);`;

/** Includes uncommitted and untracked files. */
function listChangedTests(base: string): string[] {
  const list = (...args: string[]): string[] =>
    execFileSync('git', [...args, '-z', '--', 'test/*.test.ts'], { encoding: 'utf8' })
      .split('\0')
      .slice(0, -1);
  try {
    return [
      ...list('diff', '--name-only', '--diff-filter=d', '--merge-base', base),
      ...list('ls-files', '--others', '--exclude-standard'),
    ];
  } catch {
    return refuse(`failed to list the changes since "${base}": BASE must be a commit`);
  }
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

const [times = '', base = '', ...only] = process.argv.slice(2);
if (!/^[1-9]\d*$/.test(times)) refuse(`TIMES must be a positive integer, not "${times}"`);
const selection = only.length > 0 ? only : listChangedTests(base);
if (selection.length === 0) refuse(`no test file has changed since ${base}: set BASE=COMMIT or ONLY=PATH`);

const busy = [1, 2].map(() => spawn(process.execPath, ['-e', BUSY_LOOP], { stdio: 'inherit' }));
for (const child of busy) child.unref();
console.log(`stress: started the busy processes ${busy.map(({ pid }) => pid).join(' and ')}`);

const failedRuns: number[] = [];
for (let run = 1; run <= Number(times); run++) {
  const [code] = await once(spawn('vitest', ['run', ...selection], { stdio: 'inherit' }), 'exit');
  if (code !== 0) failedRuns.push(run);
  const failed = failedRuns.length;
  const which = failed > 0 ? ` (run ${failedRuns.join(', ')})` : '';
  console.log(`stress: ${run} of ${times} runs: ${run - failed} passed, ${failed} failed${which}`);
}
process.exitCode = failedRuns.length > 0 ? 1 : 0;
