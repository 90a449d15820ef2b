// The usage summary that `run` and `serve` print on exit.

import { type PlanRow, toPlanRows, toPlansField } from '../../../core/subscriptions/plan-rows.ts';
import { oneOf } from '../../../lib/runtime/setting-parsers.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import type { OutputStyle } from '../../command/output-style.ts';
import { planLines } from '../../terminal/plan-table.ts';
import { renderUsageTable } from '../../terminal/usage-table.ts';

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

/** What a run or a server has used. */
export type RunUsage = { readonly usage: readonly UsageRow[]; readonly plans: readonly PlanRow[] };

/** Returns everything that the calls through a sidecar in this process have used. */
export function usageOf(sidecar: Pick<Sidecar, 'usage' | 'plans'>): RunUsage {
  return { usage: sidecar.usage(), plans: toPlanRows(sidecar.plans()) };
}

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
  { usage, plans }: RunUsage,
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
      return `${JSON.stringify({ exitCode, usage, ...toPlansField(plans), ...more })}\n`;
    case 'text':
      return `\nflyball: ${heading}\n${renderUsageTable(usage, style)}${[...planLines(plans, style), ''].join('\n')}`;
  }
}
