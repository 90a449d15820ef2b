// Finds regressions: runs the benchmarks of this checkout and of another one alternately, and prints medians and
// ranges.
// Run: make bench-compare BASE=COMMIT [ONLY='proxy streams'] [RUNS=5]. BASE may also be the folder of a built checkout.

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ALL, SIDECAR } from './benchmarks.ts';
import { checkOut, ROOT } from './checkout.ts';
import { toRange } from './fresh-starts.ts';
import { median } from './percentile.ts';
import { printTable } from './report.ts';

/** The values of each ratio, one for each run. */
type Ratios = Map<string, number[]>;

/** Runs a benchmark once, if the checkout has it, and adds the printed ratios to `ratios`. */
function run(folder: string, name: string, ratios: Ratios): void {
  const file = join(folder, 'bench', `${name}.ts`);
  if (!existsSync(file)) return;
  const printed = execFileSync(process.execPath, [file], { cwd: folder, encoding: 'utf8', stdio: 'pipe' });
  for (const [, ratio = '', value] of printed.matchAll(/^ratio (\S+) (\S+)$/gm))
    ratios.set(ratio, [...(ratios.get(ratio) ?? []), Number(value)]);
}

function compare(baseFolder: string, name: string, runs: number): void {
  const base: Ratios = new Map();
  const ours: Ratios = new Map();
  const turns = [() => run(baseFolder, name, base), () => run(ROOT, name, ours)];
  const startMs = performance.now();
  // Alternate which checkout runs first, so that drift in the machine's speed favours neither.
  for (let round = 0; round < runs; round++) for (const turn of turns.reverse()) turn();
  console.log(`\n# ${name}: ${runs} runs of each, ${Math.round((performance.now() - startMs) / 1_000)} s`);
  const rows = [...new Set([...ours.keys(), ...base.keys()])].map((ratio) => {
    const [before, now] = [base.get(ratio), ours.get(ratio)];
    return [
      ratio,
      ...toCells(before),
      ...toCells(now),
      before && now ? verdictOf(ratio, before, now) : 'not compared',
    ];
  });
  printTable(['ratio', 'base', 'range', 'here', 'range', 'median'], rows);
}

function toCells(values: readonly number[] | undefined): string[] {
  if (values === undefined) return ['-', '-'];
  return [median(values).toFixed(2), toRange(values, 2)];
}

/** For a rate, higher is better. All other ratios are costs. */
function verdictOf(ratio: string, before: readonly number[], now: readonly number[]): string {
  const growth = median(now) - median(before);
  if (growth === 0) return 'same';
  const verdict = growth > 0 === ratio.includes('per_second') ? 'better' : 'WORSE';
  const overlaps = Math.min(...now) <= Math.max(...before) && Math.min(...before) <= Math.max(...now);
  return overlaps ? `${verdict}, ranges overlap` : verdict;
}

const [base = '', runs = '', ...named] = process.argv.slice(2);
if (base === '' || !/^[1-9]\d*$/.test(runs) || named.some((name) => !ALL.includes(name))) {
  console.error(`usage: make bench-compare BASE=COMMIT [RUNS=5] [ONLY='NAME ...'], names: ${ALL.join(' ')}`);
  process.exit(2);
}
const folder = checkOut(base);
if (!existsSync(join(folder, 'dist/bench')))
  execFileSync(join(folder, 'node_modules/.bin/tsc'), ['-b', 'bench'], { cwd: folder });
for (const name of named.length > 0 ? named : SIDECAR) compare(folder, name, Number(runs));
