import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { CallKind } from '../../../../proto/gen/flyball/v1/call_pb.ts';
import { Ending, LimitsService } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { refused } from './limits-client.ts';
import { CHAT, startWorld, TOOL, TRANSPORTS } from './world.ts';

useVirtualTime();

const DENY = 'onLimit: {action: Deny}';
const TWO_A_MINUTE = policyOf([`{name: calls, unit: Requests, rates: [{limit: 2, window: 1m}], ${DENY}}`]);
const ONE_AT_A_TIME = policyOf([
  '{name: slots, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 30s}}',
]);

describe.each(TRANSPORTS)('Reserve over %s', (transport) => {
  it('allows and charges a call, reports the tightest limit, and returns a reservation to settle', async () => {
    const { client, remaining } = await startWorld(TWO_A_MINUTE, {}, transport);
    const reserved = await client.reserve({ call: TOOL });
    expect(reserved).toMatchObject({
      heldMs: 0,
      tightest: {
        policy: 'default/test',
        limit: 'calls',
        unit: 'requests',
        quota: 2n,
        windowSeconds: 60n,
        burst: 2n,
        remaining: 1n,
        usedPercent: 50,
        warningPercent: 0,
        shadow: false,
      },
    });
    expect(remaining('calls')).toBe(1);
    expect(await client.settle({ reservationId: reserved.reservationId })).toMatchObject({
      alreadySettled: false,
      ending: Ending.SETTLED,
    });
  });

  it('denies a call over the limit, with the reason in every form that gRPC supports', async () => {
    const { client, decision } = await startWorld(TWO_A_MINUTE, {}, transport);
    await client.reserve({ call: TOOL });
    await client.reserve({ call: TOOL });
    const failure = await refused(client.reserve({ call: TOOL }));
    const waitMs = Number(failure.pushback);
    expect(waitMs).toBeGreaterThan(20_000);
    expect(failure).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      status: { code: status.RESOURCE_EXHAUSTED, message: failure.details },
      info: {
        reason: 'REQUEST_RATE_EXCEEDED',
        domain: 'flyball.dev',
        metadata: { class: 'THROTTLED', action: 'wait' },
      },
      quota: {
        violations: [
          { subject: 'default/test', quotaId: 'test/calls', quotaMetric: 'requests', quotaValue: 2n },
        ],
      },
      backpressure: {
        v: 1,
        decisionId: failure.decision,
        executed: false,
        retryable: true,
        retryAfterMs: BigInt(waitMs),
        scope: 'policy',
        attempt: 1,
        violations: [{ unit: 'requests', quota: 2n, windowSeconds: 60n, remaining: 0n, requested: 1n }],
      },
      retry: {
        retryDelay: { seconds: BigInt(Math.floor(waitMs / 1_000)), nanos: (waitMs % 1_000) * 1_000_000 },
      },
    });
    expect(failure.details).toMatch(/The call was not executed. Please try again in [\d.]+s\.$/);
    expect(await decision(failure.decision)).toMatchObject({
      decision: { outcome: 'deny', class: 'THROTTLED', kind: 'Tool', tool: 'send_email' },
    });
  });

  it('blocks until a slot is free if the limit is configured to hold calls', async () => {
    const { client, sidecar } = await startWorld(ONE_AT_A_TIME, {}, transport);
    const first = await client.reserve({ call: TOOL });
    const second = client.reserve({ call: TOOL });
    await idle();
    expect(sidecar.openCalls).toBe(2);
    await client.settle({ reservationId: first.reservationId });
    expect((await second).heldMs).toBeGreaterThanOrEqual(0);
  });
});

