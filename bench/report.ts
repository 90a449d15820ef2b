// Prints a benchmark's results: a table for people, and one line per ratio for comparing runs.

/** Prints a table. The first column is left-aligned, and the others are right-aligned. */
export function printTable(headings: readonly string[], rows: readonly (readonly string[])[]): void {
  const widths = headings.map((heading, at) =>
    Math.max(heading.length, ...rows.map((row) => row[at]?.length ?? 0)),
  );
  for (const row of [headings, ...rows]) {
    const cells = row.map((cell, at) =>
      at === 0 ? cell.padEnd(widths[0] ?? 0) : cell.padStart(widths[at] ?? 0),
    );
    console.log(cells.join('  '));
  }
}

/** Prints `ratio <name> <value>`: the form that is compared between runs. */
export function printRatio(name: string, value: number): void {
  console.log(`ratio ${name} ${value.toFixed(2)}`);
}

/** Prints whether a requirement holds. If it does not, the process will exit with 1. */
export function printCheck(holds: boolean, description: string): void {
  console.log(`${holds ? 'ok    ' : 'FAILED'} ${description}`);
  if (!holds) process.exitCode = 1;
}
