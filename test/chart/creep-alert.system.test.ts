// Tests the alert for slowly creeping usage with promtool.

import { expect, it } from 'vitest';
import { playRules } from './alert-rules.ts';

const DAYS = 19;

const creep = (day: number): number => 10 * 1.25 ** Math.max(0, day - 13);

/** Hourly usage of each of 8 callers on a given (fractional) day, keyed by upstream. */
const USES: Record<string, (day: number, caller: number) => number> = {
  creep,
  steady: () => 10,
  heavy: (day, caller) => (caller === 0 && day > 13 ? 1_000 : 10),
  office: (day) => (day % 7 >= 2 && day % 1 >= 0.375 && day % 1 < 0.75 ? 100 : 1),
  begun: (day) => (day < 9 ? Number.NaN : day < 11 ? 1 : 100),
};

function toSeries(name: string, scale: number, uses: typeof USES) {
  return Object.entries(uses).flatMap(([upstream, use]) =>
    Array.from({ length: 8 }, (_, caller) => {
      let sum = 0;
      const values = Array.from({ length: 24 * DAYS + 1 }, (_, hour) => {
        const used = scale * use(hour / 24, caller);
        sum += used || 0;
        return Number.isNaN(used) ? '_' : Math.round(sum);
      });
      return {
        series: `${name},upstream="${upstream}",agent="a${caller}",instance="i${caller}"}`,
        values: values.join(' '),
      };
    }),
  );
}

it('the alert for gradually rising usage fires across sidecars, but not for one heavy caller, cyclic traffic or a cold start', async () => {
  const test = {
    interval: '1h',
    input_series: [
      ...toSeries('flyball_control_tokens_total{model="m"', 1_000, USES),
      ...toSeries('flyball_calls_total{kind="Tool"', 1, { creep }),
    ],
    promql_expr_test: [
      {
        expr: `group by (upstream, model) (count_over_time(ALERTS{alertname="FlyballUseCreeps",alertstate="firing"}[${DAYS}d]))`,
        eval_time: `${DAYS}d`,
        exp_samples: ['{upstream="creep"}', '{upstream="creep",model="m"}'].map((labels) => ({
          labels,
          value: 1,
        })),
      },
    ],
  };
  expect(await playRules('flyball-creep', '15m', [test])).toContain('SUCCESS');
});
