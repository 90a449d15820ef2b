import { expect, it } from 'vitest';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { StepQueue } from '../../../lib/runtime/step-queue.ts';

function* note(done: string[], ...steps: readonly string[]): Steps {
  for (const [at, step] of steps.entries()) {
    if (at > 0) yield;
    if (step === 'throw') throw new Error('failed');
    done.push(step);
  }
}

it('runs single-step work immediately, and longer work in order while yielding to other events', async () => {
  const [queue, done] = [new StepQueue(), [] as string[]];
  setImmediate(() => done.push('call'));
  const all = [['a'], ['b'], ['c1', 'c2'], ['d']].map((steps) => queue.run(note(done, ...steps)));
  expect(done).toEqual(['a', 'b', 'c1']);
  await Promise.all(all);
  expect(done).toEqual(['a', 'b', 'c1', 'call', 'c2', 'd']);
});

it('continues after a job fails, and stops once the queue is closed', async () => {
  const [queue, done] = [new StepQueue(), [] as string[]];
  const [failing, later] = [queue.run(note(done, 'a', 'throw')), queue.run(note(done, 'b'))];
  await expect(failing).rejects.toThrow('failed');
  await later;
  const dropped = queue.run(note(done, 'c1', 'c2'));
  queue.close();
  await dropped;
  expect(done).toEqual(['a', 'b', 'c1']);
});
