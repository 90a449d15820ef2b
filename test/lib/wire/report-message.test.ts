import { create, fromBinary, type MessageInitShape, toBinary } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createModelCost, PROMPT } from '../../../core/call/cost.ts';
import {
  REPORT_BOUNDS,
  SENT_TOP_UPS,
  SENT_TOP_UPS_WITH_SLOTS,
  type SidecarReport,
  textLengthOf,
} from '../../../core/lease/protocol/reserve-messages.ts';
import {
  checkFields,
  MAX_REQUEST_BYTES,
  readReport,
  toReportMessage,
} from '../../../lib/wire/report-message.ts';
import { ConnectRequestSchema, ShardReportSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { reports } from './message-samples.ts';

function overWire(report: SidecarReport): SidecarReport {
  return readReport(fromBinary(ShardReportSchema, toBinary(ShardReportSchema, toReportMessage(report))));
}

const [sample] = (await fc.sample(
  reports.filter(({ reserveRequests: asks, ends }) => asks.length > 0 && ends.length > 0),
  { numRuns: 1, seed: 1 },
)) as [SidecarReport];

describe('a report', () => {
  it('round-trips through encoding', async () => {
    await fc.assert(
      fc.property(reports, (report) => {
        expect(overWire(report)).toEqual(report);
      }),
    );
  });

  it('carries custom key values, and is rejected if one is invalid or there are too many', () => {
    const [ask] = sample.reserveRequests as [SidecarReport['reserveRequests'][number]];
    const withKeys = (keys: Record<string, string>): SidecarReport =>
      overWire({
        ...sample,
        reserveRequests: [{ ...ask, rules: ['r'], sums: undefined, call: { ...ask.call, keys } }],
      });
    const keys = { 'label:example.com/team': 'research', 'tag:project': 'p' };
    expect(withKeys(keys).reserveRequests[0]?.call.keys).toEqual(keys);
    expect(() => withKeys({ 'tag:project': 'a\nb' })).toThrow(
      'asks.keys must be 1 to 256 characters long, without control characters',
    );
    const many = Object.fromEntries(Array.from({ length: 9 }, (_, at) => [`tag:t${at}`, 'v']));
    expect(() => withKeys(many)).toThrow('asks.keys has 9 entries');
  });

  it('carries priorities, and decodes an unknown priority as Normal', () => {
    const priorities = { namespace: 'Critical', cluster: 'Low' } as const;
    expect(overWire({ ...sample, priorities }).priorities).toEqual(priorities);
    const message = Object.assign(toReportMessage({ ...sample, priorities }), { priority: 'constructor' });
    expect(readReport(message).priorities).toEqual({ namespace: 'Normal', cluster: 'Low' });
  });

  it.each([
    [0, 'rates', SENT_TOP_UPS],
    [0, 'budgets', SENT_TOP_UPS],
    [REPORT_BOUNDS.slotShares, 'rates', SENT_TOP_UPS_WITH_SLOTS],
    [REPORT_BOUNDS.slotShares, 'budgets', SENT_TOP_UPS_WITH_SLOTS],
  ])(
    'fits in one message at its maximum size, with %i slot shares and shares of %s',
    (slots, kind, running) => {
      const margin = { held: 1e15, typical: Math.fround(1e15), peak: Math.fround(1e15) };
      const ofBudget = { allowance: 0, refilled: 0, refilledKnown: 0, settled: 1e15, open: 1e15, margin };
      const id = 'ü'.repeat(256);
      const names = {
        tenant: id,
        agent: id,
        user: id,
        session: id,
        tool: id,
        model: id,
        upstream: id,
        pod: id,
      };
      const [ask] = sample.reserveRequests as [SidecarReport['reserveRequests'][number]];
      const vector = Array(11).fill(1e15);
      const tokens = { input: 1e15, cacheReads: 0, output: 0 };
      const estimate = {
        learned: tokens,
        typical: tokens,
        strict: tokens,
        known: tokens,
        outputBounded: true,
      };
      const spend = { learned: 0, strict: 0, knownLearned: 0, knownStrict: 0, typical: 0, prompt: 1e15 };
      const cost = Array.from(createModelCost(estimate, spend)).fill(1e15, 0, PROMPT);
      const longest = { ...ask, call: { ...ask.call, ...names }, cost };
      const of = {
        rule: 'x'.repeat(REPORT_BOUNDS.equalText / REPORT_BOUNDS.equalAllowances),
        call: longest.call,
      };
      const most = Math.min(
        REPORT_BOUNDS.reserveRequests,
        Math.floor(REPORT_BOUNDS.text / textLengthOf(longest)),
      );
      const slotShares = Array.from({ length: slots }, (_, at) => ({
        of: at * textLengthOf(longest) < REPORT_BOUNDS.slotText ? of : undefined,
        bucket: 1e15,
        seq: 1e15,
        acked: 1e15,
        leasedTotal: 1e15,
        returned: 1e15 - 4_096,
        level: 4_096,
        largest: 1e15,
        isOver: true,
      }));
      const full = {
        ...sample,
        decided: Array(REPORT_BOUNDS.decided).fill(1e15),
        reserveRequests: Array(most).fill(longest),
        ends: Array(REPORT_BOUNDS.ends).fill({ id: 1e15, used: vector }),
        progress: Array(running).fill({ id: 1e15, usedSoFar: vector, held: vector }),
        equalAllowances: Array(REPORT_BOUNDS.equalAllowances).fill({
          rule: of.rule,
          session: 1e15,
          acked: 1e15,
          allowance: 0.1,
          isIdle: true,
          silentMs: 1e15,
          spentBefore: 1e15,
        }),
        shares: Array.from({ length: REPORT_BOUNDS.shares }, (_, at) => ({
          of: at * textLengthOf(longest) < REPORT_BOUNDS.shareText ? of : undefined,
          bucket: 1e15,
          session: 1e15,
          acked: 1e15,
          leasedTotal: 1e15,
          returned: 1e15,
          level: -1e15,
          refunded: 1e15,
          refundAgeMs: 1e15,
          allowance: 0.1,
          typical: 1e15,
          largest: 1e15,
          seq: 1e15,
          refilled: 1e15,
          refilledKnown: 1e15,
          spentUnknown: 1e15,
          periodEndMs: 1e15,
          isIdle: true,
          isOver: true,
          persists: true,
          ...(kind === 'budgets' && ofBudget),
        })),
        ...(slots > 0 && { slotShares }),
      };
      const value = toReportMessage(full);
      const bytes = toBinary(
        ConnectRequestSchema,
        create(ConnectRequestSchema, { message: { case: 'report', value } }),
      );
      expect(bytes.length).toBeLessThan(MAX_REQUEST_BYTES);
      expect(() => checkFields(bytes)).not.toThrow();
      expect(overWire(full)).toEqual(full);
    },
  );

  it.each([
    ['asks', 3, 7],
    ['ends', 3, 8],
    ['equal parts', 3, 15],
    ['top-level messages', 9, 0],
  ])('is rejected when it has a hundred thousand %s', (_what, outer, inner) => {
    const parts = Buffer.alloc(200_000, Buffer.from([(inner << 3) | 2, 0]));
    const size = [(200_000 & 0x7f) | 0x80, ((200_000 >> 7) & 0x7f) | 0x80, 200_000 >> 14];
    const bytes =
      inner === 0
        ? Buffer.alloc(200_000, Buffer.from([(outer << 3) | 2, 0]))
        : Buffer.from([(outer << 3) | 2, ...size, ...parts]);
    expect(() => checkFields(bytes)).toThrow(/too many entries/);
  });

  const { $typeName: _, ...good } = toReportMessage(sample);
  const ask = good.asks[0] as (typeof good.asks)[number];
  it.each<[string, MessageInitShape<typeof ShardReportSchema>]>([
    ['shard', { shard: 64 }],
    ['epoch', { epoch: -1n }],
    ['seq', { seq: 0n }],
    ['seq', { seq: 2n ** 53n }],
    ['revision', { revision: -1n }],
    ['decided', { decided: [0n] }],
    ['decided', { decided: Array(REPORT_BOUNDS.decided + 1).fill(1n) }],
    ['slot_shares', { slotShares: Array(REPORT_BOUNDS.slotShares + 1).fill({}) }],
    ['slot_shares', { slotShares: [{ leasedTotal: 5_000n }] }],
    ['slot_shares', { slotShares: [{ leasedTotal: 3n, returned: 2n, level: 2n }] }],
    ['asks', { asks: Array(REPORT_BOUNDS.reserveRequests + 1).fill(ask) }],
    ['ends', { ends: Array(1_000_000).fill({ id: 1n }) }],
    ['asks.id', { asks: [{ ...ask, id: 0n }] }],
    ['asks.rules', { asks: [{ ...ask, rules: [] }] }],
    ['asks.rules', { asks: [{ ...ask, rules: ['x'.repeat(1_025)] }] }],
    ['asks.user', { asks: [{ ...ask, user: '' }] }],
    ['asks.user', { asks: [{ ...ask, user: 'a\nb' }] }],
    ['asks.session', { asks: [{ ...ask, session: 'x'.repeat(257) }] }],
    ['asks.cost_amounts', { asks: [{ ...ask, costAt: [0], costAmounts: [-1] }] }],
    ['asks.cost_amounts', { asks: [{ ...ask, costAt: [0], costAmounts: [Number.NaN] }] }],
    ['asks.cost_amounts', { asks: [{ ...ask, costAt: [0], costAmounts: [] }] }],
    ['ends.used', { ends: [{ id: 1n, used: [-1] }] }],
    ['top_ups.used_so_far', { topUps: [{ id: 1n, usedSoFar: [Number.NaN] }] }],
  ])('is rejected if %s is invalid', (field, change) => {
    const wrong = create(ShardReportSchema, { ...good, ...change });
    expect(() => readReport(wrong)).toThrow(new RegExp(`^${field} `));
  });

  it('may omit the usage of some units, in which case their reserved amounts stay charged', () => {
    const report = readReport(
      create(ShardReportSchema, { ...good, ends: [{ id: 1n, used: [Number.NaN, 5] }] }),
    );
    expect(report.ends[0]?.used?.slice(0, 2)).toEqual([Number.NaN, 5]);
  });

  it('is decoded even if a newer version adds unknown parts, which are ignored', () => {
    const later = { ...ask, costAt: [0, 11, 96, 256], costAmounts: [1, 2, 3, 4], metering: 'partly' };
    const ends = [{ id: 1n, used: Array(14).fill(1) }];
    const { reserveRequests: asks } = readReport(create(ShardReportSchema, { ...good, asks: [later], ends }));
    expect(asks[0]?.metering).toBe('unreadable');
    expect(
      Array.from(asks[0]?.cost ?? []).flatMap((amount, at) => (amount > 0 ? [[at, amount]] : [])),
    ).toEqual([
      [0, 1],
      [33, 3],
    ]);
  });
});
