// Parses a client's report on a tool that it ran itself, and computes the charge.

import { type CallCost, STRENGTHS } from '../../../core/call/cost.ts';
import { countedTokens } from '../../../core/call/counted-tokens.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import { actualOf } from '../../../core/decide/settlement.ts';
import type { MeteredTool } from '../../protocol/meter/tool-meter.ts';
import type { CallFacts, ReportedCharge } from '../../protocol/protocol.ts';

const OUTCOMES = ['complete', 'failed', 'cancelled'] as const;
const AMOUNTS = ['computeMs', 'costUsd', 'inputTokens', 'outputTokens'] as const;

/** Maximum amount, chosen so that sums in micro-dollars stay exact in a double. */
const MAX_AMOUNT = 1e9;

/**
 * How a call ended, and what it used. If `computeMs` is absent, the run time is the time for which the reservation was
 * open.
 */
export type ToolReport = { readonly outcome: (typeof OUTCOMES)[number] } & {
  readonly [Name in (typeof AMOUNTS)[number]]?: number | undefined;
};

/** Parses a report; unknown fields are ignored. If it is invalid, returns an error message. */
export function parseToolReport(text: string): ToolReport | string {
  const json = parseJsonText(text);
  if (!isMap(json) || !OUTCOMES.some((outcome) => outcome === json.outcome))
    return 'The report must be a JSON object of at most 1 KiB whose outcome is complete, failed or cancelled.';
  const wrong = AMOUNTS.find((name) => json[name] !== undefined && !isAmount(json[name]));
  if (wrong !== undefined) return `${wrong} must be a number from 0 to ${MAX_AMOUNT}, or be omitted.`;
  return json as ToolReport; // The cast is safe because every field was validated above.
}

/** Whether a client may declare or report this amount. */
export function isAmount(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && value <= MAX_AMOUNT;
}

/**
 * Returns the cost of a tool call, including the price that its client declared. Returns undefined if this is not a
 * tool call.
 */
export function toolCostOf(tool: MeteredTool | undefined, { costUsd }: CallFacts): CallCost | undefined {
  if (tool === undefined || costUsd === undefined) return tool?.cost;
  const cost = Array.from(tool.cost);
  for (const block of STRENGTHS) cost[block + UNIT_INDEX.USD] = toMicros(costUsd);
  return cost;
}

/** Whether the call's client may report a cost, but has declared none. */
export function isCostUndeclared({ reported, costUsd }: CallFacts): boolean {
  return reported !== undefined && costUsd === undefined;
}

function toMicros(usd: number): number {
  return Math.round(usd * 1e6);
}

/** Computes the charge for one tool call from its report. `ranMs` is how long its reservation was open. */
export function toReportedCharge(report: ToolReport, ranMs: number): ReportedCharge {
  const { computeMs = ranMs, costUsd, inputTokens, outputTokens } = report;
  const usage = {
    inputTokens: Math.ceil(inputTokens ?? 0),
    cacheReadTokens: 0,
    cacheWriteTokens: 0,
    outputTokens: Math.ceil(outputTokens ?? 0),
  };
  const spendMicros = costUsd === undefined ? undefined : toMicros(costUsd);
  const actual = actualOf({ kind: 'used', tokens: countedTokens(usage), spendMicros });
  actual[UNIT_INDEX.ToolCalls] = 1;
  actual[UNIT_INDEX.ComputeSeconds] = computeMs;
  return { actual, usage: (inputTokens ?? outputTokens) === undefined ? undefined : usage, spendMicros };
}
