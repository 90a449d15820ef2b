// Describes the machine, commit and date of a benchmark run.

import { execFileSync } from 'node:child_process';
import { cpus, loadavg, release } from 'node:os';
import { VERSION } from '../scripts/release/version.ts';

/** Processors, system, load, version, commit and date, in one line. */
export function machineLine(): string {
  const processors = cpus();
  const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim();
  // An earlier benchmark may have written its results.
  const changed =
    git('status', '--porcelain', '--untracked-files=no', '--', ':!*.md') === '' ? '' : ' with changes';
  return [
    `${processors.length} cores of ${processors[0]?.model ?? 'an unknown processor'}`,
    `Linux ${release()}`,
    `Node ${process.version}`,
    `load ${loadavg()[0]?.toFixed(1)} before`,
    `version ${VERSION}`,
    `commit ${git('rev-parse', '--short', 'HEAD')}${changed}`,
    new Date().toISOString().slice(0, 10),
  ].join(', ');
}
