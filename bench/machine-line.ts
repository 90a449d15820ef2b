// Describes the machine, commit and date of a benchmark run.

import { cpus, loadavg, release } from 'node:os';
import { describeCommit } from '../scripts/release/commit.ts';
import { VERSION } from '../scripts/release/version.ts';

/** Processors, system, load, version, commit and date, in one line. */
export function machineLine(): string {
  const processors = cpus();
  return [
    `${processors.length} cores of ${processors[0]?.model ?? 'an unknown processor'}`,
    `Linux ${release()}`,
    `Node ${process.version}`,
    `load ${loadavg()[0]?.toFixed(1)} before`,
    `version ${VERSION}`,
    `commit ${describeCommit()}`,
    new Date().toISOString().slice(0, 10),
  ].join(', ');
}
