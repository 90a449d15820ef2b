import { expect, it } from 'vitest';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { planLines, toPlanTable } from '../../../cli/terminal/plan-table.ts';
import { planRow } from '../../core/subscriptions/sample-row.ts';

it('prints nothing without a subscription, and no empty column', () => {
  expect(planLines([], PLAIN)).toEqual([]);
  expect(toPlanTable([planRow(0)], 0).head).toEqual(['plan', 'window', 'used', 'resets']);
});

it('tells accounts apart, gives the age of an old reading, and shows no usage after a reset', () => {
  const [nowMs, time] = [3_600_000, expect.stringMatching(/\d\d:\d\d/)];
  const plans = [planRow(0, { movedPercent: 7.25 }), planRow(nowMs, { account: 'bbbbbbbb' })];
  expect(toPlanTable(plans, nowMs).rows).toEqual([
    ['anthropic (account aaaaaa)', '5-hour', 'reset', '+7.2 %', time, '1 h ago'],
    ['anthropic (account bbbbbb)', '5-hour', '42 %', '', time, ''],
  ]);
});
