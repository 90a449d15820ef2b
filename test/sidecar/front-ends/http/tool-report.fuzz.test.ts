// Fuzzes valid and corrupted client reports.

import * as fc from 'fast-check';
import { it } from 'vitest';
import { parseToolReport, toReportedCharge } from '../../../../sidecar/front-ends/http/tool-report.ts';
import { damaged } from '../../../damaged-text.ts';

const reportsOf = (amount: fc.Arbitrary<unknown>): fc.Arbitrary<string> =>
  fc
    .record(
      {
        outcome: fc.constantFrom('complete', 'failed', 'cancelled'),
        computeMs: amount,
        costUsd: amount,
        inputTokens: amount,
        outputTokens: amount,
      },
      { requiredKeys: ['outcome'] },
    )
    .map((report) => JSON.stringify(report));

const valid = reportsOf(fc.double({ min: 0, max: 1e9, noNaN: true }));

it('a valid usage report round-trips', async () => {
  await fc.assert(fc.property(valid, (text) => JSON.stringify(parseToolReport(text)) === text));
});

it('arbitrary input is either rejected or yields finite, non-negative amounts', async () => {
  await fc.assert(
    fc.property(
      fc.oneof(damaged(valid), reportsOf(fc.oneof(fc.double(), fc.jsonValue())), fc.json()),
      (text) => {
        const report = parseToolReport(text);
        if (typeof report === 'string') return true;
        return [...toReportedCharge(report, 5).actual].every((amount) => amount >= 0 && amount <= 1e15);
      },
    ),
  );
});
