// The alert for low and slow use, played by promtool (on Debian: prometheus). It takes half a minute, so only where PROMTOOL names it.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';

const ALERTS = fileURLToPath(new URL('../../helm/flyball/alerts.yaml', import.meta.url));
const { PROMTOOL = '' } = process.env;
const DAYS = 20;

/** By upstream: what each of 12 callers uses in an hour of this day, which has fractions. */
const USES: Record<string, (day: number, caller: number) => number> = {
  creep: (day) => 10 * 1.15 ** Math.max(0, day - 13),
  steady: () => 10,
  heavy: (day, caller) => (caller === 0 && day > 13 ? 1_000 : 10),
  office: (day) => (day % 7 >= 2 && day % 1 >= 0.375 && day % 1 < 0.75 ? 100 : 1),
  begun: (day) => (day < 9 ? Number.NaN : day < 11 ? 1 : 100),
};

function toSeries(name: string, scale: number) {
  return Object.entries(USES).flatMap(([upstream, use]) =>
    Array.from({ length: 12 }, (_, caller) => {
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

it.skipIf(PROMTOOL === '')(
  'Prometheus alerts of a creep over many sidecars, and not of one heavy caller, a rhythm or a cold start',
  () => {
    const folder = mkdtempSync(join(tmpdir(), 'flyball-alerts-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const test = {
      interval: '1h',
      input_series: [
        ...toSeries('flyball_tokens_total{model="m"', 1_000),
        ...toSeries('flyball_calls_total{kind="Tool"', 1),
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
    const file = join(folder, 'test.yaml');
    writeFileSync(file, JSON.stringify({ rule_files: [ALERTS], evaluation_interval: '15m', tests: [test] }));
    const { stdout, stderr } = spawnSync(PROMTOOL, ['test', 'rules', file], { encoding: 'utf8' });
    expect(stdout + stderr).toContain('SUCCESS');
  },
  120_000,
);
