import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { inSlices, type Steps } from '../../runtime/slices.ts';

const OPEN = { isOpen: true };

/** Each step takes longer than a slice. */
function* slow(name: string, steps: number, log: string[]): Steps<string> {
  for (let step = 0; step < steps; step += 1) {
    for (const endMs = performance.now() + 1.1; performance.now() < endMs; );
    log.push(name);
    yield;
  }
  return name;
}

it('work without a pause ends within the call', () => {
  const results: string[] = [];
  inSlices(slow('a', 0, []), OPEN, (result) => results.push(result));
  expect(results).toEqual(['a']);
});

it('long pieces of work take turns, and each ends', async () => {
  const log: string[] = [];
  const run = (name: string, steps: number) =>
    new Promise((done) => inSlices(slow(name, steps, log), OPEN, done));
  const results = Promise.all([run('a', 6), run('b', 2)]);
  expect(log).toEqual(['a', 'b']);
  await nextTurn();
  expect(log).toEqual(['a', 'b', 'a']);
  expect(await results).toEqual(['a', 'b']);
  expect(log.lastIndexOf('b')).toBeLessThan(log.lastIndexOf('a'));
});

it('work whose owner has closed is given up, and other work goes on', async () => {
  const log: string[] = [];
  const owner = { isOpen: true };
  inSlices(slow('a', 3, log), owner, () => log.push('done'));
  owner.isOpen = false;
  await new Promise((done) => inSlices(slow('b', 3, log), OPEN, done));
  expect(log).toEqual(['a', 'b', 'b', 'b']);
});
