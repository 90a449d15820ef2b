// The record of a release's long suites. It consists of lines in commit messages, so no result can replace another:
//
//   Passed: make sim at 1a2b3c4d     written by the runner, like `Failed`; the commit is the one that was tested
//   Cause: 5e6f7a8b TEXT             why the run that this commit recorded failed
//   Suites: make sim, make faults    the suites that could find a fault in this commit

import type { Commit } from '../release/commit.ts';
import { SUITES } from './suites.ts';

export type SuiteRun = {
  readonly suite: string;
  readonly isPassed: boolean;
  /** The commit that was tested. */
  readonly tested: string;
};

/** `id` is the commit that recorded the run. */
export type RecordedRun = SuiteRun & { readonly id: string };

/** The message of the commit that records a run. */
export function toMessage({ suite, isPassed, tested }: SuiteRun, minutes: number): string {
  const [subject, key] = isPassed ? ['passed', 'Passed'] : ['failed', 'Failed'];
  return `release: make ${suite} ${subject}\n\nIt took ${minutes} min.\n\n${key}: make ${suite} at ${tested}\n`;
}

/** The runs that these commits record, in their order. */
export function listRuns(commits: readonly Commit[]): RecordedRun[] {
  return commits.flatMap(({ id, message }) =>
    [...message.matchAll(/^(Passed|Failed): make (.+) at ([0-9a-f]{8,})$/gm)].map(
      ([, result, suite = '', tested = '']) => ({ id, suite, isPassed: result === 'Passed', tested }),
    ),
  );
}

/** The failed runs for which none of these commits states a cause. */
export function listUnexplained(commits: readonly Commit[]): RecordedRun[] {
  const explained = commits.flatMap(
    ({ message }) => message.match(/(?<=^Cause: )[0-9a-f]{7,}(?= +\S)/gm) ?? [],
  );
  return listRuns(commits).filter(
    ({ id, isPassed }) => !isPassed && !explained.some((short) => id.startsWith(short)),
  );
}

/**
 * Whether a commit asks for a suite. A name stands for all suites of its target, unless its variables select some of
 * them: `make clients TABLE=notes` is one table, and `make fuzz MINUTES=5` is the suite of any duration.
 */
export function namesSuite({ message }: Commit, suite: string): boolean {
  // A long list continues on the following lines, until the paragraph ends.
  const lists = message.match(/(?<=^Suites:)(?:.|\n(?!\n|[\w-]+: ))+/gm) ?? [];
  const names = lists.flatMap((list) => list.match(/[\w-]+(?:\s+[A-Z_]+=[\w./-]*\w)*/g) ?? []);
  return names.some((name) => {
    const words = name.split(/\s+/);
    const isSelected = (each: string): boolean => words.every((word) => each.split(' ').includes(word));
    return SUITES.some(isSelected) ? isSelected(suite) : suite.split(' ')[0] === words[0];
  });
}
