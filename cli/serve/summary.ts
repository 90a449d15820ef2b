// The usage summary that `run` and `serve` print on exit.

import { oneOf } from '../../lib/runtime/setting-parsers.ts';
import type { UsageRow } from '../../sidecar/observe/records/usage-totals.ts';
import type { OutputStyle } from '../command/output-style.ts';
import { renderUsageTable } from '../terminal/usage-table.ts';

/** The setting that selects the summary format. */
export const SUMMARY = {
  flag: '--summary',
  parser: oneOf(['text', 'json', 'none']),
  default: 'text',
  doc: 'What to print to standard error on exit: a table, one line of JSON, or nothing. With json, the log is JSON too.',
} as const;

/** `run` also supports the `github` format. */
export const RUN_SUMMARY = {
  ...SUMMARY,
  parser: oneOf(['text', 'json', 'none', 'github']),
  doc: `${SUMMARY.doc} With github, the table is also appended as Markdown to the file in GITHUB_STEP_SUMMARY.`,
} as const;

/** The format of the summary on standard error. */
export type SummaryForm = 'text' | 'json' | 'none';

/** Maps a `--summary` value to the format printed on standard error. */
export function toSummaryForm(setting: SummaryForm | 'github'): SummaryForm {
  return setting === 'github' ? 'text' : setting;
}

/**
 * Renders the summary. In text form, `heading` is printed above the table. In JSON form, `exitCode` and the entries of
 * `more` become fields.
 */
export function renderSummary(
  form: SummaryForm,
  usage: readonly UsageRow[],
  {
    heading,
    exitCode,
    more,
  }: { readonly heading: string; readonly exitCode: number; readonly more?: object },
  style: OutputStyle,
): string {
  switch (form) {
    case 'none':
      return '';
    case 'json':
      return `${JSON.stringify({ exitCode, usage, ...more })}\n`;
    case 'text':
      return `\nflyball: ${heading}\n${renderUsageTable(usage, style)}`;
  }
}
