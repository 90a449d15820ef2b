// `flyball check PATH`: validates policy files.

import type { PolicyLoad, SourceProblem } from '../../core/policy/policy-source.ts';
import { describeProblem } from '../../core/policy/problem.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { type Command, EXIT } from '../command/command.ts';
import { readPolicyFiles } from './policy-directory.ts';

const TABLE = {} as const;

/** Maximum length of the line for one problem. */
const MAX_LINE = 4_096;

/** Prints every problem of every file. The exit code is 1 if there is any. */
export const check: Command<typeof TABLE> = {
  name: 'check',
  summary: 'validate policies and list every problem',
  usage: ['check PATH...'],
  description:
    'Reads policy files, or directories of them, as `run` does, and says everything that is wrong with them:\n' +
    'file and line, path, value, and what to write instead. A valid field that this version does not enforce is rejected too,\n' +
    'because a limit that is accepted and ignored is worse than none.',
  examples: [
    ['flyball check policies/', 'all files of a directory'],
    ['flyball check policy.yaml && git push', 'exit code 1 when there is a problem'],
  ],
  table: TABLE,
  run: async ({ words, terminal }) => {
    if (words.length === 0) {
      terminal.err('flyball check: missing argument PATH. For example: flyball check policies/\n');
      return EXIT.usage;
    }
    let failed = false;
    for (const path of words) {
      const load = await readPolicyFiles(path);
      terminal.out(describe(path, load));
      failed ||= load.kind === 'broken';
    }
    return failed ? EXIT.problems : EXIT.ok;
  },
};

function describe(path: string, load: PolicyLoad): string {
  if (load.kind === 'broken') return describeProblems(load.problems);
  const limits = load.policies.reduce((sum, policy) => sum + policy.limits.length, 0);
  const warnings = load.warnings.map((warning) => `warning: ${toPrintable(warning, MAX_LINE)}\n`).join('');
  return `${warnings}${path}: ${count(load.policies.length, 'policy', 'policies')} with ${count(limits, 'limit', 'limits')}, valid\n`;
}

/** Every problem on a line of its own, and how many there are. */
export function describeProblems(problems: readonly SourceProblem[]): string {
  // A policy may come from someone else, and contain terminal control sequences or bidirectional overrides.
  const lines = problems.map(
    (problem) => `${toPrintable(`${problem.where}: ${describeProblem(problem)}`, MAX_LINE)}\n`,
  );
  return `${lines.join('')}${count(problems.length, 'problem', 'problems')}\n`;
}

function count(number: number, one: string, many: string): string {
  return `${number} ${number === 1 ? one : many}`;
}
