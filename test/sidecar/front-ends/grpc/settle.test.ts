import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { Ending, Outcome } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { refused } from './limits-client.ts';
import { CHAT, startWorld, TOOL, TRANSPORTS, type World } from './world.ts';

useVirtualTime();

/** Windows so long that nothing is refilled while a test runs. */
const LIMITS = policyOf([
  '{name: calls, unit: Requests, rates: [{limit: 10, window: 700h}]}',
  '{name: input, unit: InputTokens, rates: [{limit: 1k, window: 700h}]}',
  '{name: output, unit: OutputTokens, rates: [{limit: 1k, window: 700h}]}',
  '{name: total, unit: TotalTokens, rates: [{limit: 1k, window: 700h}]}',
  '{name: usd, unit: USD, rates: [{limit: "1.00", window: 700h}]}',
  '{name: slots, unit: Concurrency, max: 5}',
]);

/** Returns the remaining amounts of the calls, input, output, total and slots limits. */
function left({ remaining }: World): unknown[] {
  return ['calls', 'input', 'output', 'total', 'slots'].map(remaining);
}

describe.each(TRANSPORTS)('Settle over %s', (transport) => {
  it('charges once and reports a repeated Settle as a duplicate', async () => {
    const world = await startWorld(LIMITS, {}, transport);
    const { reservationId } = await world.client.reserve({ call: CHAT });
    expect(left(world)).toEqual([9, 900, 950, 850, 4]);
    const usage = { inputTokens: 40n, outputTokens: 10n };
    expect(await world.client.settle({ reservationId, usage })).toMatchObject({ alreadySettled: false });
    expect(left(world)).toEqual([9, 960, 990, 950, 5]);
    for (const repeated of [
      { reservationId, usage },
      { reservationId, outcome: Outcome.NOT_SENT },
    ]) {
      expect(await world.client.settle(repeated)).toMatchObject({
        alreadySettled: true,
        ending: Ending.SETTLED,
      });
    }
    expect(left(world)).toEqual([9, 960, 990, 950, 5]);
  });
});

