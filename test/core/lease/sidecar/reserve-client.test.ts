import { expect, it } from 'vitest';
import { createRequestCost } from '../../../../core/call/cost.ts';
import type { NewRequest } from '../../../../core/lease/protocol/reserve-messages.ts';
import { REPORT_BOUNDS } from '../../../../core/lease/protocol/reserve-messages.ts';
import { ReserveClient } from '../../../../core/lease/sidecar/reserve-client.ts';
import { createCall } from '../../sample-rules.ts';

const WANTED: NewRequest = {
  rules: ['r'],
  call: createCall(),
  cost: createRequestCost(),
  metering: 'complete',
  maxHoldMs: 0,
  callerHash: 1,
};

it('splits an oversized report into several and sends them immediately', () => {
  const client = new ReserveClient(0);
  const ids = Array.from({ length: 2.5 * REPORT_BOUNDS.reserveRequests }, () => client.reserve(WANTED, 0));
  const reports = [0, 0, 0].map((nowMs) => client.takeReport(1, nowMs));
  expect(reports.map((report) => report?.reserveRequests.length)).toEqual([100, 100, 50]);
  expect(reports.flatMap((report) => report?.reserveRequests.map(({ id }) => id))).toEqual(ids);
  expect(client.takeReport(1, 0)).toBeUndefined();
});

it('sends as many large requests as fit in one report, and at least one', () => {
  const client = new ReserveClient(0);
  const rules = Array(40).fill('r'.repeat(500));
  for (let i = 0; i < 7; i++) client.reserve({ ...WANTED, rules }, 0);
  client.reserve({ ...WANTED, rules: Array(200).fill('r'.repeat(500)) }, 0);
  const reports = [0, 0, 0, 0].map((nowMs) => client.takeReport(1, nowMs));
  expect(reports.map((report) => report?.reserveRequests.length)).toEqual([3, 3, 1, 1]);
  expect(client.takeReport(1, 0)).toBeUndefined();
});
