// Budgets in a state folder, while the clock wrongly shows a later period.

import { describe, expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { changeSavedUsage, listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { createFolder } from '../../folder.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { call } from '../control/controlled.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';

const clock = useVirtualTime();

const DAILY = policyOf(['{name: daily, per: [user], unit: Requests, budget: {limit: 10, period: Day}}']);

function createMachine() {
  const folder = createFolder({});
  onTestFinished(() => folder.remove());
  const start = async (): Promise<Governed> => {
    const governed = await startGoverned({ policies: DAILY, settings: { state: folder.path } });
    onTestFinished(() => governed.close());
    return governed;
  };
  return { folder: folder.path, start };
}

async function jump(days: number): Promise<void> {
  clock.setWall(clock.wallMs() + days * DAY_MS);
  await advance(2_000);
}

/** Returns how many of these calls were allowed. */
async function spend(through: Governed, calls: number, user = 'ann'): Promise<number> {
  let allowed = 0;
  while (allowed < calls && (await call(through, { 'flyball-user': user })).status === 200) allowed += 1;
  return allowed;
}

describe.each([1, 365])('after a clock that was %i days ahead is corrected', (days) => {
  it('two processes count the earlier usage once, whether or not the key was used meanwhile', async () => {
    const { start } = createMachine();
    const [first, second] = [await start(), await start()];
    await Promise.all([spend(first, 3), spend(second, 2), spend(first, 7, 'ben')]);
    await jump(days);
    await spend(first, 2);
    await jump(-days);
    expect([await spend(second, 1), await spend(first, 10), await spend(first, 10, 'ben')]).toEqual([
      1, 2, 3,
    ]);
  });

  it('a new process has the earlier usage and its top-up', async () => {
    const { folder, start } = createMachine();
    const run = async (calls: number): Promise<number> => {
      const process = await start();
      return spend(process, calls).finally(() => process.close());
    };
    await run(10);
    const topUp = { kind: 'add', units: 5, id: 'one', by: 'root', reason: '' } as const;
    const atMs = Math.floor(clock.wallMs());
    changeSavedUsage(
      folder,
      listUsage(folder).map((bucket) => ({ ...topUp, bucket, atMs })),
      atMs,
    );
    await jump(days);
    await run(2);
    await jump(-days);
    expect([await run(1), await run(10)]).toEqual([1, 2]);
  });

  it('the sum leaves no debt, whichever process sees the next period first', async () => {
    const { start } = createMachine();
    const [first, second] = [await start(), await start()];
    await spend(second, 10);
    await jump(days);
    await spend(first, 4);
    await jump(-days);
    expect([await spend(first, 1), await spend(second, 1)]).toEqual([0, 0]);
    await jump(1);
    // The clock may have been right when it showed the next day, so that day keeps its usage.
    expect(await spend(second, 11)).toBe(days === 1 ? 6 : 10);
  });
});
