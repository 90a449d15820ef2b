import { describe, expect, it, vi } from 'vitest';
import { createLifecycle } from '../../../lib/runtime/lifecycle.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

const never = (): Promise<void> => new Promise(() => {});

describe('shutdown', () => {
  it('stops components sequentially in reverse start order', async () => {
    const lifecycle = createLifecycle(clock);
    const log: string[] = [];
    for (const name of ['log', 'proxy', 'probe']) {
      lifecycle.onStop(
        name,
        async () => {
          log.push(`${name} stops`);
          await Promise.resolve();
          log.push(`${name} stopped`);
        },
        1_000,
      );
    }
    expect(await lifecycle.stop(5_000)).toEqual([]);
    expect(log).toEqual([
      'probe stops',
      'probe stopped',
      'proxy stops',
      'proxy stopped',
      'log stops',
      'log stopped',
    ]);
    expect(clock.nextMs).toBe(Number.POSITIVE_INFINITY);
  });

  it('collects failures and continues', async () => {
    const lifecycle = createLifecycle(clock);
    const stopped = vi.fn();
    const asynchronous = new Error('asynchronous');
    const synchronous = new Error('synchronous');
    lifecycle.onStop('first', stopped, 1_000);
    lifecycle.onStop('second', () => Promise.reject(asynchronous), 1_000);
    lifecycle.onStop(
      'third',
      () => {
        throw synchronous;
      },
      1_000,
    );
    expect(await lifecycle.stop(5_000)).toEqual([
      { name: 'third', error: synchronous },
      { name: 'second', error: asynchronous },
    ]);
    expect(stopped).toHaveBeenCalledOnce();
  });

  it('waits for a component no longer than its grace period', async () => {
    const lifecycle = createLifecycle(clock);
    const stopped = vi.fn();
    lifecycle.onStop('log', stopped, 1_000);
    lifecycle.onStop('proxy', never, 2_000);
    const done = lifecycle.stop(10_000);
    await advance(1_999);
    expect(stopped).not.toHaveBeenCalled();
    await advance(1);
    expect(stopped).toHaveBeenCalledOnce();
    expect(await done).toMatchObject([
      { name: 'proxy', error: { message: 'proxy did not stop within 2000 ms' } },
    ]);
  });

  it('stays within the overall grace period and still stops every component', async () => {
    const lifecycle = createLifecycle(clock);
    const asked: string[] = [];
    for (const name of ['log', 'proxy', 'probe']) {
      lifecycle.onStop(
        name,
        () => {
          asked.push(name);
          return never();
        },
        4_000,
      );
    }
    const done = lifecycle.stop(5_000);
    await advance(4_999);
    expect(asked).toEqual(['probe', 'proxy']);
    // The last component has no grace period left, so it gets only one event loop turn (a 0 ms timer).
    await advance(2);
    const failures = await done;
    expect(failures.map(({ name }) => name)).toEqual(['probe', 'proxy', 'log']);
    expect(asked).toEqual(['probe', 'proxy', 'log']);
  });

  it('runs only once, even if a component requests shutdown again while it is stopping', async () => {
    const lifecycle = createLifecycle(clock);
    const stopped = vi.fn(() => {
      expect(lifecycle.stopping).toBe(true);
      void lifecycle.stop(1);
    });
    lifecycle.onStop('proxy', stopped, 1_000);
    expect(lifecycle.stopping).toBe(false);
    const first = lifecycle.stop(1_000);
    expect(lifecycle.stop(1_000)).toBe(first);
    expect(await first).toEqual([]);
    expect(stopped).toHaveBeenCalledOnce();
  });

  it('rejects a component that starts after shutdown has begun', async () => {
    const lifecycle = createLifecycle(clock);
    await lifecycle.stop(1_000);
    expect(() => lifecycle.onStop('late', () => {}, 1_000)).toThrow('late was started during shutdown');
  });
});
