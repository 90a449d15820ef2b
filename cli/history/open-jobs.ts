// Prints the background responses and batches whose usage is not known yet.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import type { Correction } from '../../core/budgets/correction.ts';
import { toDollars, usdColumn } from '../../core/call/dollars.ts';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { OutputStyle } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { toLocalTime } from '../terminal/local-time.ts';
import { toShownAmount } from '../terminal/shown-amount.ts';
import { tableLines } from '../terminal/table.ts';

const MAX_ROWS = 20;
const MAX_NAME = 512;

/** The section that follows a table of usage. It is empty if there are no jobs. */
export function describeOpenJobs(jobs: readonly OpenJob[], style: OutputStyle): string {
  if (jobs.length === 0) return '';
  const intro = `Open jobs: these are charged an estimate of ${totalOf(jobs)} until their results are fetched through Flyball. The usage history does not include their tokens or cost yet.`;
  const hasNamespaces = new Set(jobs.map(({ namespace }) => namespace)).size > 1;
  const format = usdColumn(jobs.map(({ spendMicros }) => spendMicros));
  const rows = jobs
    .slice(0, MAX_ROWS)
    .map(({ id, namespace, agent, model, startedMs, spendMicros }) => [
      id,
      hasNamespaces ? `${namespace}/${agent}` : agent,
      model,
      toLocalTime(startedMs),
      format(spendMicros),
    ]);
  const table = tableLines(
    { head: ['job', 'agent', 'model', 'started', 'estimated USD'], words: 4 },
    rows,
    style,
  );
  const more =
    jobs.length > MAX_ROWS ? [`${jobs.length - MAX_ROWS} more not shown: use --json to list all.`] : [];
  return ['', ...wrapLine(intro, style.columns), '', ...table, ...more, ''].join('\n');
}

/**
 * Returns the message to print when a process exits with unfinished jobs. The usage summary does not include the cost
 * of those jobs.
 */
export function describeLeftOpen(jobs: readonly OpenJob[]): string {
  const count = new Set(jobs.map(({ id }) => id)).size;
  const subject = count === 1 ? '1 new job is' : `${count} new jobs are`;
  return `${subject} still open at the provider. The estimate is ${totalOf(jobs)}; the actual cost is recorded when a later run fetches the results. See flyball usage`;
}

/**
 * Returns one line for each budget with outdated saved usage. Saved usage becomes outdated when a job is settled by a
 * run that does not have the budget's policy.
 */
export function describeCorrections(corrections: readonly Correction[]): string {
  const lines = [...Map.groupBy(corrections, ({ bucket }) => bucket.ruleId)].map(([ruleId, own]) => {
    const { label, unit = 'USD' } = partsOfRule(ruleId);
    const units = own.reduce((sum, each) => sum + each.units, 0);
    const change = `${units < 0 ? 'a refund' : 'an additional charge'} of ${toShownAmount(unit, Math.abs(units))} ${unit}`;
    return `${toPrintable(label, MAX_NAME)}: ${change} for finished jobs is pending. The next run with this policy applies it.\n`;
  });
  return lines.join('');
}

function totalOf(jobs: readonly OpenJob[]): string {
  return toDollars(jobs.reduce((sum, { spendMicros }) => sum + spendMicros, 0));
}
