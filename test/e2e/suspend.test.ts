import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { suspend } from '../../e2e/suspend.ts';

it.runIf(process.platform === 'linux')('every thread has stopped when suspend returns', async () => {
  const child = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()']);
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  const threads = globSync(`/proc/${child.pid}/task/*/status`);
  suspend(child.pid);
  expect(threads.length).toBeGreaterThan(1);
  for (const status of threads) expect(readFileSync(status, 'utf8')).toContain('State:\tT');
});

it('suspending a process that never started is an error', () => {
  expect(() => suspend(undefined)).toThrow();
});
