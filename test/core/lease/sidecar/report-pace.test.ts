import { expect, it } from 'vitest';
import { ReportPace } from '../../../../core/lease/sidecar/report-pace.ts';
import { SIDECAR_TUNING } from '../../../../core/lease/sidecar/tuning.ts';

/** The first answer of its owner took 300 ms. */
function createSlowed(): ReportPace {
  const pace = new ReportPace(SIDECAR_TUNING);
  pace.sent(1, true, 0);
  pace.adopted(300);
  return pace;
}

it('an owner that answers in time again is left no more time, also where no report has shares', () => {
  const pace = createSlowed();
  pace.sent(2, false, 1_000);
  expect(pace.quietUntilMs).toBe(1_800);
  pace.answered(2, 1_005);
  expect(pace.quietUntilMs).toBeLessThan(1_005);
});

it('an answer to a call that was held does not make its owner late', () => {
  const pace = new ReportPace(SIDECAR_TUNING);
  pace.sent(1, false, 0);
  pace.answered(1, 240);
  expect(pace.quietUntilMs).toBeLessThan(240);
});

it('an owner that is still late is still left more time', () => {
  const pace = createSlowed();
  pace.sent(2, false, 1_000);
  pace.answered(2, 1_300);
  expect(pace.quietUntilMs).toBe(1_800);
});
