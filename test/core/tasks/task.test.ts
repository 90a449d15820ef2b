import { expect, test } from 'vitest';
import {
  claim,
  end,
  FINAL_STATES,
  isAbandoned,
  LEASE_MS,
  renew,
  replay,
  retentionOf,
  WORKER_LOST,
} from '../../../core/tasks/task.ts';
import { sampleTask, WORKER } from './sample-task.ts';

const OTHER = { place: 'pod-2', instance: 'run-2' };

test.each(FINAL_STATES)('%s is a terminal state', (state) => {
  const task = sampleTask(1, 0, { state });
  expect(renew(task, 'running', LEASE_MS) ?? replay(task) ?? end(task, WORKER_LOST, 1)).toBeUndefined();
});

test('a worker counts as dead when its lease expires, or immediately when its successor starts', () => {
  const task = sampleTask(1, 0);
  expect(isAbandoned(task, WORKER, 0)).toBe(false);
  expect(isAbandoned(task, OTHER, LEASE_MS - 1)).toBe(false);
  expect(isAbandoned(task, OTHER, LEASE_MS)).toBe(true);
  expect(isAbandoned(task, { ...WORKER, instance: 'run-2' }, 0)).toBe(true);
});

test('a lease is renewed every ten seconds and on each state change', () => {
  const task = sampleTask(1, 0);
  expect(renew(task, 'running', 9_999)).toBeUndefined();
  expect(renew(task, 'running', 10_000)).toMatchObject({ leaseEndMs: 70_000, updatedMs: 0 });
  expect(renew(task, 'queued', 5)).toMatchObject({ state: 'queued', updatedMs: 5 });
});

test('retention starts when a task ends', () => {
  const ended = sampleTask(1, 0, { state: 'succeeded', updatedMs: 40_000 });
  expect([99_999, 100_000, 700_000].map((nowMs) => retentionOf(ended, nowMs))).toEqual([
    'kept',
    'expired',
    'gone',
  ]);
  expect(retentionOf(sampleTask(1, 0), 23 * 3_600_000)).toBe('kept');
});

test('only one worker at a time sends notifications, at intervals that double up to ten minutes', () => {
  let task = sampleTask(1, 0, { state: 'succeeded', callback: 'http://127.0.0.1/', leaseEndMs: 0 });
  const seconds = Array.from({ length: 8 }, () => {
    task = claim(task, WORKER, task.leaseEndMs) ?? task;
    expect(claim(task, OTHER, task.leaseEndMs - 1)).toBeUndefined();
    return task.leaseEndMs / 1_000;
  });
  expect(seconds).toEqual([15, 30, 60, 120, 240, 480, 960, 1_560]);
});
