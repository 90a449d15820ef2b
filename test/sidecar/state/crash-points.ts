// Every point at which a crash finds the state directory in another condition. The process kills itself there, as
// kill -9 would: nothing runs afterwards.

import { DatabaseSync } from 'node:sqlite';

/** Points of a write. Between them nothing of the directory changes. */
export const WRITE_POINTS = ['before a write', 'inside a write', 'after a write'] as const;

/** Points of a call between its writes, which the test that makes the calls and is their upstream reaches itself. */
export const CALL_POINTS = ['at the upstream', 'inside the answer', 'after the answer'] as const;

/**
 * Dies at the n-th time that the point is reached, or at the first time after the signal to stop. The first write makes
 * the file.
 */
export type Crash = { readonly point: (typeof WRITE_POINTS)[number]; readonly at: number | 'stop' };

/** Makes this process die there. */
export function armCrash({ point, at }: Crash): void {
  const exec = DatabaseSync.prototype.exec;
  let reached = 0;
  let isStopping = false;
  process.once('SIGTERM', () => {
    isStopping = true;
  });
  const die = (): void => {
    reached += 1;
    if (at === 'stop' ? isStopping : reached === at) process.kill(process.pid, 'SIGKILL');
  };
  DatabaseSync.prototype.exec = function (statement: string): void {
    if (point === 'before a write' && statement === 'BEGIN IMMEDIATE') die();
    if (point === 'inside a write' && statement === 'COMMIT') die();
    exec.call(this, statement);
    if (point === 'after a write' && statement === 'COMMIT') die();
  };
}
