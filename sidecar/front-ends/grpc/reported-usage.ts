// Computes what a call is charged when its reservation ends, from the client's report.

import { LEARNED, writeInput, writeTotals } from '../../../core/call/cost.ts';
import { countedTokens } from '../../../core/call/counted-tokens.ts';
import { LEAST_AMOUNT } from '../../../core/call/least-cost.ts';
import { type CostVector, createCostVector, UNIT_INDEX } from '../../../core/call/unit.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { actualOf } from '../../../core/decide/settlement.ts';
import { costMicros } from '../../../core/prices/bill.ts';
import { isGuess, type Price } from '../../../core/prices/price.ts';
import type { Usage as UsageMessage } from '../../../proto/gen/flyball/v1/call_pb.ts';
import type { CallOutcome } from '../../call/call-observer.ts';
import type { Prices } from '../../protocol/meter/prices.ts';
import type { FieldProblems } from './field-problems.ts';
import type { Reservation, ReservedAmounts } from './reservation.ts';

/** How a call ended, according to its client. */
export type ReportedOutcome = 'complete' | 'failed' | 'not-sent';

/** The final charge of a call, and the usage from which it was computed. */
export type ReportedUsage = {
  readonly outcome: CallOutcome;
  /** The amounts by unit; NaN means "as reserved". If undefined, all units are charged as reserved. */
  readonly actual: CostVector | undefined;
  readonly usage: Usage | undefined;
  readonly spendMicros: number | undefined;
  readonly isPriceGuessed?: boolean | undefined;
  /** True if the client omitted an amount that it could have reported, so the reserved amount is charged. */
  readonly estimated: boolean;
};

const OUTCOME_OF: Readonly<Record<ReportedOutcome, CallOutcome>> = {
  complete: 'complete',
  failed: 'upstream-failed',
  'not-sent': 'client-abort',
};

/** Validates the amounts of a report. */
export function checkUsage(usage: UsageMessage | undefined, problems: FieldProblems): void {
  problems.amount('usage.input_tokens', usage?.inputTokens);
  problems.amount('usage.cache_read_tokens', usage?.cacheReadTokens);
  problems.amount('usage.cache_write_tokens', usage?.cacheWriteTokens);
  problems.amount('usage.output_tokens', usage?.outputTokens);
  problems.amount('usage.compute_ms', usage?.computeMs);
  problems.amount('usage.cost_micros', usage?.costMicros);
}

/** The charge for a call whose client sent no report: the reserved amount of every unit. */
export function asReserved(
  { reserved, allowed }: Pick<Reservation, 'reserved' | 'allowed'>,
  outcome: CallOutcome,
): ReportedUsage {
  const { inputTokens, outputTokens, costMicros: spendMicros } = reserved;
  const isMetered = isTokenCall(reserved);
  return {
    outcome,
    actual: undefined,
    usage: isMetered ? usageOf(inputTokens ?? 0, outputTokens ?? 0) : undefined,
    spendMicros,
    isPriceGuessed: allowed.call.isPriceGuessed,
    estimated: isMetered || spendMicros !== undefined,
  };
}

/**
 * Returns the amounts to charge. A call that has neither declared nor reported a cost is charged no dollars, even if the
 * sidecar has reserved the smallest amount for it (sidecar/steps/undeclared-costs.ts).
 */
export function toCharged(
  { allowed }: Pick<Reservation, 'allowed'>,
  { actual, spendMicros }: ReportedUsage,
): CostVector | undefined {
  const isRefunded =
    spendMicros === undefined && allowed.decided.charged?.cost[LEARNED + UNIT_INDEX.USD] === LEAST_AMOUNT;
  return isRefunded ? (actual ?? computeOnlyCost(Number.NaN)).with(UNIT_INDEX.USD, 0) : actual;
}

/** A client's report of how its call ended. */
export type ClientReport = {
  readonly outcome: ReportedOutcome;
  readonly usage: UsageMessage | undefined;
  /** Milliseconds since the call was allowed. */
  readonly ranMs: number;
};

/**
 * Computes the charge from the client's report. A failed call that reports no usage is charged only for the call
 * itself, plus the run time if it is a tool call.
 */
