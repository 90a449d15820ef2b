import { expect, it } from 'vitest';
import { RoundRobinQueue } from '../../../operator/sidecars/round-robin-queue.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

it('a lightly loaded worker waits for only one item from each other worker', async () => {
  const queue = new RoundRobinQueue(clock, () => undefined);
  const done: string[] = [];
  const workerOf = (name: string, pieces: number) => ({
    work: () => {
      done.push(name);
      pieces -= 1;
      return pieces > 0;
    },
  });
  queue.add(workerOf('much', 1_000));
  queue.add(workerOf('more', 1_000));
  queue.add(workerOf('little', 1));
  await idle();
  expect(done).toHaveLength(2_001);
  expect(done.slice(0, 5)).toEqual(['much', 'more', 'little', 'much', 'more']);
});

it('urgent workers get every other turn', async () => {
  const queue = new RoundRobinQueue(clock, () => undefined);
  const done: string[] = [];
  for (const name of ['a', 'b', 'c', 'd', 'X', 'Y'])
    queue.add({ isUrgent: name < 'a', work: () => done.push(name) < 0 });
  await idle();
  expect(done).toHaveLength(6);
  expect(done.join('')).toBe('XaYbcd');
});

it('reports how long each worker waited for its turn', async () => {
  const waits: number[] = [];
  const queue = new RoundRobinQueue(clock, (waitMs) => waits.push(waitMs));
  const work = (): boolean => {
    clock.skip(30);
    return waits.length === 1;
  };
  for (let count = 0; count < 3; count++) queue.add({ work });
  await idle();
  expect(waits).toEqual([0, 30, 60, 60]);
});

it('yields to the event loop while work is pending', async () => {
  const queue = new RoundRobinQueue(clock, () => undefined);
  let isOver = false;
  queue.add({ work: () => !isOver });
  await new Promise((resolve) => setTimeout(resolve, 1));
  isOver = true;
});
