import { expect, it } from 'vitest';
import { ReportPace } from '../../../../core/lease/sidecar/report-pace.ts';
import { SIDECAR_TUNING } from '../../../../core/lease/sidecar/tuning.ts';

/** A pace whose first reply from the owner took 300 ms. */
function createSlowed(): ReportPace {
  const pace = new ReportPace(SIDECAR_TUNING);
  pace.sent(1, 'lease', 0);
  pace.adopted(300);
  return pace;
}

it('a sidecar stops backing off once the owner replies in time, even if its reports contain no shares', () => {
  const pace = createSlowed();
  pace.sent(2, 'nothing', 1_000);
  expect(pace.quietUntilMs('Normal')).toBe(1_800);
  pace.acknowledged(2, 1_005);
  expect(pace.quietUntilMs('Normal')).toBeLessThan(1_005);
});

it('a reply to a held call does not mark the owner as late', () => {
  const pace = new ReportPace(SIDECAR_TUNING);
  pace.sent(1, 'nothing', 0);
  pace.acknowledged(1, 240);
  expect(pace.quietUntilMs('Normal')).toBeLessThan(240);
});

it('a sidecar keeps backing off while the owner replies late', () => {
  const pace = createSlowed();
  pace.sent(2, 'nothing', 1_000);
  pace.acknowledged(2, 1_300);
  expect(pace.quietUntilMs('Normal')).toBe(1_800);
});
