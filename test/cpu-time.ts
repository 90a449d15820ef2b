// Measures the CPU time of each test file, with that of the processes that it started, for scripts/summary-reporter.ts.
// A worker runs one file at a time. A process counts once it has been waited for, so the daemons of a cluster do not.

import { existsSync, readFileSync } from 'node:fs';
import { afterAll } from 'vitest';
import type { FileCost } from '../scripts/summary-reporter.ts';

const STAT = '/proc/self/stat';
const TICKS_PER_SECOND = 100;

/** Only Linux tells a Node process the time of its children: see `cutime` and `cstime` in proc_pid_stat(5). */
function readChildSeconds(): number {
  if (!existsSync(STAT)) return 0;
  const fields = readFileSync(STAT, 'utf8').replace(/.*\) /s, '').split(' ');
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

function readCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + readChildSeconds();
}

const startSeconds = readCpuSeconds();

// biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern for the fixtures
afterAll(({}, file) => {
  Object.assign(file.meta, { cpuSeconds: readCpuSeconds() - startSeconds } satisfies FileCost);
});
