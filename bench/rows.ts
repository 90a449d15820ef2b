// Runs a benchmark that consists of rows. A row compares one feature with a reference, on several inputs.

import { FreshStarts } from './fresh-starts.ts';
import { printCheck, printTable } from './report.ts';
import type { Slices } from './slices.ts';

/** The measurements of one input. `slices` has the peers `subject` and `reference`. */
export type Comparison = { readonly slices: Slices<'ms'>; readonly peakMib: number };

export type Row = {
  readonly name: string;
  /** The name of the reference, which ends the name of each ratio. */
  readonly reference: string;
  readonly inputs: readonly string[];
  /** A goal for the peak memory, which is then printed as a ratio too. */
  readonly goalMib?: number;
  /** Measures these inputs in new processes. Rejects if a call failed or was not counted. */
  measure(inputs: readonly string[]): Promise<ReadonlyMap<string, Comparison>>;
};

/**
 * Keeps the inputs whose `ROW_INPUT` starts with one of the words, or all if there is no word.
 *
 * @throws If a word selects nothing.
 */
export function selectRows<Named extends Pick<Row, 'name' | 'inputs'>>(
  rows: readonly Named[],
  words: readonly string[],
): readonly Named[] {
  if (words.length === 0) return rows;
  const names = rows.flatMap(({ name, inputs }) => inputs.map((input) => `${name}_${input}`));
  const unknown = words.find((word) => !names.some((name) => name.startsWith(word)));
  if (unknown !== undefined)
    throw new Error(`no row starts with "${unknown}"; choose among: ${names.join(' ')}`);
  return rows
    .map((row) => ({
      ...row,
      inputs: row.inputs.filter((input) => words.some((word) => `${row.name}_${input}`.startsWith(word))),
    }))
    .filter(({ inputs }) => inputs.length > 0);
}

/**
 * Measures the rows that the environment variable ROWS selects, and prints their ratios and a table. If a row fails, the
 * others still run, and the process will exit with 1.
 */
export async function runRows(rows: readonly Row[]): Promise<void> {
  const table: string[][] = [];
  for (const row of selectRows(rows, process.env.ROWS?.match(/\S+/g) ?? [])) {
    try {
      const starts = await FreshStarts.measure(1, () => row.measure(row.inputs));
      table.push(...row.inputs.map((input) => report(row, input, starts)));
    } catch (error) {
      printCheck(false, `${row.name}: ${error}`);
    }
  }
  console.log();
  printTable(['', 'CPU ms', 'reference', 'its CPU ms', 'ratio', 'peak MiB'], table);
}

/** Prints the ratios of one input, and returns its line of the table. */
function report(row: Row, input: string, starts: FreshStarts<ReadonlyMap<string, Comparison>>): string[] {
  const name = `${row.name}_${input}`;
  const figure =
    (read: (comparison: Comparison) => number) =>
    (start: ReadonlyMap<string, Comparison>): number => {
      const comparison = start.get(input);
      return comparison === undefined ? Number.NaN : read(comparison);
    };
  const ratio = figure(({ slices }) => slices.ratio('subject', 'reference', 'ms'));
  const peakMib = figure((comparison) => comparison.peakMib);
  const ms = (peer: string): string => {
    const value = starts.median(figure(({ slices }) => slices.median(peer, 'ms')));
    return value.toFixed(value < 100 ? 2 : 0);
  };
  starts.printRatio(`${name}_cpu_vs_${row.reference}`, ratio);
  const { goalMib } = row;
  if (goalMib !== undefined)
    starts.printRatio(`${name}_memory_vs_${goalMib}_mib`, (start) => peakMib(start) / goalMib);
  const last = [starts.median(ratio).toFixed(2), starts.median(peakMib).toFixed(0)];
  return [name, ms('subject'), row.reference, ms('reference'), ...last];
}
