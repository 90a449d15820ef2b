// The problems and warnings of policy files, as lines for a terminal.

import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import { describeProblem } from '../../core/policy/problem.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { type OutputStyle, PLAIN } from '../command/output-style.ts';

type BrokenLoad = Extract<PolicyLoad, { kind: 'broken' }>;

/** Maximum length of the line for one problem. */
export const MAX_LINE = 4_096;

/** Formats the warnings, one per line. */
export function describeWarnings({ warnings = [] }: PolicyLoad, { paint }: OutputStyle): string {
  return warnings
    .map((warning) => `${paint('yellow', 'warning:')} ${toPrintable(warning, MAX_LINE)}\n`)
    .join('');
}

/** Formats the warnings and problems, one per line, with the problem count. */
export function describeProblems(load: BrokenLoad, style = PLAIN): string {
  // A policy may come from someone else, and contain terminal control sequences or bidirectional overrides.
  const lines = load.problems.map(
    (problem) => `${toPrintable(`${problem.where}: ${describeProblem(problem)}`, MAX_LINE)}\n`,
  );
  return `${describeWarnings(load, style)}${lines.join('')}${style.paint('red', count(lines.length, 'problem', 'problems'))}\n`;
}

/** Formats a count with its noun, such as `1 policy` or `2 policies`. */
export function count(number: number, one: string, many: string): string {
  return `${number} ${number === 1 ? one : many}`;
}