describe('Settle', () => {
  it.each([
    { what: 'nothing', report: {}, expected: [9, 900, 950, 850, 5] },
    {
      what: 'that it never ran',
      report: { outcome: Outcome.NOT_SENT },
      expected: [10, 1_000, 1_000, 1_000, 5],
    },
    { what: 'that it failed', report: { outcome: Outcome.FAILED }, expected: [9, 1_000, 1_000, 1_000, 5] },
    {
      what: 'a failure with partial usage',
      report: { outcome: Outcome.FAILED, usage: { inputTokens: 70n, outputTokens: 0n } },
      expected: [9, 930, 1_000, 930, 5],
    },
    {
      what: 'zeros',
      report: { usage: { inputTokens: 0n, outputTokens: 0n } },
      expected: [9, 1_000, 1_000, 1_000, 5],
    },
    { what: 'only its input', report: { usage: { inputTokens: 60n } }, expected: [9, 940, 950, 890, 5] },
    { what: 'only its output', report: { usage: { outputTokens: 20n } }, expected: [9, 900, 980, 880, 5] },
    {
      what: 'more than was reserved',
      report: { usage: { inputTokens: 2_000n, outputTokens: 50n } },
      expected: [9, -1_000, 950, -1_050, 5],
    },
    {
      what: 'cache reads, which do not count, and cache writes, which do',
      report: { usage: { inputTokens: 10n, cacheReadTokens: 80n, cacheWriteTokens: 10n, outputTokens: 50n } },
      expected: [9, 980, 950, 930, 5],
    },
  ])('charges the correct amounts when the client reports $what', async ({ report, expected }) => {
    const world = await startWorld(LIMITS);
    const { reservationId } = await world.client.reserve({ call: CHAT });
    await world.client.settle({ reservationId, ...report });
    expect(left(world)).toEqual(expected);
  });

  it("uses the caller's dollar amount if provided, and otherwise the price table", async () => {
    const { client, remaining, decision } = await startWorld(LIMITS);
    const first = await client.reserve({ call: CHAT });
    await client.settle({
      reservationId: first.reservationId,
      usage: { inputTokens: 1_000_000n, outputTokens: 0n },
    });
    const byTable = remaining('usd');
    expect(Number(byTable)).toBeLessThan(0.9);
    const second = await client.reserve({ call: { ...TOOL, costMicros: 500_000n } });
    expect(Number(remaining('usd'))).toBeCloseTo(Number(byTable) - 0.5, 5);
    await client.settle({ reservationId: second.reservationId, usage: { costMicros: 100_000n } });
    expect(Number(remaining('usd'))).toBeCloseTo(Number(byTable) - 0.1, 5);
    expect(await decision(second.decisionId)).toMatchObject({
      settle: { costMicros: 100_000, inputTokens: 0 },
    });
  });

  it('charges a tool call its reported time, or otherwise the time since Reserve', async () => {
    const { client, remaining } = await startWorld(
      policyOf([
        '{name: tool-calls, unit: ToolCalls, rates: [{limit: 10, window: 700h}]}',
        '{name: time, unit: ComputeSeconds, rates: [{limit: 100, window: 700h}]}',
      ]),
    );
    const said = await client.reserve({ call: { ...TOOL, computeMs: 30_000n } });
    expect([remaining('tool-calls'), remaining('time')]).toEqual([9, 70]);
    await client.settle({ reservationId: said.reservationId, usage: { computeMs: 5_000n } });
    expect([remaining('tool-calls'), remaining('time')]).toEqual([9, 95]);
    const timed = await client.reserve({ call: TOOL });
    await advance(2_000);
    await client.settle({ reservationId: timed.reservationId });
    expect(remaining('tool-calls')).toBe(8);
    expect(remaining('time')).toBeCloseTo(93, 1);
    const unsent = await client.reserve({ call: TOOL });
    await client.settle({ reservationId: unsent.reservationId, outcome: Outcome.NOT_SENT });
    expect(remaining('tool-calls')).toBe(8);
  });

  it('returns NOT_FOUND for an unknown id and changes nothing', async () => {
    const world = await startWorld(LIMITS);
    const { reservationId } = await world.client.reserve({ call: CHAT });
    const guesses = [
      '',
      'x',
      '0'.repeat(16),
      'ZZZZ000000000000',
      reservationId.toLowerCase(),
      `${reservationId}0`,
      `${reservationId.slice(0, 4)}${'0'.repeat(12)}`,
      `${reservationId.slice(0, -1)}${reservationId.endsWith('0') ? '1' : '0'}`,
    ];
    for (const guess of guesses) {
      expect(await refused(world.client.settle({ reservationId: guess }))).toMatchObject({
        code: status.NOT_FOUND,
        info: { reason: 'RESERVATION_UNKNOWN' },
      });
    }
    expect(left(world)).toEqual([9, 900, 950, 850, 4]);
  });

  it('is accepted from any client and connection that has the reservation id', async () => {
    const { client, connect } = await startWorld(LIMITS);
    const { reservationId } = await client.reserve({ call: CHAT });
    expect(await connect().settle({ reservationId })).toMatchObject({ alreadySettled: false });
  });

  it('reports an invalid field and leaves the reservation open', async () => {
    const world = await startWorld(LIMITS);
    const { reservationId } = await world.client.reserve({ call: CHAT });
    const usage = { inputTokens: -1n, outputTokens: 2n ** 62n };
    expect(
      await refused(world.client.settle({ reservationId, usage, outcome: 77 as Outcome })),
    ).toMatchObject({
      code: status.INVALID_ARGUMENT,
      badRequest: {
        fieldViolations: [
          { field: 'usage.input_tokens' },
          { field: 'usage.output_tokens' },
          { field: 'outcome' },
        ],
      },
    });
    expect(left(world)).toEqual([9, 900, 950, 850, 4]);
  });
});
