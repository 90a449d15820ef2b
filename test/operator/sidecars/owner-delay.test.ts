import { describe, expect, it, onTestFinished } from 'vitest';
import { OwnerDelay } from '../../../operator/sidecars/owner-delay.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { ControlClient } from './control-client.ts';

const BEGINS = 'this replica is overloaded and replies late to sidecars: give it more CPU';
const ENDS = 'this replica is no longer overloaded';

function start() {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const record = (message: string): void => void lines.push(message);
  const delay = new OwnerDelay(clock, { ...SILENT, warn: record, info: record });
  const run = (seconds: number, everySecond?: () => void): void => {
    for (let second = 0; second < seconds; second++) {
      everySecond?.();
      clock.advance(1_000);
    }
  };
  return { clock, lines, delay, run };
}

it('logs the beginning and the end of an overload once, even if the delay fluctuates', () => {
  const { lines, delay, run } = start();
  run(15, () => delay.recordWait(300));
  expect(lines).toEqual([BEGINS]);
  run(10, () => delay.recordWait(5));
  run(50, () => delay.recordWait(700));
  expect(delay.status).toEqual({
    standingMs: { replica: 700, sidecars: 0 },
    overload: { delayMs: 700, durationMs: 60_000 },
  });
  run(30);
  expect(delay.status).toEqual({ standingMs: { replica: 0, sidecars: 0 }, overload: undefined });
  run(60);
  expect(lines).toEqual([BEGINS, ENDS]);
});

it('a suspend and the burst after it are not an overload', () => {
  const { clock, lines, delay, run } = start();
  clock.skip(3_600_000);
  clock.advance(0);
  run(4, () => {
    delay.recordWait(3_600_000);
    for (const sidecar of ['a', 'b']) delay.recordReported(sidecar, 3_600_000);
  });
  run(60);
  expect(lines).toEqual([]);
});

it.each([
  [1, 1, 0],
  [1, 3, 0],
  [24, 100, 0],
  [2, 4, 600],
  [25, 100, 600],
])('if %i of %i sidecars report late replies, the delay is %i ms', (late, all, sidecars) => {
  const { lines, delay, run } = start();
  run(15, () => {
    for (let at = 0; at < all; at++)
      for (const delayMs of [600, 600, 0]) delay.recordReported(`sidecar-${at}`, at < late ? delayMs : 0);
  });
  expect(delay.status.standingMs).toEqual({ replica: 0, sidecars });
  expect(lines).toEqual(sidecars > 0 ? [BEGINS] : []);
});

describe('a replica', () => {
  const clock = useVirtualTime();

  function startReplica(): Promise<WorldReplica> {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    return world.start(policyOf(['{name: slots, unit: Concurrency, max: 1}']));
  }

  async function scrape({ healthPort }: WorldReplica): Promise<string> {
    return (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text();
  }

  async function lag(): Promise<void> {
    for (let turn = 0; turn < 20; turn++) {
      clock.skip(1_499);
      await advance(1);
    }
  }

  it('asks for fewer usage and activity reports while it is overloaded', async () => {
    const { address } = await startReplica();
    const readPace = async () => {
      const client = new ControlClient(address);
      client.hello();
      const { reportEveryMs } = await client.hear('welcome');
      client.close();
      return reportEveryMs;
    };
    expect(await readPace()).toBe(2_000);
    await lag();
    expect(await readPace()).toBe(15_000);
    await advance(40_000);
    expect(await readPace()).toBe(2_000);
  });

  it('shows the lag of its event loop in its metrics and its view, until it recovers', async () => {
    const replica = await startReplica();
    await lag();
    const metrics = await scrape(replica);
    expect(metrics).toContain('flyball_control_delay_seconds{observer="replica"} 0.5\n');
    expect(metrics).toContain('\nflyball_control_overloaded 1\n');
    expect((await replica.view()).overload).toMatchObject({ delayMs: 500 });
    await advance(40_000);
    expect(await scrape(replica)).toContain('\nflyball_control_overloaded 0\n');
    expect(await replica.view()).not.toHaveProperty('overload');
  });
});
