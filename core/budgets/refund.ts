// The request to refund a whole incident, and its result. Both are sent over the wire.

import { isMap, isNonNegativeInteger, listOf } from '../common/plain-value.ts';
import { ACTION_ID, BUDGET_FAILURES } from './budget-action.ts';

/** With `namespace`, only the write-offs of that namespace are refunded. */
export type RefundRequest = {
  readonly incident: string;
  readonly namespace?: string | undefined;
  readonly by: string;
  readonly reason: string;
};

/**
 * The outcomes of a budget change, and three more.
 *
 * - denied: the user may not change the budget.
 * - reset: the key has been reset since, or may have been for being idle, so the write-off no longer counts.
 * - conflict: the key had too many newer changes. Nothing was changed, and a retry may succeed.
 */
const OUTCOMES = ['done', 'repeated', 'denied', 'reset', 'conflict', ...BUDGET_FAILURES] as const;
export type RefundOutcome = (typeof OUTCOMES)[number];

/** The write-offs of one budget that had the same outcome. `units` is the amount that was written off. */
export type RefundTotal = {
  readonly ruleId: string;
  readonly outcome: RefundOutcome;
  readonly keys: number;
  readonly units: number;
};

/** Parses a request from JSON data; undefined if it is invalid. */
export function parseRefundRequest(data: unknown): RefundRequest | undefined {
  if (!isMap(data)) return undefined;
  const { incident, namespace, by, reason } = data;
  if (typeof incident !== 'string' || !ACTION_ID.test(incident)) return undefined;
  if (namespace !== undefined && typeof namespace !== 'string') return undefined;
  return typeof by === 'string' && typeof reason === 'string'
    ? { incident, namespace, by, reason }
    : undefined;
}

/** Parses a result from JSON data; undefined if any part of it is invalid. */
export function parseRefundTotals(data: unknown): RefundTotal[] | undefined {
  const totals = listOf(data).filter(isRefundTotal);
  return Array.isArray(data) && totals.length === data.length ? totals : undefined;
}

function isRefundTotal(data: unknown): data is RefundTotal {
  return (
    isMap(data) &&
    typeof data.ruleId === 'string' &&
    OUTCOMES.some((known) => known === data.outcome) &&
    [data.keys, data.units].every(isNonNegativeInteger)
  );
}
