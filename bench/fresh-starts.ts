// Repeats a benchmark over several process starts, and reports the median and range of each figure. A Node process
// starts in one of two states, whose performance differs by a fifth.

import { median } from './percentile.ts';
import { printRatio, printTable } from './report.ts';

/** The measurements from each process start. */
export class FreshStarts<Start> {
  readonly #starts: readonly Start[];

  constructor(starts: readonly Start[]) {
    this.#starts = starts;
  }

  /** Runs `startAndMeasure` `usualCount` times. The environment variable STARTS overrides the count. */
  static async measure<Start>(
    usualCount: number,
    startAndMeasure: () => Promise<Start>,
  ): Promise<FreshStarts<Start>> {
    const count = Number(process.env.STARTS || usualCount);
    if (!Number.isInteger(count) || count < 1) {
      console.error(`STARTS="${process.env.STARTS}" is not a whole number above 0`);
      process.exit(2);
    }
    const starts: Start[] = [];
    while (starts.length < count) starts.push(await startAndMeasure());
    return new FreshStarts(starts);
  }

  /** Prints a row for each name, and a column for each heading. A figure that is NaN is omitted. */
  printTable(
    title: string,
    names: readonly string[],
    columns: Readonly<Record<string, (start: Start, name: string) => number>>,
  ): void {
    console.log(`${title}; median (range) of ${this.#starts.length} starts`);
    const cells = (name: string): string[] =>
      Object.values(columns).map((read) => toCell(this.#starts.map((start) => read(start, name))));
    printTable(
      ['', ...Object.keys(columns)],
      names.map((name) => [name, ...cells(name)]),
    );
    console.log();
  }

  /** Returns the median of a figure over the starts. */
  median(read: (start: Start) => number): number {
    return median(this.#starts.map(read));
  }

  /** Prints the median as a ratio. After several starts, also prints `range <name> <lowest> to <highest>`. */
  printRatio(name: string, read: (start: Start) => number): void {
    const values = this.#starts.map(read);
    printRatio(name, median(values));
    if (values.length > 1) console.log(`range ${name} ${toRange(values, 2)}`);
  }
}

function toCell(values: readonly number[]): string {
  const middle = median(values);
  if (Number.isNaN(middle)) return '-';
  const digits = Math.abs(middle) < 20 ? 1 : 0;
  return `${middle.toFixed(digits)} (${toRange(values, digits)})`;
}

/** Formats the values as `<lowest> to <highest>`. */
export function toRange(values: readonly number[], digits: number): string {
  return `${Math.min(...values).toFixed(digits)} to ${Math.max(...values).toFixed(digits)}`;
}
