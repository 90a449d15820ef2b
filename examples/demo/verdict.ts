// The requirements of a demo, and whether a run met them.

import { renderColumns } from './columns.ts';

/** One measurement from both runs, formatted as text. */
export type Finding = {
  readonly what: string;
  readonly governed: string;
  readonly without: string;
  /** The requirement on the governed run. A figure without a requirement is shown but not checked. */
  readonly demand?: { readonly text: string; readonly isMet: boolean };
};

/** Whether all requirements are met. */
export function isPassed(findings: readonly Finding[]): boolean {
  return findings.every(({ demand }) => demand?.isMet ?? true);
}

/** The rows of the table, header row first. */
function toRows(findings: readonly Finding[]): readonly (readonly string[])[] {
  return [
    ['', 'with Flyball', 'without', 'must be', ''],
    ...findings.map(({ what, governed, without, demand }) => [
      ...[what, governed, without],
      ...(demand === undefined ? ['', ''] : [demand.text, demand.isMet ? 'ok' : 'FAILED']),
    ]),
  ];
}

/** The verdict in one line. */
export function sumUp(findings: readonly Finding[]): string {
  const failed = findings.filter(({ demand }) => demand?.isMet === false).map(({ what }) => what);
  return failed.length === 0 ? 'PASSED' : `FAILED: ${failed.join('; ')}`;
}

/** A table, and the verdict below it. */
export function renderVerdict(findings: readonly Finding[]): string {
  return `${renderColumns([], toRows(findings))}\n\n${sumUp(findings)}`;
}
