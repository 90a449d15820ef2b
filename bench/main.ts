// Runs the sidecar's benchmarks, or the named benchmarks and groups (benchmarks.ts), and describes the machine.
//
// With `--write`, their output replaces their sections in bench/results.md.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { ALL, GROUPS, SIDECAR } from './benchmarks.ts';
import { machineLine } from './machine-line.ts';
import { type BenchmarkResult, readProof, readResultsPage, renderResultsPage } from './results-page.ts';

/** The timeout per benchmark: ten minutes per process start (fresh-starts.ts), and at least 30 minutes. */
const TIMEOUT_MINUTES = 10 * Math.max(3, Number.parseInt(process.env.STARTS ?? '', 10) || 0);

/**
 * Isolates the benchmark in a loopback-only network, because the gateways of the `turn` benchmark listen on all
 * addresses, and `interfaces` names a host that only its mock proxy may reach.
 */
const LOOPBACK_ALONE = [
  'unshare',
  '--map-root-user',
  '--net',
  'sh',
  '-c',
  'ip link set lo up && exec "$0" "$@"',
];

async function run(name: string, machine: string): Promise<BenchmarkResult> {
  console.log(`\n# ${name}`);
  const [program = '', ...words] = [
    ...(name === 'turn' || name === 'interfaces' ? LOOPBACK_ALONE : []),
    process.execPath,
    pathOf(name),
  ];
  const child = spawn(program, words, {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MINUTES * 60_000,
  });
  const exited = once(child, 'exit');
  const lines: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    console.log(line);
    lines.push(line);
  }
  const [code] = await exited;
  if (child.killed) throw new Error(`bench/${name}.ts did not end within ${TIMEOUT_MINUTES} minutes`);
  if (code !== 0) throw new Error(`bench/${name}.ts failed`);
  return { name, machine, lines };
}

function pathOf(name: string): string {
  return fileURLToPath(new URL(`./${name}.ts`, import.meta.url));
}

const words = process.argv.slice(2).filter((word) => word !== '--write');
const unknown = words.find((word) => !Object.hasOwn(GROUPS, word));
if (unknown !== undefined) {
  console.error(`there is no benchmark "${unknown}"; choose among: ${Object.keys(GROUPS).join(' ')}`);
  process.exit(2);
}
if (process.platform !== 'linux' || cpus().length < 2) {
  throw new Error('the benchmarks need Linux and two cores: one for the subject, one for the load');
}
const machine = machineLine();
console.log(machine);
const results: BenchmarkResult[] = [];
const names = words.length === 0 ? SIDECAR : words.flatMap((word) => GROUPS[word] ?? []);
for (const name of names) results.push(await run(name, machine));
if (process.argv.includes('--write')) {
  const page = fileURLToPath(new URL('./results.md', import.meta.url));
  const before = readFileSync(page, 'utf8');
  const known = [...results, ...readResultsPage(before)];
  const ordered = ALL.flatMap((name) => known.find((result) => result.name === name) ?? []);
  writeFileSync(page, renderResultsPage(ordered) + readProof(before));
}
