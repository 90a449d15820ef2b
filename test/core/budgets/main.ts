// `make sim-budgets`: measures how far concurrent streams overshoot or undershoot a budget, in average calls. Compares
// the result with the targets (docs/guides/limits-and-budgets.md#budgets) and with other reservation strategies. Set
// SEEDS=200 for more runs.

import {
  type BudgetEnd,
  type BudgetRunOptions,
  runBudget,
  SITUATIONS,
  type Situation,
} from '../decide/budget-run.ts';
import { FLEETS, measureFleet } from '../lease/margin-figures.ts';
import { readSeeds } from '../seeds.ts';
import { WORKLOADS, type Workload } from '../workloads.ts';

const SEEDS = readSeeds(8);
const BUDGETS = [20, 100, 500, 2_000];
const STREAMS = [8, 128];
const WORKLOAD_NAMES = Object.keys(WORKLOADS) as Workload[];

/** The maximum p95 overshoot of Learned budgets, in average calls. */
const MOST_OVER: Readonly<Record<Workload, number>> = {
  code: 3.5,
  chat: 3.5,
  agent: 3.5,
  thinking: 7,
  essays: 30,
  mixed: 30,
};
/** The maximum unspent amount, in average calls. */
const MOST_LEFT: Readonly<Record<'Learned' | 'Strict', number>> = { Learned: 1, Strict: 3 };

/** The situations with long responses in which `WhenUncertain` must end within one call. */
const FORESEEN: ReadonlySet<Situation> = new Set(['cold, long', 'long fan-out']);

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * values.length)] ?? Number.NaN;
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function endsOf(options: Omit<BudgetRunOptions, 'seed'>): readonly BudgetEnd[] {
  return SEEDS.map((seed) => runBudget({ ...options, seed }));
}

/** `5 % / mean / 95 %` of all seeds. */
function spreadOf(ends: readonly BudgetEnd[]): string {
  const over = ends.map((end) => end.over);
  return [quantile(over, 0.05), meanOf(over), quantile(over, 0.95)]
    .map((value) => value.toFixed(1))
    .join(' / ');
}

function row(...cells: readonly (string | number)[]): void {
  const [first = '', ...others] = cells.map(String);
  console.log(first.padEnd(10) + others.map((cell) => cell.padStart(26)).join(''));
}

let isKept = true;
console.log(`mean calls beyond the budget, 5 % / mean / 95 % of ${SEEDS.length} seeds; below 0: left`);
for (const law of ['Learned', 'Strict'] as const) {
  console.log(`\nreserve: ${law}`);
  row('', 'budget in mean calls', ...STREAMS.map((streams) => `${streams} streams`), 'answers cut');
  for (const workload of WORKLOAD_NAMES) {
    const ends = BUDGETS.flatMap((calls) => {
      const bySize = STREAMS.map((streams) => endsOf({ law, workload, calls, streams }));
      const cut = meanOf(bySize.flat().map((end) => end.cut));
      row(workload, calls, ...bySize.map(spreadOf), cut.toFixed(2));
      return bySize.flat();
    });
    // The overshoot does not depend on the budget's size.
    const over = ends.map((end) => end.over);
    const reached = law === 'Strict' ? Math.max(...over) : quantile(over, 0.95);
    const most = law === 'Strict' ? 0 : MOST_OVER[workload];
    const left = -quantile(over, 0.05);
    const largest = Math.max(...ends.map((end) => end.overLargest));
    isKept &&= reached <= most && left <= MOST_LEFT[law] && largest <= 1;
    row(
      '',
      `${Math.max(0, reached).toFixed(1)} over (at most ${most})`,
      `${left.toFixed(1)} left (at most ${MOST_LEFT[law]})`,
      `${Math.max(0, largest).toFixed(2)} largest calls over`,
    );
  }
}

console.log('\nbudgets of 100 mean calls, 128 streams, by what a call is charged before it ends');
row('', 'nothing', "its model's maximum", 'Learned', 'Strict');
for (const workload of WORKLOAD_NAMES) {
  const laws = ['afterwards', 'maximum', 'Learned', 'Strict'] as const;
  const ends = laws.map((law) => endsOf({ law, workload, calls: 100, streams: 128 }));
  isKept &&= ends[laws.indexOf('Learned')]?.every(({ overLargest }) => overLargest <= 1) === true;
  row(workload, ...ends.map(spreadOf));
}

console.log(
  '\nbudgets of 500 mean calls, 32 streams, by `assumeMaxCost`: the worst overshoot in calls of the largest size,',
);
console.log('and the time to spend half of the budget, relative to Never');
row('', '', 'Never', 'WhenUncertain', 'the default');
for (const situation of Object.keys(SITUATIONS) as Situation[])
  for (const workload of WORKLOAD_NAMES) {
    const results = (['Never', 'WhenUncertain', 'Learned'] as const).map((law) => {
      const ends = endsOf({ law, workload, calls: 500, streams: 32, situation });
      const over = Math.max(...ends.map((end) => end.overLargest));
      const isBounded = law === 'Learned' || (law === 'WhenUncertain' && FORESEEN.has(situation));
      isKept &&= !isBounded || over <= 1;
      return { over, halfMs: meanOf(ends.map((end) => end.halfMs)) };
    });
    const fastestMs = results[0]?.halfMs ?? Number.NaN;
    row(
      workload,
      situation,
      ...results.map(({ over, halfMs }) => `${over.toFixed(1)} over, ${(halfMs / fastestMs).toFixed(1)} x`),
    );
  }

console.log(
  '\nshared budgets: the calls that are decided without the owner while the budget is ample, and afterwards;',
);
console.log(
  'the overshoot in calls of the largest size if all turn long; the time for the last tenth, relative to Never',
);
row('', '', 'ample', 'afterwards', 'all turn long', 'last tenth');
for (const [name, fleet] of Object.entries(FLEETS)) {
  const run = { fleet, seed: SEEDS[0] ?? 1 };
  const { alone, aloneLater, lastTenthMs, over } = measureFleet(run);
  const long = measureFleet({ ...run, longFrom: 0.5 });
  const fastestMs = measureFleet({ ...run, assumesMaxCost: false }).lastTenthMs;
  isKept &&= alone >= 0.95 && Math.max(over, long.over) <= 1;
  const percents = [alone, aloneLater].map((part) => `${(100 * part).toFixed(1)} %`);
  row('', name, ...percents, `${long.over.toFixed(1)} over`, `${(lastTenthMs / fastestMs).toFixed(1)} x`);
}
if (!isKept) {
  console.log('a budget ended further from its limit, or needed its owner more often, than is allowed');
  process.exitCode = 1;
}
