// A task that has just begun.

import { createTask, type Task, type WorkerId } from '../../../core/tasks/task.ts';

export const WORKER: WorkerId = { place: 'pod-1', instance: 'run-1' };

export function sampleTask(number: number, nowMs: number, change: Partial<Task> = {}): Task {
  const key = { caller: 'a'.repeat(32), id: `fbt_${String(number).padStart(32, '0')}` };
  return {
    ...createTask({ ...key, upstream: 'tools', tool: 'report', ttlMs: 60_000 }, WORKER, nowMs),
    ...change,
  };
}
