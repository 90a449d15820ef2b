import { describe, expect, it } from 'vitest';
import { WatchedResponse } from '../../../../sidecar/steps/adaptive/watched-response.ts';
import { AdaptiveProcess, planOf } from '../../../core/adaptive/adaptive-process.ts';
import { createWorld, RATE, specOf } from '../../../core/adaptive/scenarios.ts';
import { costOf, createCall } from '../../../core/sample-rules.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';

describe('event streams that start immediately and then stall', () => {
  it.each([
    ['GET', 'only listens, are no trouble', []],
    ['POST', 'waits for a result, are slow', ['slow']],
  ])('in response to a %s %s', (method, _, causes) => {
    const world = createWorld(1);
    const { adaptive, decider, news } = new AdaptiveProcess(
      world,
      planOf(specOf(RATE, 'latency: {objective: 1s}')),
    );
    const clock = { ...new VirtualClock(0), nowMs: () => world.agenda.nowMs };
    const [call, cost] = [createCall({ kind: 'HTTP' }), costOf({ Requests: 1 })];
    for (let opened = 0; opened < 10; opened++) {
      const { chain } = decider.resume(
        { call, cost, metering: 'complete', hold: { maxHoldMs: 0 }, callerHash: () => 0 },
        0,
      );
      const answer = WatchedResponse.of(
        [{ allowed: { watched: adaptive.watch(call, chain, cost, 0) } }],
        clock,
        false,
      );
      answer?.head({ method, fields: [] }, 200, ['content-type', 'text/event-stream']);
    }
    world.agenda.run(3_000);
    expect(news.map(({ cause }) => cause)).toEqual(causes);
  });
});
