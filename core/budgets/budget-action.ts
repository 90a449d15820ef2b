// Manual actions on one key of a budget: add, reset and undo. Actions and results are persisted and sent over the wire.

import { isMap, isNonNegativeInteger } from '../common/plain-value.ts';
import type { BucketName } from '../key/durable-usage.ts';
import { parseBucketName } from './budget-name.ts';

/** The format of an action's id. */
export const ACTION_ID = /^[\w.:-]{1,64}$/;

/** A manual change to a budget. Amounts are integers in the unit's smallest denomination, such as micro-dollars. */
export type BudgetChange =
  | { readonly kind: 'add'; readonly units: number }
  /** Adds enough units to make the full limit available again. */
  | { readonly kind: 'reset' }
  /** Revokes the unspent units that were added by the action whose id is `of`. */
  | { readonly kind: 'undo'; readonly of: string };

/** A budget change that applies to the period containing `atMs`. `id` is the idempotency key. */
export type BudgetAction = BudgetChange & {
  readonly id: string;
  readonly bucket: BucketName;
  readonly by: string;
  readonly reason: string;
  /** Wall-clock time. */
  readonly atMs: number;
};

/** The status of a budget for one key. `spent` may exceed `limit`. `left` excludes open reservations. */
export type BudgetFigures = {
  readonly limit: number;
  readonly extra: number;
  readonly spent: number;
  readonly left: number;
};

/**
 * Reasons why an action had no effect.
 *
 * - unknown: no such budget is active.
 * - forbidden: the budget's limit is 0, which no amount overrides.
 * - at-hub: the budget spans all clusters, so only the hub changes it.
 * - overflow: there was no room for a separate bucket for the key.
 * - too-large: the total could not be counted exactly.
 * - expired: the action is from an earlier period, or older than the actions that are remembered.
 * - no-such-act: an undo names no action of this period.
 * - spent: nothing is left of the amount to undo.
 * - id-in-use: the id belongs to a change of another budget or key.
 * - pending: the action is not saved yet, and may still take effect. Retry it with the same id.
 */
export const BUDGET_FAILURES = [
  'unknown',
  'forbidden',
  'at-hub',
  'overflow',
  'too-large',
  'expired',
  'no-such-act',
  'spent',
  'id-in-use',
  'pending',
] as const;
export type BudgetFailure = (typeof BUDGET_FAILURES)[number];

/**
 * The result of an action that was applied and saved. The outcome is `repeated` if that had already happened earlier.
 * `units` is the amount added or revoked.
 */
export type BudgetDone = BudgetFigures & { readonly outcome: 'done' | 'repeated'; readonly units: number };

export type BudgetResult = BudgetDone | { readonly outcome: BudgetFailure };

/** One record of the budget history. `incident` is set if the action is part of the refund of that incident. */
export type BudgetRecord = {
  readonly act: BudgetAction;
  readonly result: BudgetResult;
  readonly incident?: string | undefined;
};

/** True if the action is applied and saved. */
export function isDone(result: BudgetResult): result is BudgetDone {
  return result.outcome === 'done' || result.outcome === 'repeated';
}

/** Parses an action from JSON data; undefined if it is invalid. */
export function parseBudgetAction(data: unknown): BudgetAction | undefined {
  if (!isMap(data)) return undefined;
  const { id, by, reason, atMs } = data;
  const [change, bucket] = [parseChange(data), parseBucketName(data.bucket)];
  if (change === undefined || bucket === undefined || !isId(id) || !isNonNegativeInteger(atMs))
    return undefined;
  return typeof by === 'string' && typeof reason === 'string'
    ? { ...change, id, bucket, by, reason, atMs }
    : undefined;
}

/** Parses a result from JSON data; undefined if it is invalid. */
export function parseBudgetResult(data: unknown): BudgetResult | undefined {
  if (!isMap(data)) return undefined;
  const { outcome, units, limit, extra, spent, left } = data;
  const failure = BUDGET_FAILURES.find((known) => known === outcome);
  if (failure !== undefined) return { outcome: failure };
  if (outcome !== 'done' && outcome !== 'repeated') return undefined;
  const isRead =
    isNonNegativeInteger(units) &&
    isNonNegativeInteger(limit) &&
    isNonNegativeInteger(extra) &&
    isNonNegativeInteger(spent) &&
    isNonNegativeInteger(left);
  return isRead ? { outcome, units, limit, extra, spent, left } : undefined;
}

/** Parses a line of the history from JSON data; undefined if it is invalid. */
export function parseBudgetRecord(data: unknown): BudgetRecord | undefined {
  if (!isMap(data)) return undefined;
  const [action, result] = [parseBudgetAction(data.act), parseBudgetResult(data.result)];
  return action && result && { act: action, result, ...parseIncident(data) };
}

/** Parses the optional field `incident` of a record. */
export function parseIncident({ incident }: Readonly<Record<string, unknown>>): { incident?: string } {
  return isId(incident) ? { incident } : {};
}

function parseChange({ kind, units, of }: Readonly<Record<string, unknown>>): BudgetChange | undefined {
  if (kind === 'add') return isNonNegativeInteger(units) && units > 0 ? { kind, units } : undefined;
  if (kind === 'undo') return isId(of) ? { kind, of } : undefined;
  return kind === 'reset' ? { kind } : undefined;
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && ACTION_ID.test(value);
}
