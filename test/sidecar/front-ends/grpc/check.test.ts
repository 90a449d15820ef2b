import { describe, expect, it } from 'vitest';
import { Verdict } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { refused } from './limits-client.ts';
import { CHAT, startWorld, TOOL, TRANSPORTS } from './world.ts';

useVirtualTime();

const LIMITS = policyOf([
  '{name: calls, unit: Requests, rates: [{limit: 1, window: 30s}], onLimit: {action: Deny}}',
  '{name: slots, unit: Concurrency, max: 5}',
]);

describe.each(TRANSPORTS)('Check over %s', (transport) => {
  it('charges nothing and returns every limit that applies to the call', async () => {
    const { client, remaining } = await startWorld(LIMITS, {}, transport);
    for (let i = 0; i < 3; i += 1) {
      expect(await client.check({ call: TOOL })).toMatchObject({
        verdict: Verdict.ADMIT,
        waitMs: 0n,
        revision: 1n,
        limits: [
          { limit: 'calls', remaining: 1n },
          { limit: 'slots', remaining: 5n, windowSeconds: 0n, resetMs: 0n },
        ],
      });
    }
    expect(remaining('calls')).toBe(1);
    await client.reserve({ call: TOOL });
  });
});

describe('Check', () => {
  it('returns the same denial as a subsequent Reserve', async () => {
    const { client } = await startWorld(LIMITS);
    await client.reserve({ call: TOOL });
    const { verdict, waitMs, refusal, limits } = await client.check({ call: TOOL });
    expect([verdict, limits.length]).toEqual([Verdict.REFUSE, 2]);
    expect(refusal).toMatchObject({ class: 'THROTTLED', reason: 'REQUEST_RATE_EXCEEDED', decisionId: '' });
    const { backpressure } = await refused(client.reserve({ call: TOOL }));
    // Only a real denial has jitter, which is less than a tenth of the wait.
    expect(waitMs).toBe(30_000n);
    expect(backpressure?.retryAfterMs).toBeGreaterThanOrEqual(30_000n);
    expect(backpressure?.retryAfterMs).toBeLessThan(33_000n);
    // The denied caller retries and keeps its position in the queue.
    const again = await client.check({ call: TOOL });
    expect(again.waitMs).toBe(backpressure?.retryAfterMs);
  });

  it('reports how long a call would be held', async () => {
    const { client, sidecar } = await startWorld(
      policyOf([
        '{name: calls, unit: Requests, rates: [{limit: 10, window: 500s, burst: 1}], onLimit: {action: Hold, maxWait: 60s}}',
      ]),
    );
    await client.reserve({ call: TOOL });
    const { verdict, waitMs, refusal } = await client.check({ call: TOOL });
    expect([verdict, refusal, sidecar.openCalls]).toEqual([Verdict.HOLD, undefined, 1]);
    expect(waitMs).toBe(50_000n);
  });

  it('reports a restricted tool and an unpriced model', async () => {
    const { client } = await startWorld(LIMITS.concat('  restrictedTools: [send_*]\n'));
    expect(await client.check({ call: TOOL })).toMatchObject({
      verdict: Verdict.REFUSE,
      waitMs: 0n,
      refusal: { class: 'FORBIDDEN', reason: 'TOOL_RESTRICTED', policy: { name: 'test', limit: '' } },
    });
    expect(await client.check({ call: CHAT })).toMatchObject({ verdict: Verdict.ADMIT });
  });
});
