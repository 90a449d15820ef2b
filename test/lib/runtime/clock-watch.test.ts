import { expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { warnOfFutureUsage, watchClock } from '../../../lib/runtime/clock-watch.ts';
import { toLog } from '../../../lib/runtime/log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

function createLines() {
  const lines: string[] = [];
  const log = toLog('info', (level, message, { durationMs }) => {
    lines.push(`${level} ${message.split(':')[0]} ${durationMs}`);
  });
  return { lines, log };
}

it('logs each clock jump once, and ignores small corrections', () => {
  const clock = new VirtualClock();
  const { lines, log } = createLines();
  const end = watchClock(clock, log);
  for (const jumpMs of [DAY_MS, 0, -DAY_MS, 0, -5_000]) {
    clock.setWall(clock.wallMs() + jumpMs);
    clock.advance(1_000);
  }
  end();
  expect(lines).toEqual([
    `info the clock jumped forward, or the machine was suspended ${DAY_MS}`,
    `warn the clock was set back ${DAY_MS}`,
  ]);
});

it('reports usage with a future timestamp as a clock problem', () => {
  const { lines, log } = createLines();
  warnOfFutureUsage([{ wallMs: 0 }, { wallMs: DAY_MS + 5_000 }], DAY_MS, log);
  warnOfFutureUsage([{ wallMs: 0 }, { wallMs: 3 * DAY_MS }], DAY_MS, log);
  expect(lines).toEqual([`warn the clock is earlier than the timestamp of the saved usage ${2 * DAY_MS}`]);
});
