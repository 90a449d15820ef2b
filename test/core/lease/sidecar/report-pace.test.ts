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

it('an unanswered report is not repeated sooner than the last reply took, unless the stream is new', () => {
  const pace = new ReportPace(SIDECAR_TUNING);
  pace.sent(1, 'lease', 0);
  pace.acknowledged(1, 3_000);
  expect(pace.quietUntilMs('Normal')).toBeLessThan(3_000);
  pace.sent(2, 'lease', 3_000);
  expect([pace.quietUntilMs('Normal'), pace.quietUntilMs('Critical')]).toEqual([6_000, 3_750]);
  pace.reset();
  expect(pace.quietUntilMs('Normal')).toBeLessThan(3_000);
});

it('an owner is too late for grants after a second without a reply, until it replies in time', () => {
  const pace = new ReportPace(SIDECAR_TUNING);
  pace.sent(1, 'lease', 0);
  expect([pace.isTooLateForGrants(999), pace.isTooLateForGrants(1_000)]).toEqual([false, true]);
  pace.sent(2, 'lease', 5_000);
  pace.acknowledged(2, 5_050);
  expect(pace.isTooLateForGrants(5_050)).toBe(false);
});
