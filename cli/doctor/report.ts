// Prints doctor findings.

import { toPrintable } from '../../lib/runtime/printable.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { type Diagnosis, SEVERITY_LABELS } from './check.ts';

const MAX_LINE = 4_096;

/** Prints one line for each finding, and returns the exit code. `checks` is the number of checks that ran. */
export function reportFindings(
  found: readonly Diagnosis[],
  { json, checks }: { readonly json: boolean; readonly checks: number },
  terminal: Terminal,
): number {
  if (json) terminal.out(found.map((each) => `${JSON.stringify(each)}\n`).join(''));
  else printCauses(found, terminal);
  if (found.some(({ severity }) => severity === 'mistake')) return EXIT.problems;
  terminal.err(`${checks} checks found no errors\n`);
  return EXIT.ok;
}

function printCauses(found: readonly Diagnosis[], terminal: Terminal): void {
  const causes = found.filter(({ cause }) => cause === undefined);
  terminal.out(causes.map((each) => `${describe(each)}\n`).join(''), 'prose');
  const leftOut = found.length - causes.length;
  if (leftOut > 0)
    terminal.err(`findings omitted because they are caused by those above: ${leftOut}; --json lists them\n`);
}

/** Formats a finding with the fix last, so that it is easy to copy. */
function describe({ check, severity, where, problem, note, fix }: Diagnosis): string {
  const before = note === undefined ? '' : ` Note: ${note}.`;
  return toPrintable(
    `${SEVERITY_LABELS[severity]} ${check}: ${where}: ${problem}.${before} Fix: ${fix}`,
    MAX_LINE,
  );
}
