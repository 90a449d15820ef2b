// Reads the status of a process on Linux: see proc_pid_stat(5).

import { readFileSync } from 'node:fs';
import { attempt } from '../../core/common/attempt.ts';

export type ProcStat = {
  /** The name that the process has given itself, or that of its program. It may contain any character. */
  readonly name: string;
  /** Whether the process has exited, and its parent has not collected its exit status yet. */
  readonly isZombie: boolean;
  /** Whether a signal has stopped the process. */
  readonly isStopped: boolean;
  /** Whether its process group is the one that receives the terminal's keys. */
  readonly isInForeground: boolean;
  readonly parent: number;
  /** The pid of the session leader. */
  readonly session: number;
  /** The start time, in clock ticks since boot. */
  readonly startTicks: number;
};

/** Whether another process group has this process's terminal. Only Linux tells, so it is false elsewhere. */
export function isInBackground(): boolean {
  return process.stderr.isTTY === true && attempt(() => readProcStat(process.pid).isInForeground) === false;
}

/** @throws A system error if the process does not exist. */
export function readProcStat(pid: number): ProcStat {
  const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // These begin with field 3.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return {
    name: text.slice(text.indexOf('(') + 1, text.lastIndexOf(')')),
    isZombie: fields[0] === 'Z',
    isStopped: fields[0] === 'T',
    isInForeground: fields[2] === fields[5],
    parent: Number(fields[1]),
    session: Number(fields[3]),
    startTicks: Number(fields[19]),
  };
}
