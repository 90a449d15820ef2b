// What a sidecar saves by default, when a call waits for the disk, and how much a call reads.

import { existsSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Governor } from '../../../sidecar/call/governor.ts';
import { SqliteFile } from '../../../sidecar/state/sqlite-file.ts';
import { until } from '../until.ts';
import { createMachine, limitOf } from './machine.ts';

const BUDGET = limitOf('budget: {limit: 3, period: Total}');
const rateOf = (window: string) => limitOf(`rates: [{limit: 3, window: ${window}}]`);

function spyOn<Name extends 'run' | 'sync' | 'commit'>(name: Name) {
  const spy = vi.spyOn(SqliteFile.prototype, name);
  onTestFinished(() => spy.mockRestore());
  return spy;
}

it.each([
  ['a budget', BUDGET, 1],
  ['a rate of a day', rateOf('24h'), 1],
  ['a strict rate of a day', limitOf('rates: [{limit: 3, window: 24h, strict: true}]'), 1],
  ['a rate of a minute', rateOf('1m'), 3],
])('after two of three calls under %s, a restart leaves %3$s', async (_, limit, left) => {
  const { spend } = createMachine();
  expect([await spend(2, 'shop', [limit]), await spend(undefined, 'shop')]).toEqual([2, left]);
});

it('saves nothing with --state none', async () => {
  const { spend, userFolder } = createMachine();
  const run = () => spend(undefined, 'shop', [BUDGET], { settings: { state: 'none' } });
  expect([await run(), await run(), existsSync(userFolder)]).toEqual([3, 3, false]);
});

describe('a call under a budget', () => {
  it('reaches the provider only after its charge is on disk', async () => {
    const run = await createMachine().start('shop', [BUDGET]);
    const disk = Promise.withResolvers<void>();
    const sync = spyOn('sync').mockReturnValue(disk.promise);
    const pending = run.call();
    await until(
      () => sync.mock.calls.length,
      (count) => count > 0,
    );
    // A request for the metrics takes longer than forwarding the call would.
    await run.metrics();
    expect(run.provider.meter.total().calls).toBe(0);
    disk.resolve();
    expect(await pending).toBe('allowed');
  });

  it('is denied and refunded if the sync fails, and later calls pass again', async () => {
    const run = await createMachine().start('shop', [BUDGET]);
    const sync = spyOn('sync').mockImplementation(() => Promise.reject(new Error('input/output error')));
    expect([await run.call(), run.provider.meter.total().calls]).toEqual(['STATE_NOT_SAVED', 0]);
    sync.mockRestore();
    expect(await run.spend()).toBe(3);
  });

  it('does not wait for the disk if the budget is in Shadow mode', async () => {
    const run = await createMachine().start('shop', [BUDGET.replace('unit:', 'mode: Shadow, unit:')]);
    spyOn('sync').mockReturnValue(Promise.withResolvers<void>().promise);
    expect(await run.call()).toBe('allowed');
  });

  it("reads only its own budget after another process's call, however many users have one", async () => {
    const { start } = createMachine();
    const service = await start('shop', [limitOf('per: [user], budget: {limit: 99, period: Total}')]);
    const other = await start('shop');
    for (let user = 0; user < 100; user++) await service.call({ 'flyball-user': `user-${user}` });
    await other.call({ 'flyball-user': 'other' });
    const run = spyOn('run');
    // The background work of both sidecars runs on timers, so it is not part of this synchronous step.
    const steps = await new Promise<unknown[][]>((resolve) => {
      const sync = spyOn('sync').mockImplementationOnce(async () => resolve([...run.mock.calls]));
      void service.call({ 'flyball-user': 'user-7' }).then(() => sync.mockRestore());
    });
    const last = steps.slice(steps.findLastIndex(([sql]) => sql === 'PRAGMA data_version'));
    expect(new Set(JSON.stringify(last).match(/user-\d+/g))).toEqual(new Set(['user-7']));
  });
});

it('saves the progress of all open calls in one write', async () => {
  const arrivals = Array.from({ length: 5 }, () => Promise.withResolvers<void>());
  const answer = Promise.withResolvers<void>();
  const waiting = [...arrivals];
  const sleep = () => {
    waiting.pop()?.resolve();
    return answer.promise;
  };
  const run = await createMachine().start('shop', [limitOf('budget: {limit: 9, period: Total}')], {
    provider: { behaviour: () => ({ thinkMs: 1 }), sleep },
  });
  const calls = arrivals.map(() => run.call());
  await Promise.all(arrivals.map(({ promise }) => promise));
  const [commit, reportProgress] = [spyOn('commit'), vi.spyOn(Governor.prototype, 'reportProgress')];
  onTestFinished(() => reportProgress.mockRestore());
  await until(
    () => reportProgress.mock.calls.length,
    (count) => count >= 5,
  );
  const [first = 0, , , , last = 0] = reportProgress.mock.invocationCallOrder;
  expect(commit.mock.invocationCallOrder.filter((at) => at > first && at < last)).toEqual([]);
  answer.resolve();
  expect(await Promise.all(calls)).toEqual(Array(5).fill('allowed'));
});

describe('without a usable default folder', () => {
  const broken = ({ folder }: ReturnType<typeof createMachine>) => {
    folder.write('file', '');
    return { parts: { userFolder: folder.pathOf('file/state') } };
  };

  it.each([BUDGET, rateOf('24h')])('a sidecar does not start with the limit %s', async (limit) => {
    const machine = createMachine();
    await expect(machine.start('shop', [limit], broken(machine))).rejects.toThrow(
      /not a folder.*--state none/,
    );
  });

  it('a sidecar enforces limits that need no saving', async () => {
    const machine = createMachine();
    expect(await machine.spend(undefined, 'shop', [rateOf('1m')], broken(machine))).toBe(3);
  });
});
