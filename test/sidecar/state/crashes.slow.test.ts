import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createFolder, type Folder } from '../../folder.ts';
import { type SidecarProcess, startSidecarProcess } from '../sidecar-process.ts';
import { CALL_POINTS, type Crash, WRITE_POINTS } from './crash-points.ts';
import { drain, LIMIT, PARALLEL, POLICIES, Upstream } from './spent-budget.ts';

let upstream: Upstream;
let folder: Folder;

beforeEach(async () => {
  folder = createFolder();
  upstream = new Upstream();
  await upstream.listen();
});

afterEach(async () => {
  await upstream.close();
  folder.remove();
});

function start(crash?: Crash): Promise<SidecarProcess> {
  const settings = { state: folder.pathOf('state'), grace: 100 };
  return startSidecarProcess(POLICIES, { tool: upstream.url }, settings, crash && { crash });
}

/** Up to seven sidecars start in sequence, and each start can take many seconds on a busy machine. */
const LIMIT_MS = 240_000;

describe('a budget after the sidecar is killed', { timeout: LIMIT_MS }, () => {
  const writes = WRITE_POINTS.flatMap((point) =>
    [1, 2, 3, 4, 40].map((at) => [`${point} (number ${at})`, { point, at }] as const),
  );

  it.each(writes)(
    'is never overspent, and loses at most its open reservations: killed %s',
    async (_, crash) => {
      const isStarted = await start(crash).then(
        async (sidecar) => {
          expect(await drain(sidecar)).toBe('gone');
          await sidecar.exited;
          return true;
        },
        () => false,
      );
      // The first writes create the files and start the budget, before the sidecar listens.
      expect(isStarted).toBe(crash.at > 4);
      const second = await start();
      expect(await drain(second)).toBe('refused');
      await second.close();
      expect(upstream.arrived).toBeLessThanOrEqual(LIMIT);
      expect(upstream.arrived).toBeGreaterThanOrEqual(LIMIT - PARALLEL);
    },
  );

  it.each(CALL_POINTS)(
    'is never overspent, and loses at most its open reservations: killed %s',
    async (point) => {
      const first = await start();
      const dieAt = (count: number): void => {
        if (count === 50) first.kill();
      };
      if (point === 'at the upstream') upstream.onArrival = dieAt;
      if (point === 'inside the answer') upstream.onAnswer = dieAt;
      let answers = 0;
      expect(await drain(first, () => point === 'after the answer' && dieAt(++answers))).toBe('gone');
      await first.exited;
      const second = await start();
      expect(await drain(second)).toBe('refused');
      await second.close();
      expect(upstream.arrived).toBeLessThanOrEqual(LIMIT);
      expect(upstream.arrived).toBeGreaterThanOrEqual(LIMIT - PARALLEL);
    },
  );

  it('is never overspent after repeated kills, and loses at most its open reservations each time', async () => {
    const crashes = 6;
    for (let i = 1; i <= crashes; i++) {
      const sidecar = await start();
      let answers = 0;
      await drain(sidecar, () => {
        answers += 1;
        if (answers === 3 * i) sidecar.kill();
      });
      await sidecar.exited;
    }
    const last = await start();
    expect(await drain(last)).toBe('refused');
    await last.close();
    expect(upstream.arrived).toBeLessThanOrEqual(LIMIT);
    expect(upstream.arrived).toBeGreaterThanOrEqual(LIMIT - crashes * PARALLEL);
  });

  it.each(WRITE_POINTS)(
    'is never overspent, and loses nothing: killed during shutdown, %s',
    async (point) => {
      const first = await start({ point, at: 'stop' });
      for (let i = 0; i < 40; i++) await (await fetch(`${first.url}/upstream/tool/run`)).text();
      first.terminate();
      expect(await first.exited).toBe(null);
      const second = await start();
      expect(await drain(second)).toBe('refused');
      await second.close();
      expect(upstream.arrived).toBe(LIMIT);
    },
  );
});
