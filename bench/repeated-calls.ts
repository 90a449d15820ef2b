// Runs callers in a loop, and prints a table of their results.

import { percentile } from './percentile.ts';
import { printTable } from './report.ts';
import type { Slices } from './slices.ts';

/** Makes one call. Each caller has its own connection. */
export type Caller = () => Promise<unknown>;

/**
 * Runs each caller in a loop for a fixed time at the given concurrency. Sequential runs use only the first caller.
 * `readCpuMicros` returns the cumulative CPU time of the system under test.
 */
export async function repeatCalls(
  callers: readonly Caller[],
  each: number,
  sliceMs: number,
  readCpuMicros: () => number | Promise<number>,
) {
  const micros: number[] = [];
  const beforeMicros = await readCpuMicros();
  const startedMs = performance.now();
  const repeat = async (call: Caller): Promise<void> => {
    for (let nowMs = performance.now(); nowMs < startedMs + sliceMs; ) {
      await call();
      const thenMs = performance.now();
      micros.push((thenMs - nowMs) * 1_000);
      nowMs = thenMs;
    }
  };
  const used = each === 1 ? callers.slice(0, 1) : callers;
  await Promise.all(used.flatMap((call) => Array.from({ length: each }, () => repeat(call))));
  return {
    perSecond: (micros.length * 1_000) / (performance.now() - startedMs),
    p50Micros: percentile(micros, 50),
    p99Micros: percentile(micros, 99),
    cpuMicros: ((await readCpuMicros()) - beforeMicros) / micros.length,
  };
}

/**
 * Prints a row for each peer: the latency of sequential calls, the throughput of concurrent calls, and CPU per call.
 */
export function printCalls(
  headings: readonly string[],
  peers: readonly { readonly name: string }[],
  one: Slices<'p50Micros' | 'p99Micros'>,
  many: Slices<'perSecond' | 'p99Micros' | 'cpuMicros'>,
): void {
  printTable(
    headings,
    peers.map(({ name }) => [...timeCells(name, one, many), many.median(name, 'cpuMicros').toFixed(1)]),
  );
}

/** Returns the latency and throughput cells of a `printCalls` row. */
export function timeCells(
  name: string,
  one: Slices<'p50Micros' | 'p99Micros'>,
  many: Slices<'perSecond' | 'p99Micros'>,
): readonly string[] {
  return [
    name,
    one.median(name, 'p50Micros').toFixed(0),
    one.median(name, 'p99Micros').toFixed(0),
    many.median(name, 'perSecond').toFixed(0),
    (many.median(name, 'p99Micros') / 1_000).toFixed(2),
  ];
}
