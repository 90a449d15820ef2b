// Every crash point that leaves the state folder in a distinct state. The process kills itself there without cleanup,
// like kill -9.

import { DatabaseSync, StatementSync } from 'node:sqlite';

/** The crash points during a write. The state folder does not change between them. */
export const WRITE_POINTS = ['before a write', 'inside a write', 'after a write'] as const;

/** Crash points between a call's writes. The test triggers these, since it is both the caller and the upstream. */
export const CALL_POINTS = ['at the upstream', 'inside the answer', 'after the answer'] as const;

/**
 * Crashes the n-th time that the point is reached, or the first time after the stop signal. The first write creates the
 * file.
 */
export type Crash = { readonly point: (typeof WRITE_POINTS)[number]; readonly at: number | 'stop' };

/** Makes this process crash at the given point. */
export function armCrash({ point, at }: Crash): void {
  const [exec, run] = [DatabaseSync.prototype.exec, StatementSync.prototype.run];
  let reached = 0;
  let isStopping = false;
  process.once('SIGTERM', () => {
    isStopping = true;
  });
  const die = (): void => {
    reached += 1;
    if (at === 'stop' ? isStopping : reached === at) process.kill(process.pid, 'SIGKILL');
  };
  const watch = <Result>(sql: string, run: () => Result): Result => {
    if (point === 'before a write' && sql.includes('BEGIN IMMEDIATE')) die();
    if (point === 'inside a write' && sql.endsWith('COMMIT')) die();
    const result = run();
    if (point === 'after a write' && sql.endsWith('COMMIT')) die();
    return result;
  };
  DatabaseSync.prototype.exec = function (sql: string): void {
    watch(sql, () => exec.call(this, sql));
  };
  StatementSync.prototype.run = function (this: StatementSync, ...values: unknown[]) {
    return watch(this.sourceSQL, () => Reflect.apply(run, this, values));
  };
}
