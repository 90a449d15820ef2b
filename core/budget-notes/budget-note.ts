// Decides when to send a model a note that its budget is nearly spent, and how much a call may reserve until then.
//
// Invariant under `reserve: Strict`: a call made before the note reserves at most half of the remaining budget. Its
// response becomes input to the next call, so the other half covers that call unless its tool results are unusually
// large.

import { LEARNED, TYPICAL } from '../call/cost.ts';
import type { Chain } from '../chain/chain.ts';
import { type CappedCall, largestCap, lowerOutput } from '../decide/output-cap.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Balance } from '../view/limit-status.ts';

/** The final response is never capped below this many tokens. */
const MIN_LAST_TOKENS = 1_024;

/** A budget with `tellModelAtPercent`, and its position in a call's chain. */
export type WatchedBudget = {
  readonly rule: LimitRule;
  readonly chain: Chain;
  readonly at: number;
  /** The balance before the call, or undefined while only the budget's owner knows it. */
  readonly balance: Balance | undefined;
};

/** What a note told the model: the budget's rule id and the number of units that were left. */
export type AnnouncedBudget = { readonly id: string; readonly left: number };

/**
 * - told: the request has the note.
 * - resumed: the request has a note that withdraws the earlier one.
 * - shadow: the budget is in mode Shadow.
 * - no-history: the request has no earlier response followed by a user message or a tool result.
 * - too-long: the last turn has too many items to read.
 * - not-accepted: with a note, the provider would reject this request, or later ones of its conversation.
 * - signed: a note about a plan ceiling would become part of signed reasoning.
 * - no-room: a budget denied the call before the model was told.
 */
export type NoteOutcome =
  'told' | 'resumed' | 'shadow' | 'no-history' | 'too-long' | 'not-accepted' | 'signed' | 'no-room';

/** Stands for the name and the id of a budget in a note about a plan ceiling. No limit can have this name. */
export const PLAN_CEILING = 'planCeilingPercent';

/** The outcome of a call's note, for the decision log. */
export type BudgetNote = {
  readonly outcome: NoteOutcome;
  /** The policy as `namespace/name`, and the name of the budget in it. Both are '' if it no longer applies. */
  readonly policy: string;
  readonly limit: string;
  /**
   * Whether the provider's signature on the model's reasoning also covers the note. If so, later requests must include
   * the note.
   */
  readonly isSigned: boolean;
};

/** Whether the budget has reached its threshold, or the next call might leave no room for a last response. */
export function isNearEnd(budget: WatchedBudget, call: CappedCall): boolean {
  const { rule, balance } = budget;
  if (balance === undefined) return false;
  const { left, capacity } = balance;
  if (100 * (capacity - left) >= capacity * (rule.tellModelAtPercent ?? 100)) return true;
  const { cost } = lowerOutput(call, call.output?.least ?? 0);
  return chargeOf(budget, cost) > allowanceOf(budget, call, left);
}

/**
 * Whether an earlier note is still accurate. It becomes outdated after a top-up or in a new period. A margin of one
 * call's cost keeps refunds from invalidating it.
 */
export function isStillTrue(announced: AnnouncedBudget, budget: WatchedBudget, call: CappedCall): boolean {
  const { rule, balance } = budget;
  return (
    rule.id === announced.id &&
    (balance?.left ?? 0) <= announced.left + (call.cost[LEARNED + rule.unitIndex] ?? 0)
  );
}

/**
 * Returns the call with its output cap lowered to leave enough budget for a final response. Only strict budgets lower
 * the cap.
 */
export function keepRoom<T extends CappedCall>(call: T, budget: WatchedBudget): T {
  const { chain, at, balance } = budget;
  if (balance === undefined || !chain.capped.includes(at) || isNearEnd(budget, call)) return call;
  const allowance = allowanceOf(budget, call, balance.left);
  return largestCap(call, call.output?.least ?? 0, (cost) => chargeOf(budget, cost) <= allowance);
}

/**
 * Lowers a call's output cap to fit the remaining budget. Used for the call that carries the note, which a strict
 * budget would otherwise deny if the agent's usual response no longer fits. `leastTokens` is the smallest cap that the
 * provider accepts.
 */
export function fitLastResponse<T extends CappedCall>(
  call: T,
  budget: WatchedBudget,
  leastTokens: number,
): T {
  const { chain, at, balance } = budget;
  if (balance === undefined || !chain.capped.includes(at)) return call;
  return largestCap(
    call,
    Math.max(leastTokens, MIN_LAST_TOKENS),
    (cost) => chargeOf(budget, cost) <= balance.left,
  );
}

/**
 * The maximum that a call may reserve before the note is sent. After the note, a model needs one call to save its work
 * and one to respond. A third typical call is set aside as a margin, because each call is larger than the previous one.
 */
function allowanceOf({ rule }: WatchedBudget, { cost }: CappedCall, left: number): number {
  const typical = cost[TYPICAL + rule.unitIndex] ?? 0;
  return rule.reserve === 'Strict' ? (left - typical) / 2 : left - 3 * typical;
}

function chargeOf({ chain, at }: WatchedBudget, cost: CappedCall['cost']): number {
  return cost[chain.chargeAt[at] ?? 0] ?? 0;
}
