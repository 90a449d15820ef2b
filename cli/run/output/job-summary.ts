// The summary of a run as Markdown, for the page of a GitHub Actions job.

import { appendFileSync } from 'node:fs';
import { toDollars } from '../../../core/call/dollars.ts';
import { markUnknown } from '../../../core/prices/unknown-words.ts';
import { PLAN_NOTE, type PlanRow } from '../../../core/subscriptions/plan-rows.ts';
import { sumUsage, type UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import type { Terminal } from '../../command/command.ts';
import { toPlanTable } from '../../terminal/plan-table.ts';
import { counted, type ReportBlock, toCount, toMarkdown } from '../../terminal/report.ts';
import { toUsageTable } from '../../terminal/usage-table.ts';

type EndedJob = {
  /** The usage of the run, or undefined if the joined sidecar is no longer reachable. */
  readonly usage: readonly UsageRow[] | undefined;
  readonly plans?: readonly PlanRow[];
  /** The lines that the terminal shows below the table. */
  readonly remarks: string;
};

/** Appends to the file that GITHUB_STEP_SUMMARY names. A failure is only reported, and does not fail the job. */
export function appendJobSummary(job: EndedJob, { env, err }: Pick<Terminal, 'env' | 'err'>): void {
  const warn = (cause: string): void => err(`flyball: warning: failed to write the job summary: ${cause}\n`);
  try {
    if (env.GITHUB_STEP_SUMMARY) appendFileSync(env.GITHUB_STEP_SUMMARY, renderJobSummary(job));
    else warn('GITHUB_STEP_SUMMARY is not set');
  } catch (error) {
    warn(error instanceof Error ? error.message : String(error));
  }
}

/** Renders the summary. It begins with an empty line, to end any paragraph or table that the command has written. */
export function renderJobSummary({ usage, plans = [], remarks }: EndedJob): string {
  const { shape, cells, notes } = toUsageTable(usage ?? []);
  const lines = [...notes, ...remarks.split('\n').filter((line) => line !== '')];
  const table: ReportBlock[] = cells.length === 0 ? [] : [{ kind: 'table', ...shape, rows: cells }];
  const planBlocks: ReportBlock[] =
    plans.length === 0
      ? []
      : [
          { kind: 'table', ...toPlanTable(plans, Date.now()) },
          { kind: 'text', text: PLAN_NOTE },
        ];
  const blocks: ReportBlock[] = [...table, ...planBlocks, { kind: 'code', lines }];
  return `\n${toMarkdown({ headline: toHeadline(usage), blocks, allRows: "the job's log" })}`;
}

function toHeadline(usage: EndedJob['usage']): string {
  if (usage === undefined) return 'Flyball: usage is unknown';
  const total = sumUsage(usage);
  const about = total.estimatedCalls || total.guessedMicros ? 'about ' : '';
  const dollars = markUnknown(about + toDollars(total.spendMicros), total);
  return `Flyball: ${dollars}${total.subscriptionMicros ? ' at list prices' : ''} in ${counted(total.admitted, 'call')}, ${toCount(total.refused)} denied`;
}
