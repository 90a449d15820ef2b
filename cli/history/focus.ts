// Exports usage in FOCUS 1.2, the FinOps Foundation's format for cost data (focus.finops.org).

import { UNKNOWN } from '../../core/call/call.ts';
import { toUsd } from '../../core/call/usd.ts';
import { toTimestamp } from '../../core/common/timestamp.ts';
import { parseColumn } from '../../core/history/custom-columns.ts';
import { CUSTOM_COLUMNS, NO_AMOUNTS, type UsageAmounts } from '../../core/history/hour-sum.ts';
import { type NamedSpan, type Now, parseSpan, spanAt } from '../../core/history/time-span.ts';
import type { HistoryQuery, HistoryRow } from '../../core/history/usage-history.ts';
import { type ReportGroup, type ReportRow, toReport } from '../../core/history/usage-report.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { Terminal } from '../command/command.ts';
import { toCsv } from './csv.ts';
import { type HistorySource, openSource } from './history-source.ts';

/** The dimensions by which usage is grouped. Each combination of values becomes one FOCUS charge. */
export const FOCUS_GROUPS: readonly ReportGroup[] = [
  'day',
  'namespace',
  'agent',
  'user',
  'upstream',
  'model',
  'tool',
  ...CUSTOM_COLUMNS,
];

/**
 * Prints the usage that `query` selects as FOCUS CSV. It reads and writes one day at a time, so its memory does not grow
 * with the period. Stops early if standard output is closed.
 *
 * @throws Problem if the source fails. If anything has been printed by then, the output ends in a line that is not valid CSV.
 */
export async function printFocus(
  source: HistorySource,
  query: HistoryQuery,
  now: Now,
  terminal: Terminal,
): Promise<void> {
  await using history = await openSource(source);
  const days = toDays(await history.query({ ...query, by: ['hourMs'] }), now);
  terminal.out(toCsv([Object.keys(toCharge([], NO_AMOUNTS, () => []))]));
  for (const { label, fromMs, toMs } of days) {
    const span = { fromMs: Math.max(fromMs, query.fromMs), toMs: Math.min(toMs, query.toMs) };
    try {
      const rows = toReport(await history.query({ ...query, ...span }), FOCUS_GROUPS, now.timeZone);
      terminal.out(toCharges(rows, now));
    } catch (error) {
      // A pipeline may ignore the exit code. The quote is never closed, so that a CSV parser rejects the file.
      terminal.out(`"error: this export is incomplete: it ends before ${label}\r\n`);
      const { code, message } = toProblem(error);
      throw new Problem(code, `the export is incomplete: failed to read ${label}: ${message}`, error);
    }
    if ((await terminal.flushOut?.()) === false) return;
  }
}

/** The days that contain these hours, in order. */
function toDays(hours: readonly HistoryRow[], { timeZone }: Now): NamedSpan[] {
  const days: NamedSpan[] = [];
  for (const wallMs of hours.map(({ hourMs = 0 }) => hourMs).sort((a, b) => a - b))
    if (wallMs >= (days.at(-1)?.toMs ?? wallMs)) days.push(spanAt('day', { wallMs, timeZone }));
  return days;
}

/** Formats rows that are grouped by FOCUS_GROUPS. Rows without allowed calls, tokens or cost are omitted. */
function toCharges(rows: readonly ReportRow[], now: Now): string {
  const known = new Map<string, readonly string[]>();
  const boundsOf = (label: string) => known.getOrInsertComputed(label, () => toBounds(label, now));
  const charges = rows
    .filter(
      ({ amounts }) => amounts.calls + amounts.inputTokens + amounts.outputTokens + amounts.spendMicros > 0,
    )
    .map(({ values, amounts }) => Object.values(toCharge(values, amounts, boundsOf)));
  return toCsv(charges);
}

function toBounds(label: string, now: Now): readonly string[] {
  const { fromMs = 0, toMs = 0 } = parseSpan(label, now) ?? {};
  return [toTimestamp(fromMs), toTimestamp(toMs)];
}

function toCharge(
  [
    day = '',
    namespace = '',
    agent = '',
    user = '',
    upstream = '',
    model = '',
    tool = '',
    ...custom
  ]: readonly string[],
  {
    calls,
    inputTokens,
    outputTokens,
    spendMicros,
    guessedMicros,
    subscriptionMicros,
    unpricedCalls,
  }: UsageAmounts,
  boundsOf: (label: string) => readonly string[],
): Record<string, string> {
  const [ChargePeriodStart = '', ChargePeriodEnd = ''] = boundsOf(day);
  const [BillingPeriodStart = '', BillingPeriodEnd = ''] = boundsOf(day.slice(0, 7));
  const [cost, tokens, isModel] = [toUsd(spendMicros), inputTokens + outputTokens, model !== UNKNOWN];
  const [quantity, unit] = tokens > 0 ? [String(tokens), 'Tokens'] : [String(calls), 'Requests'];
  const tags = Object.entries({ agent, user }).filter(([, value]) => value !== UNKNOWN);
  return {
    BillingPeriodStart,
    BillingPeriodEnd,
    ChargePeriodStart,
    ChargePeriodEnd,
    BilledCost: cost,
    EffectiveCost: cost,
    ListCost: cost,
    ContractedCost: cost,
    BillingCurrency: 'USD',
    BillingAccountId: upstream,
    BillingAccountName: upstream,
    SubAccountId: namespace,
    SubAccountName: namespace,
    ProviderName: upstream,
    PublisherName: upstream,
    InvoiceIssuerName: upstream,
    ServiceCategory: isModel ? 'AI and Machine Learning' : 'Other',
    ServiceName: isModel ? model : tool,
    ResourceId: `${namespace}/${agent}`,
    ResourceName: agent,
    ResourceType: 'Agent',
    ChargeCategory: 'Usage',
    ChargeClass: '',
    ChargeFrequency: 'Usage-Based',
    ChargeDescription: `Calls of ${agent} to ${isModel ? model : tool}`,
    ConsumedQuantity: quantity,
    ConsumedUnit: unit,
    PricingQuantity: quantity,
    PricingUnit: unit,
    Tags: JSON.stringify(Object.assign(Object.fromEntries(tags), ...custom.map(parseColumn))),
    x_Calls: String(calls),
    x_InputTokens: String(inputTokens),
    x_OutputTokens: String(outputTokens),
    x_GuessedCost: toUsd(guessedMicros),
    x_SubscriptionCost: toUsd(subscriptionMicros),
    x_UnpricedCalls: String(unpricedCalls),
  };
}
