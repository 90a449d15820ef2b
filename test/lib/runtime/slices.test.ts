import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { inSlices, type Steps } from '../../../lib/runtime/slices.ts';

const OPEN = { isOpen: true };

/** A job in which each step takes longer than a time slice. */
function* slow(name: string, steps: number, log: string[]): Steps<string> {
  for (let step = 0; step < steps; step += 1) {
    for (const endMs = performance.now() + 1.1; performance.now() < endMs;);
    log.push(name);
    yield;
  }
  return name;
}

it('work that never yields completes synchronously', () => {
  const results: string[] = [];
  inSlices(slow('a', 0, []), OPEN, (result) => results.push(result));
  expect(results).toEqual(['a']);
});

const run = (name: string, steps: number, log: string[]) =>
  new Promise((done) => inSlices(slow(name, steps, log), OPEN, done));

it('a job that yields runs one time slice per event loop turn, and finishes before the next job resumes', async () => {
  const log: string[] = [];
  const results = Promise.all([run('a', 3, log), run('b', 3, log), run('c', 3, log)]);
  expect(log.join('')).toBe('abc');
  await nextTurn();
  expect(log.join('')).toBe('abca');
  expect(await results).toEqual(['a', 'b', 'c']);
  expect(log.join('')).toBe('abcaabbcc');
});

it('long-running work is interleaved with shorter work', async () => {
  const log: string[] = [];
  await Promise.all([run('a', 50, log), run('b', 50, log), run('c', 4, log)]);
  expect(log.lastIndexOf('c')).toBeLessThan(log.lastIndexOf('b'));
  expect(log.join('')).toContain('baba');
});

it('abandons work whose owner has closed, and continues other work', async () => {
  const log: string[] = [];
  const owner = { isOpen: true };
  inSlices(slow('a', 3, log), owner, () => log.push('done'));
  owner.isOpen = false;
  await new Promise((done) => inSlices(slow('b', 3, log), OPEN, done));
  expect(log).toEqual(['a', 'b', 'b', 'b']);
});
