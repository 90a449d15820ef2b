// What a run has cost and what is left, in a few words.

import type { KeyPart } from '../../../core/call/call.ts';
import { dollarColumn } from '../../../core/call/dollars.ts';
import type { PeriodName } from '../../../core/common/calendar.ts';
import { describeAmount } from '../../../core/page/amount-words.ts';
import { ruleLabel } from '../../../core/policy/plan.ts';
import { isNearCeiling } from '../../../core/subscriptions/plan-ceiling.ts';
import { isStale, toPlanRows } from '../../../core/subscriptions/plan-rows.ts';
import { toPercentText, unexpired } from '../../../core/subscriptions/plan-window.ts';
import type { LimitStatus } from '../../../core/view/limit-status.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { sumUsage, type UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import type { RunStatus } from '../../terminal/overlay.ts';
import { describeEquivalents, spendText } from '../../terminal/usage-table.ts';

type StatusSource = Pick<Sidecar, 'usage' | 'plans' | 'limitStatuses'>;

/** A budget with any other key part, such as the session, has no single balance for a run. */
const RUN_PARTS: ReadonlySet<KeyPart> = new Set(['tenant', 'agent', 'pod']);
const OWN_AGENT = { agent: undefined, verifiedUser: undefined, user: undefined, session: undefined };

const PERIOD_WORDS: Readonly<Partial<Record<PeriodName, string>>> = { Day: ' today', Total: '' };
const MAX_LINE = 512;

/**
 * Returns a line such as `flyball: this run cost $0.42; $3.08 of $5.00 left today`. Returns undefined if there has been
 * no call, and there is no budget or plan to report.
 */
export function readRunStatus(sidecar: StatusSource, wallMs: number): RunStatus | undefined {
  const limits = [...describeBudget(sidecar), ...describePlan(sidecar, wallMs)];
  const parts = [...describeCost(sidecar.usage()), ...limits.map(({ text }) => text)];
  if (parts.length === 0) return undefined;
  return {
    text: `flyball: ${toPrintable(parts.join('; '), MAX_LINE)}`,
    isNearLimit: limits.some(({ isNearLimit }) => isNearLimit),
  };
}

/**
 * Like `readRunStatus`, for display while the command runs. It omits budgets that look unused, because a sidecar follows
 * what other runs spend only for the budgets of which it has seen usage.
 */
export function readLiveStatus(
  { usage, plans, limitStatuses }: StatusSource,
  wallMs: number,
): RunStatus | undefined {
  const used = limitStatuses(OWN_AGENT).filter(
    ({ status }) => status.remaining !== status.rule.shape.capacity,
  );
  return readRunStatus({ usage, plans, limitStatuses: () => used }, wallMs);
}

function describeCost(usage: readonly UsageRow[]): string[] {
  if (usage.length === 0) return [];
  const amount = spendText(sumUsage(usage), dollarColumn());
  const isBilled = describeEquivalents(usage).length === 0;
  return [isBilled ? `this run cost ${amount}` : `this run used ${amount} at list prices`];
}

/** Describes the budget that will end first: the smallest balance in the unit of the most used budget. */
function describeBudget(sidecar: StatusSource): RunStatus[] {
  const budgets = sidecar
    .limitStatuses(OWN_AGENT)
    .map(({ status }) => status)
    .filter(
      ({ rule }) => rule.shape.calendar && !rule.shadow && rule.per.every((part) => RUN_PARTS.has(part)),
    )
    .sort((a, b) => b.usedPercent - a.usedPercent);
  return budgets
    .filter(({ rule }) => rule.unit === budgets[0]?.rule.unit)
    .sort((a, b) => a.remaining - b.remaining)
    .slice(0, 1)
    .map(describeBalance);
}

function describeBalance({ rule, remaining, extra = 0, usedPercent }: LimitStatus): RunStatus {
  const { unit, shape, match, warnAt } = rule;
  const limit = describeAmount(unit, shape.capacity + extra);
  // Only the limit names the unit: "3 of 10 requests".
  const steps = Math.max(0, remaining);
  const [left] = unit === 'USD' ? [dollarColumn()(steps)] : describeAmount(unit, steps).split(' ');
  const period = shape.calendar?.period ?? 'Total';
  const when = PERIOD_WORDS[period] ?? ` this ${period.toLowerCase()}`;
  const isPartial = (match.models ?? match.upstreams ?? match.tools ?? match.when) !== undefined;
  return {
    text: `${left} of ${limit} left${when}${isPartial ? ` in ${ruleLabel(rule)}` : ''}`,
    isNearLimit: usedPercent >= (warnAt[0] ?? 100),
  };
}

/** Describes the most used window. An old reading is omitted, because the plan may have been used elsewhere since. */
function describePlan(sidecar: StatusSource, wallMs: number): RunStatus[] {
  return unexpired(toPlanRows(sidecar.plans()), wallMs)
    .filter((row) => !isStale(row, wallMs))
    .sort((a, b) => b.usedPercent - a.usedPercent)
    .slice(0, 1)
    .map((row) => ({
      text: `plan ${toPercentText(row.usedPercent)} used (${row.window})`,
      isNearLimit: row.ceilingPercent !== undefined && isNearCeiling(row, { percent: row.ceilingPercent }),
    }));
}