export function toReportedUsage(
  reservation: Pick<Reservation, 'reserved' | 'allowed' | 'tool'>,
  report: ClientReport,
  prices: Prices,
): ReportedUsage {
  const { outcome, usage, ranMs } = report;
  if (outcome === 'not-sent') return withoutUsage(outcome, actualOf({ kind: 'unsent' }));
  if (outcome === 'complete') reservation.tool?.ran(ranMs);
  if (usage !== undefined) return fromUsage(reservation, { outcome, usage, ranMs }, prices);
  if (outcome === 'failed')
    return withoutUsage(outcome, actualOf(reservation.tool ? { kind: 'ran', ranMs } : { kind: 'failed' }));
  const asIs = asReserved(reservation, 'complete');
  return reservation.tool === undefined ? asIs : { ...asIs, actual: computeOnlyCost(ranMs) };
}

function fromUsage(
  { reserved, allowed, tool }: Pick<Reservation, 'reserved' | 'allowed' | 'tool'>,
  { outcome, usage: reportedUsage, ranMs }: ClientReport & { readonly usage: UsageMessage },
  prices: Prices,
): ReportedUsage {
  const hasInput = inputFields(reportedUsage).some((tokens) => tokens !== undefined);
  const hasOutput = reportedUsage.outputTokens !== undefined;
  const hasTokens = hasInput || hasOutput;
  const usage = toUsage(reportedUsage, hasInput, reserved);
  const spend = toSpend(
    reportedUsage,
    hasTokens ? prices.of(allowed.call.model, { wallMs: prices.wallMs(ranMs) }) : undefined,
    usage,
  );
  const counted = countedTokens(usage);
  const actual = computeOnlyCost(computeOf(reportedUsage, tool === undefined ? Number.NaN : ranMs));
  if (hasInput) writeInput(actual, 0, counted);
  if (hasOutput) actual[UNIT_INDEX.OutputTokens] = counted.output;
  if (hasTokens) writeTotals(actual, 0, counted, counted.output);
  actual[UNIT_INDEX.USD] = spend?.spendMicros ?? Number.NaN;
  const isMetered = hasTokens || isTokenCall(reserved);
  return {
    outcome: OUTCOME_OF[outcome],
    actual,
    usage: isMetered ? usage : undefined,
    ...(spend ?? { spendMicros: reserved.costMicros, isPriceGuessed: allowed.call.isPriceGuessed }),
    estimated: isMetered && !(hasInput && hasOutput),
  };
}

function computeOf({ computeMs }: UsageMessage, otherwise: number): number {
  return computeMs === undefined ? otherwise : Number(computeMs);
}

/** A cost with only the compute time set. All other units are NaN, and so are charged as reserved. */
function computeOnlyCost(computeMs: number): CostVector {
  const actual = createCostVector();
  actual.fill(Number.NaN);
  actual[UNIT_INDEX.ComputeSeconds] = computeMs;
  return actual;
}

function inputFields(report: UsageMessage): readonly (bigint | undefined)[] {
  return [report.inputTokens, report.cacheReadTokens, report.cacheWriteTokens];
}

/** The reported tokens. Unreported ones are taken from the reservation. */
function toUsage(report: UsageMessage, hasInput: boolean, reserved: ReservedAmounts): Usage {
  return {
    inputTokens: hasInput ? Number(report.inputTokens ?? 0) : (reserved.inputTokens ?? 0),
    cacheReadTokens: Number(report.cacheReadTokens ?? 0),
    cacheWriteTokens: Number(report.cacheWriteTokens ?? 0),
    outputTokens: Number(report.outputTokens ?? reserved.outputTokens ?? 0),
  };
}

function toSpend(
  report: UsageMessage,
  price: Price | undefined,
  usage: Usage,
): Pick<ReportedUsage, 'spendMicros' | 'isPriceGuessed'> | undefined {
  if (report.costMicros !== undefined) return { spendMicros: Number(report.costMicros) };
  return price && { spendMicros: costMicros(price, usage), isPriceGuessed: isGuess(price, undefined) };
}

function isTokenCall({ inputTokens, outputTokens }: ReservedAmounts): boolean {
  return inputTokens !== undefined || outputTokens !== undefined;
}

function withoutUsage(outcome: ReportedOutcome, actual: CostVector): ReportedUsage {
  return {
    outcome: OUTCOME_OF[outcome],
    actual,
    usage: undefined,
    spendMicros: undefined,
    estimated: false,
  };
}

function usageOf(inputTokens: number, outputTokens: number): Usage {
  return { inputTokens, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens };
}
