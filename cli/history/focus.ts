// Exports usage in FOCUS 1.2, the FinOps Foundation's format for cost data (focus.finops.org).

import { UNKNOWN } from '../../core/call/call.ts';
import { toUsd } from '../../core/call/usd.ts';
import { toTimestamp } from '../../core/common/timestamp.ts';
import { parseColumn } from '../../core/history/custom-columns.ts';
import { CUSTOM_COLUMNS, NO_AMOUNTS, type UsageAmounts } from '../../core/history/hour-sum.ts';
import { type Now, parseSpan } from '../../core/history/time-span.ts';
import type { ReportGroup, ReportRow } from '../../core/history/usage-report.ts';
import { toCsv } from './csv.ts';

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
 * Formats rows as FOCUS CSV. `rows` must be grouped by FOCUS_GROUPS. Rows without allowed calls, tokens or cost are
 * omitted.
 */
export function toFocusCsv(rows: readonly ReportRow[], now: Now): string {
  const known = new Map<string, readonly string[]>();
  const boundsOf = (label: string) => known.getOrInsertComputed(label, () => toBounds(label, now));
  const charges = rows
    .filter(
      ({ amounts }) => amounts.calls + amounts.inputTokens + amounts.outputTokens + amounts.spendMicros > 0,
    )
    .map(({ values, amounts }) => Object.values(toCharge(values, amounts, boundsOf)));
  return toCsv([Object.keys(toCharge([], NO_AMOUNTS, () => [])), ...charges]);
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