describe('Reserve', () => {
  it("marks a denial as non-retryable if the wait exceeds the caller's deadline", async () => {
    const { client } = await startWorld(TWO_A_MINUTE);
    await client.reserve({ call: TOOL });
    await client.reserve({ call: TOOL });
    const failure = await refused(client.reserve({ call: TOOL }, { deadline: Date.now() + 10_000 }));
    expect(failure).toMatchObject({ code: status.RESOURCE_EXHAUSTED, pushback: '-1' });
    expect(failure.retry?.retryDelay?.seconds).toBeGreaterThan(20n);
  });

  it.each([
    {
      what: 'a restricted tool',
      policies: TWO_A_MINUTE.concat('  restrictedTools: [send_*]\n'),
      call: TOOL,
      code: status.PERMISSION_DENIED,
      reason: 'TOOL_RESTRICTED',
    },
    {
      what: 'more tokens than a bucket holds',
      policies: policyOf([`{name: tokens, unit: InputTokens, rates: [{limit: 99, window: 1m}], ${DENY}}`]),
      call: CHAT,
      code: status.OUT_OF_RANGE,
      reason: 'REQUEST_EXCEEDS_LIMIT',
    },
    {
      what: 'an unpriced model under a USD limit',
      policies: policyOf([`{name: usd, unit: USD, rates: [{limit: "5.00", window: 1h}], ${DENY}}`]),
      call: { ...CHAT, model: 'nobody-knows-me' },
      code: status.PERMISSION_DENIED,
      reason: 'MODEL_WITHOUT_PRICE',
    },
    {
      what: 'a model call without token counts under a token limit',
      policies: policyOf([`{name: tokens, unit: TotalTokens, rates: [{limit: 1k, window: 1m}], ${DENY}}`]),
      call: { kind: CallKind.LLM, model: 'gpt-5-mini' },
      code: status.PERMISSION_DENIED,
      reason: 'ROUTE_NOT_METERED',
    },
  ])('denies $what permanently', async ({ policies, call, code, reason }) => {
    const { client } = await startWorld(policies);
    expect(await refused(client.reserve({ call }))).toMatchObject({ code, info: { reason }, pushback: '-1' });
  });

  it('caps the charge for an oversized estimate at the bucket size', async () => {
    const { client, remaining } = await startWorld(
      policyOf([`{name: tokens, unit: InputTokens, rates: [{limit: 99, window: 700h}], ${DENY}}`]),
    );
    await client.reserve({ call: { ...CHAT, estimated: true } });
    expect(remaining('tokens')).toBe(0);
  });

  it('counts caller-reported tokens, and dollars from the price table or the caller', async () => {
    const limits = [
      `{name: input, unit: InputTokens, rates: [{limit: 1k, window: 700h}], ${DENY}}`,
      `{name: output, unit: OutputTokens, reserve: Strict, rates: [{limit: 1k, window: 700h}], ${DENY}}`,
      `{name: usd, unit: USD, rates: [{limit: "1.00", window: 700h}], ${DENY}}`,
    ];
    const { client, remaining } = await startWorld(policyOf(limits));
    await client.reserve({ call: { ...CHAT, costMicros: 250_000n } });
    expect([remaining('input'), remaining('output'), remaining('usd')]).toEqual([900, 950, '0.75']);
    await client.reserve({ call: CHAT });
    expect(remaining('usd')).not.toBe('0.75');
  });

  it('keeps error details small regardless of the policy names and the number of violations', async () => {
    const name = 'n'.repeat(60);
    const limits = Array.from(
      { length: 32 },
      (_, i) => `{name: ${name}${i}, unit: Requests, rates: [{limit: 1, window: ${i + 1}m}], ${DENY}}`,
    );
    const { client } = await startWorld(policyOf(limits).replace('name: test', `name: ${'p'.repeat(250)}`));
    await client.reserve({ call: TOOL });
    const failure = await refused(client.reserve({ call: TOOL }));
    expect(failure.code).toBe(status.RESOURCE_EXHAUSTED);
    expect(failure.bytes).toBeLessThanOrEqual(4_096);
    expect(failure.quota?.violations.length).toBeGreaterThan(0);
  });

  it('denies a call immediately if the caller opts out of holds', async () => {
    const { client } = await startWorld(ONE_AT_A_TIME);
    await client.reserve({ call: TOOL });
    const failure = await refused(client.reserve({ call: TOOL, maxHoldMs: 0 }));
    expect(failure.info?.reason).toBe('CONCURRENCY_EXCEEDED');
  });

  it("holds a call for at most a quarter of the caller's deadline", async () => {
    const { client, decision, sidecar } = await startWorld(ONE_AT_A_TIME);
    await client.reserve({ call: TOOL });
    const held = refused(client.reserve({ call: TOOL }, { deadline: Date.now() + 8_000 }));
    await idle();
    expect(sidecar.openCalls).toBe(2);
    const failure = await held;
    expect(failure.info?.reason).toBe('CONCURRENCY_EXCEEDED');
    const line = (await decision(failure.decision)) as { decision: { heldMs: number } };
    expect(line.decision.heldMs).toBeGreaterThan(1_000);
    expect(line.decision.heldMs).toBeLessThanOrEqual(2_000);
  });

  it('uses no slot and logs the call as aborted if the caller cancels while the call is held', async () => {
    const { client, sidecar, metrics } = await startWorld(ONE_AT_A_TIME);
    const first = await client.reserve({ call: TOOL });
    const held = client.send(LimitsService.method.reserve, { call: TOOL });
    await idle();
    expect(sidecar.openCalls).toBe(2);
    held.cancel();
    expect(await refused(held.response)).toMatchObject({ code: status.CANCELLED });
    await idle();
    expect(sidecar.openCalls).toBe(1);
    await client.settle({ reservationId: first.reservationId });
    await client.reserve({ call: TOOL, maxHoldMs: 0 });
    expect(await metrics()).toMatch(/flyball_decisions_total\{[^}]*outcome="aborted"[^}]*\} 1/);
  });

  it('logs the decision and its settlement as for any other call', async () => {
    const { client, decision, metrics } = await startWorld(TWO_A_MINUTE);
    const { reservationId, decisionId } = await client.reserve({
      call: { ...CHAT, user: 'u-1', session: 's-1' },
    });
    await client.settle({ reservationId, usage: { inputTokens: 90n, outputTokens: 7n } });
    expect(await decision(decisionId)).toMatchObject({
      decision: {
        outcome: 'allow',
        kind: 'LLM',
        model: 'gpt-5-mini',
        agent: 'agent',
        user: 'u-1',
        session: 's-1',
      },
      settle: { outcome: 'ok', inputTokens: 90, outputTokens: 7, estimated: false },
    });
    expect(await metrics()).toMatch(
      /flyball_decisions_total\{[^}]*limit="calls"[^}]*outcome="allow"[^}]*\} 1/,
    );
  });

  it('keeps the queue position of a caller that sends a retry count', async () => {
    const { client } = await startWorld(TWO_A_MINUTE);
    await client.reserve({ call: TOOL });
    await client.reserve({ call: TOOL });
    const waitOf = async (attempt: number): Promise<number> => {
      const { backpressure } = await refused(client.reserve({ call: TOOL, attempt }));
      return Number(backpressure?.retryAfterMs);
    };
    const [first, second] = [await waitOf(0), await waitOf(0)];
    expect(second).toBeGreaterThan(first + 20_000);
    const again = await waitOf(1);
    expect(Math.abs(again - first)).toBeLessThan(5_000);
  });
});
