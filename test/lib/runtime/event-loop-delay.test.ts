import { describe, expect, it } from 'vitest';
import { createEventLoopDelay } from '../../../lib/runtime/instruments.ts';

describe('the event loop delay', () => {
  it('starts at zero, reports a stall once, then resets', async () => {
    const read = createEventLoopDelay();
    expect(read()).toEqual({ p50Ms: 0, p99Ms: 0, maxMs: 0 });
    // The monitor's timer must fire both before and after the event loop is blocked.
    await new Promise((resolve) => setTimeout(resolve, 60));
    const untilMs = performance.now() + 300;
    while (performance.now() < untilMs);
    await new Promise((resolve) => setTimeout(resolve, 60));
    expect(read().maxMs).toBeGreaterThan(200);
    expect(read().maxMs).toBeLessThan(200);
  });
});
