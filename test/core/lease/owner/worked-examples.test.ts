// Runs the examples in the header comments of core/lease/owner/ against the real classes.

import { expect, it } from 'vitest';
import { MINUTE_MS } from '../../../../core/common/time-units.ts';
import { AllowanceTable } from '../../../../core/lease/owner/allowance-table.ts';
import { AllowancesInUse } from '../../../../core/lease/owner/allowances-in-use.ts';
import { FreeUnits, NO_EXTERNAL_UNITS } from '../../../../core/lease/owner/free-units.ts';
import { Headroom } from '../../../../core/lease/owner/headroom.ts';
import { Inheritance } from '../../../../core/lease/owner/inheritance.ts';
import { Overlap } from '../../../../core/lease/owner/overlap.ts';
import { toSharedLimit } from '../../../../core/lease/protocol/shared-limit.ts';
import { createDecider } from '../../decide/obedient-callers.ts';
import { createCall } from '../../sample-rules.ts';
import { createRate } from '../figures.ts';

it('free-units.ts: what a disconnected sidecar may refill is set aside, and released when it reconnects', () => {
  const rule = createRate(600, MINUTE_MS);
  const { tables } = createDecider([rule]).ownerBuckets;
  const free = new FreeUnits(tables, tables.keys.rowOf(rule, createCall(), 0), {
    rule,
    limitOf: toSharedLimit,
  });
  const disconnected = {
    ...NO_EXTERNAL_UNITS,
    inUse: [new AllowancesInUse([{ allowance: 0.25, sinceMs: 0 }])],
  };
  const terms = (): number[] => [free.level, free.aside, free.room];
  free.update(disconnected, 0, 0);
  free.update(disconnected, 0, 20_000);
  expect(terms()).toEqual([550, 50, 0]);
  free.charge(550);
  expect(terms()).toEqual([0, 50, 550]);
  free.update(disconnected, 0, 28_000);
  expect(terms()).toEqual([60, 70, 470]);
  free.charge(65);
  free.update(NO_EXTERNAL_UNITS, 0, 28_000);
  expect(terms()).toEqual([65, 0, 535]);
});

it("allowance-table.ts: reducing an allowance frees nothing until acknowledged, and an unresponsive sidecar's allowance is set aside", () => {
  const table = new AllowanceTable(32);
  const report = (id: string, acked: number, nowMs: number): void =>
    table.report(id, { session: 1, acked, allowance: 0, isIdle: false }, undefined, nowMs);
  const answer = (id: string, wanted: number, nowMs: number): number =>
    table.recordReply(id, table.grow(id, wanted, 0), 10_000, nowMs).allowance;
  for (const id of ['A', 'B']) report(id, 0, 0);
  expect([answer('A', 1 / 2, 0), answer('A', 1 / 4, 0), table.grow('B', 1 / 4, 0)]).toEqual([
    1 / 2,
    1 / 4,
    0,
  ]);
  report('A', 2, 1_000);
  expect(answer('B', 1 / 4, 2_000)).toBe(1 / 4);
  table.sweep(7_999);
  expect(table.inUse.allowance).toBe(0);
  table.sweep(8_000);
  expect(table.inUse.allowance).toBe(1 / 4);
});

it("inheritance.ts: amounts that sidecars report are charged even beyond the bucket's headroom", () => {
  const inheritance = new Inheritance(100);
  expect([inheritance.join('A', 80), inheritance.join('B', 70), inheritance.settle('B', 60, 150)]).toEqual([
    0, 50, 60,
  ]);
  expect(inheritance).toMatchObject({ brought: 210, refilled: 60, charged: 110 });
});

it('headroom.ts: a refund is capped by the minimum headroom since the call was charged', () => {
  const headroom = new Headroom(60_000, 64, 0);
  for (const [room, atMs] of [
    [50, 1_000],
    [15, 4_000],
    [600, 5_000],
  ] as const)
    headroom.record(room, atMs);
  expect(headroom.refund(40, 1_000)).toBe(15);
});

it('overlap.ts: only the part of a voided lease that exceeds the overlap is refunded', () => {
  const overlap = new Overlap();
  overlap.update(200, 300);
  expect([overlap.settle(200), overlap.settle(250)]).toEqual([200, 200]);
});

it.each([
  ['is not charged if it arrives with the report', true, 0],
  ['is charged in full if the report assumed no overlap', false, 200],
])('overlap.ts: a sudden increase in the overlap %s', (_, isWithReport, charged) => {
  const overlap = new Overlap();
  overlap.settle(0);
  if (isWithReport) overlap.update(200, 300);
  overlap.endReport();
  overlap.update(200, 300);
  expect(Math.abs(overlap.settle(200))).toBe(charged);
});
