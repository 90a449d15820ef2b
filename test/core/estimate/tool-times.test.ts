import { describe, expect, it } from 'vitest';
import { COLD_TOOL_TIME, MOST_TOOLS, ToolTimes, WARM_CALLS } from '../../../core/estimate/tool-times.ts';

describe('the time reserved for a tool', () => {
  it('is one second until enough calls have completed', () => {
    const times = new ToolTimes();
    for (let i = 1; i < WARM_CALLS; i++) times.learn('slow', 30_000);
    expect(times.expect('slow')).toBe(COLD_TOOL_TIME);
    times.learn('slow', 30_000);
    expect(times.expect('slow').learnedMs).toBeGreaterThanOrEqual(30_000);
    expect(times.expect('other')).toBe(COLD_TOOL_TIME);
  });

  it('is the p95 duration, or the p99 in strict mode', () => {
    const times = new ToolTimes();
    for (let i = 0; i < 1_000; i++) times.learn('mixed', i % 50 === 0 ? 60_000 : 200 + (i % 7));
    const { learnedMs, strictMs } = times.expect('mixed');
    expect(learnedMs).toBeGreaterThanOrEqual(206);
    expect(learnedMs).toBeLessThan(206 * 1.2);
    expect(strictMs).toBeGreaterThanOrEqual(60_000);
    expect(strictMs).toBeLessThan(60_000 * 1.2);
  });

  it('is at least one second in strict mode', () => {
    const times = new ToolTimes();
    for (let i = 0; i < WARM_CALLS; i++) times.learn('quick', 2);
    expect(times.expect('quick').learnedMs).toBeLessThanOrEqual(3);
    expect(times.expect('quick').strictMs).toBe(1_000);
  });

  it('is a bounded integer, even for zero or infinite durations', () => {
    const times = new ToolTimes();
    for (let i = 0; i < 100; i++) times.learn('odd', i % 2 === 0 ? 0 : Number.POSITIVE_INFINITY);
    const { learnedMs, strictMs } = times.expect('odd');
    expect(Number.isSafeInteger(learnedMs) && Number.isSafeInteger(strictMs)).toBe(true);
    expect(strictMs).toBeLessThanOrEqual(2 ** 20);
  });

  it('is evicted for the least recently used tool when there are too many', () => {
    const times = new ToolTimes();
    const warm = (tool: string) => {
      for (let i = 0; i < WARM_CALLS; i++) times.learn(tool, 5_000);
    };
    warm('first');
    warm('used');
    for (let i = 2; i < MOST_TOOLS; i++) times.learn(`tool${i}`, 1);
    times.learn('used', 5_000);
    expect(times.expect('first')).not.toBe(COLD_TOOL_TIME);
    times.learn('one more', 1);
    expect(times.expect('first')).toBe(COLD_TOOL_TIME);
    expect(times.expect('used')).not.toBe(COLD_TOOL_TIME);
  });
});
