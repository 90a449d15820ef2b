// Computes the cost of a call from the amounts that its caller declares.

import type { Call } from '../../core/call/call.ts';
import {
  type CallCost,
  createModelCost,
  createRequestCost,
  LEARNED,
  type Metering,
  STRENGTHS,
  STRICT,
  TYPICAL,
} from '../../core/call/cost.ts';
import type { TokenEstimate } from '../../core/call/token-estimate.ts';
import { UNIT_INDEX } from '../../core/call/unit.ts';
import type { Price } from '../../core/price/price.ts';
import { spendOf } from '../../core/price/spend.ts';

/** The amounts that a caller declares for a call. Each is undefined if it is not given. */
export type DeclaredAmounts = {
  readonly inputTokens: number | undefined;
  readonly maxOutputTokens: number | undefined;
  readonly computeMs: number | undefined;
  readonly costMicros: number | undefined;
  /** The amounts are estimates, so they never make a call too large. */
  readonly estimated: boolean;
};

/** The cost of a call, and how completely it is metered. `costMicros` is undefined if the price is unknown. */
export type DeclaredCost = {
  readonly cost: CallCost;
  readonly metering: Metering;
  readonly costMicros: number | undefined;
};

const COUNTED: DeclaredCost = { cost: createRequestCost(), metering: 'complete', costMicros: undefined };

/**
 * The cost of one request, one slot and the declared amounts. A tool call also costs `tool`. A model call that does not
 * declare its tokens cannot be metered.
 */
export function toDeclaredCost(
  kind: Call['kind'],
  declared: DeclaredAmounts,
  price: Price | undefined,
  tool: CallCost | undefined,
): DeclaredCost {
  if (declaresNothing(declared)) {
    if (tool !== undefined) return { ...COUNTED, cost: tool };
    return kind === 'LLM' ? { ...COUNTED, metering: 'unreadable' } : COUNTED;
  }
  const estimate = toEstimate(declared);
  const spend = declared.costMicros === undefined ? price && spendOf(price, estimate) : exactly(declared);
  const cost = withTool(createModelCost(estimate, spend), declared.computeMs, tool);
  return { cost, metering: meteringOf(kind, declared, spend !== undefined), costMicros: spend?.learned };
}

function declaresNothing({ inputTokens, maxOutputTokens, computeMs, costMicros }: DeclaredAmounts): boolean {
  return (inputTokens ?? maxOutputTokens ?? computeMs ?? costMicros) === undefined;
}

/** Adds a tool's cost: one tool call, and the declared compute time or else the expected one. */
function withTool(model: CallCost, computeMs: number | undefined, tool: CallCost | undefined): CallCost {
  if (computeMs === undefined && tool === undefined) return model;
  const cost = Array.from(model);
  for (const block of STRENGTHS) {
    for (const unit of [UNIT_INDEX.ToolCalls, UNIT_INDEX.ComputeSeconds])
      cost[block + unit] = tool?.[block + unit] ?? 0;
  }
  if (computeMs !== undefined) {
    for (const block of [LEARNED, STRICT, TYPICAL]) cost[block + UNIT_INDEX.ComputeSeconds] = computeMs;
  }
  return cost;
}

function meteringOf(kind: Call['kind'], declared: DeclaredAmounts, hasSpend: boolean): Metering {
  if (kind !== 'LLM') return 'complete';
  if (declared.inputTokens === undefined || declared.maxOutputTokens === undefined) return 'unreadable';
  return hasSpend ? 'complete' : 'without-price';
}

function toEstimate({ inputTokens = 0, maxOutputTokens = 0, estimated }: DeclaredAmounts): TokenEstimate {
  const declared = { input: inputTokens, cacheReads: 0, output: maxOutputTokens };
  const known = { input: estimated ? 0 : inputTokens, cacheReads: 0, output: 0 };
  return {
    learned: declared,
    typical: declared,
    strict: declared,
    known,
    prompt: known,
    outputBounded: !estimated,
  };
}

function exactly({ costMicros = 0, estimated }: DeclaredAmounts): ReturnType<typeof spendOf> {
  const known = estimated ? 0 : costMicros;
  return {
    learned: costMicros,
    typical: costMicros,
    strict: costMicros,
    knownLearned: known,
    knownStrict: known,
  };
}
