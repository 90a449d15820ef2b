// `make sim`: how well sidecars share rates and budgets (docs/explanation/guarantees.md). Exits with 1 if a limit was
// exceeded by more than the guarantees allow, or an overload broke a promise.
// `node test/core/lease/main.ts TABLE` prints one table, and `list` their names; SEEDS=10 runs more of each.
// With REWRITE=1, the table `overload` also redraws the plot of design/lease-design.md.

import { writeFileSync } from 'node:fs';
import { tableLines } from '../../../cli/terminal/table.ts';
import { DAY_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { readSeeds } from '../seeds.ts';
import {
  dollars,
  evenly,
  type Limit,
  measureBudget,
  measureBudgetOutage,
  measureConnected,
  measureOutage,
  RATES,
} from './figures.ts';
import { brokenPromisesOf, measureOverload, OVERLOADED_LIMITS } from './overload.ts';
import { type Curve, drawOverloadPlot } from './overload-plot.ts';

const SEEDS = readSeeds(1);

/** The mean of each figure over all seeds, and the maximum overshoot. */
function meanOf<Figures extends Record<string, number> & { over: number }>(
  measure: (seed: number) => Figures,
  mostOver = 0,
): Figures {
  const runs = SEEDS.map(measure);
  const over = Math.max(...runs.map((run) => run.over));
  if (!(over <= mostOver)) {
    console.error(`FAILED  a limit was exceeded by ${over} units, and may be by ${mostOver}`);
    process.exitCode = 1;
  }
  const mean = (field: string): number => runs.reduce((sum, run) => sum + (run[field] ?? 0), 0) / runs.length;
  return {
    ...Object.fromEntries(Object.keys(runs[0] ?? {}).map((field) => [field, mean(field)])),
    over,
  } as Figures;
}

function printTable(head: readonly string[], rows: readonly (readonly string[])[]): void {
  console.log(`${tableLines({ head, words: 1 }, rows).join('\n')}\n`);
}

const percent = (part: number): string => (100 * part).toFixed(part < 0.0995 ? 1 : 0);

const rates = Object.entries(RATES).flatMap(([name, limit]) =>
  [10, 100].map((sidecars) => ({ name: `${name}, ${sidecars}`, limit, sidecars })),
);

/** The work grows with the sidecars and the simulated time, so large fleets with long windows run for fewer windows. */
const isCostly = ({ rule }: Limit, sidecars: number): boolean =>
  sidecars >= 100 && rule.shape.windowMs >= MINUTE_MS;

function printConnected(): void {
  const crowd = { name: '1,000 calls/s, 1,000', limit: RATES['1,000 calls/s'], sidecars: 1_000 };
  const rows = [...rates, crowd].map(({ name, limit, sidecars }) => {
    const windows = isCostly(limit, sidecars) ? 4 : undefined;
    const measure = (demand: number[]) => meanOf((seed) => measureConnected(limit, demand, seed, windows));
    const full = measure(evenly(sidecars, 3));
    const skewed = measure([2.7, ...evenly(sidecars - 1, 0.3)]);
    const light = measure(evenly(sidecars, 0.3));
    const parts = [full.used, full.alone, light.alone, full.unfair, skewed.unfair].map(percent);
    const waits = `${full.meanWaitMs.toFixed(0)}, ${full.p99WaitMs.toFixed(0)}`;
    return [
      name,
      `${Math.max(full.over, skewed.over, light.over)}`,
      ...parts,
      full.reportsPerS.toFixed(1),
      waits,
    ];
  });
  printTable(
    [
      'limit, sidecars',
      'over',
      'used %',
      'alone %',
      'at 0.3 %',
      'unfair %',
      'greedy %',
      'reports/s',
      'wait, p99 ms',
    ],
    rows,
  );
}

function printOutage(): void {
  const rows = rates.map(({ name, limit, sidecars }) => {
    const { capacity } = limit.rule.shape;
    const oneCallEach = sidecars * (name.includes('tokens') ? Math.min(capacity, 100_000) : 1);
    const windows = isCostly(limit, sidecars) ? 18 : undefined;
    const measure = (load: number) =>
      meanOf((seed) => measureOutage(limit, evenly(sidecars, load), seed, windows), oneCallEach);
    const [light, full] = [measure(0.1), measure(3)];
    return [
      name,
      (Math.max(light.over, full.over) / capacity).toFixed(2),
      ...[light.passed, full.first, full.rest, full.after].map(percent),
    ];
  });
  printTable(
    ['no owner', 'over, buckets', 'light: passed %', 'full: first 10 s %', 'then %', 'afterwards %'],
    rows,
  );
}

function printBudgets(): void {
  const rows = [5, 500].flatMap((perDay) =>
    [2, 10, 100].map((sidecars) => {
      const limit = dollars(perDay);
      const { over, left, leftAtDenial, alone, bound } = meanOf((seed) =>
        measureBudget(limit, sidecars, seed),
      );
      const lost = [3_000, DAY_MS].map((ms) =>
        sidecars > 10 ? '-' : percent(meanOf((seed) => measureBudget(limit, sidecars, seed, ms)).lost),
      );
      const outage = meanOf((seed) => measureBudgetOutage(limit, evenly(sidecars, 0.3), seed));
      return [
        `$${perDay} a day, ${sidecars}`,
        `${over}`,
        left.toFixed(1),
        leftAtDenial.toFixed(1),
        percent(alone),
        ...lost,
        sidecars > 10 ? '-' : percent(bound),
        percent(outage.earlyPassed / outage.earlyCalls),
        percent(outage.passed / outage.calls),
      ];
    }),
  );
  printTable(
    [
      'budget, sidecars',
      'over',
      'calls left',
      'at first denial',
      'alone %',
      'death %',
      'unknown %',
      'bound %',
      '30 min %',
      'no owner %',
    ],
    rows,
  );
}

const PLOT = new URL('../../../docs/images/overload.svg', import.meta.url);
const PLOTTED = ['a rate in a large fleet', 'a budget', 'concurrency'];

/** Each cell has the percentage of the earlier throughput that passes during an overload, and that of Critical calls. */
function printOverload(): void {
  const capacities = [2, 1, 0.6, 0.3, 0.1, 0];
  const curves: Curve[] = [];
  const rows = Object.entries(OVERLOADED_LIMITS).flatMap(([name, limit]) =>
    (['even', 'uneven'] as const).map((demand) => {
      const measure = (capacity: number | 'none') =>
        meanOf((seed) => measureOverload({ limit, demand, capacity, seed }));
      const runs = capacities.map(measure);
      const dead = measure('none');
      if (demand === 'even' && PLOTTED.includes(name))
        curves.push({ label: name, points: runs.map((run) => [run.capacity, run.during / run.before]) });
      const broken = new Set(runs.flatMap((slow) => brokenPromisesOf({ limit, demand }, slow, dead)));
      if (broken.size > 0) process.exitCode = 1;
      const cells = [...runs, dead].map(
        ({ during, before, critical }) => `${percent(during / before)}, ${percent(critical)}`,
      );
      return [`${name}, ${demand}`, ...cells, [...broken].join('; ')];
    }),
  );
  printTable(["owner's CPU ÷ need", ...capacities.map(String), 'no owner', 'broken promises'], rows);
  if (process.env.REWRITE) writeFileSync(PLOT, drawOverloadPlot(curves));
}

const TABLES = {
  connected: printConnected,
  outage: printOutage,
  budgets: printBudgets,
  overload: printOverload,
};

const wanted = process.argv[2];
const chosen = Object.entries(TABLES).filter(([name]) => (wanted ?? name) === name);
if (wanted === 'list') console.log(Object.keys(TABLES).join('\n'));
else if (chosen.length === 0)
  throw new Error(`table "${wanted}" not found: must be one of ${Object.keys(TABLES).join(', ')}`);
for (const [, print] of chosen) print();
