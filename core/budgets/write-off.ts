// A write-off: units of a budget that count as spent as a precaution, although no call is known to have used them.

import { isMap, isNonNegativeInteger } from '../common/plain-value.ts';
import type { BucketName } from '../key/durable-usage.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import {
  type BudgetDone,
  type BudgetRecord,
  isDone,
  parseBudgetAction,
  parseBudgetResult,
  parseIncident,
} from './budget-action.ts';
import { partsOfRule } from './budget-name.ts';
import { toSearchWords } from './budget-search.ts';

/** Why units were written off. */
export const WRITE_OFF_CAUSES = [
  'sidecar-lost',
  'sidecar-restart',
  'owner-change',
  'restore',
  'cluster-lost',
] as const;
export type WriteOffCause = (typeof WRITE_OFF_CAUSES)[number];

/** A history entry with the same fields as a manual action. `result.units` is the amount written off. */
export type WriteOff<Cause extends string = WriteOffCause> = {
  readonly act: {
    readonly kind: 'write-off';
    readonly id: string;
    readonly cause: Cause;
    readonly bucket: BucketName;
    readonly by: string;
    readonly reason: string;
    /**
     * Wall-clock times. `atMs` is when the units were written off. `periodEndMs` is the end of the budget period that
     * they were charged to.
     */
    readonly atMs: number;
    readonly periodEndMs: number;
  };
  readonly result: BudgetDone;
  /** The id of its incident. It is not stored. */
  readonly incident?: string | undefined;
};

/**
 * A line of `budget history`. The cause may be any string, because a newer Flyball version may have written a cause
 * that this version does not recognize.
 */
export type HistoryRecord = BudgetRecord | WriteOff<string>;

/** Formats the reason for a write-off. `holder` is the sidecar or cluster that had leased the units, if any. */
export function toWriteOffReason(cause: WriteOffCause, holder: string | undefined): string {
  const sidecar = holder === undefined ? 'a sidecar' : `the sidecar ${holder}`;
  return {
    'sidecar-lost': `${sidecar} is lost`,
    'sidecar-restart': `${sidecar} restarted`,
    'owner-change': 'the exact usage was lost when the owner changed',
    restore: 'a backup was restored',
    'cluster-lost': `the cluster ${holder} lost its data or was removed`,
  }[cause];
}

export function isWriteOff(record: HistoryRecord): record is WriteOff<string> {
  return record.act.kind === 'write-off';
}

/** Parses a write-off from JSON data; undefined if it is invalid. */
export function parseWriteOff(data: unknown): WriteOff<string> | undefined {
  if (!isMap(data) || !isMap(data.act) || data.act.kind !== 'write-off') return undefined;
  const { periodEndMs, cause: given } = data.act;
  const common = parseBudgetAction({ ...data.act, kind: 'reset' });
  const result = parseBudgetResult(data.result);
  if (common === undefined || result === undefined || !isDone(result) || !isNonNegativeInteger(periodEndMs))
    return undefined;
  // Earlier versions wrote off only the shares of lost sidecars.
  const cause = typeof given === 'string' ? given : 'sidecar-lost';
  return { act: { ...common, kind: 'write-off', cause, periodEndMs }, result, ...parseIncident(data) };
}

/**
 * Returns why a write-off no longer counts against its budget, or undefined if it still does. `rules` are the ids of
 * the active budgets. An edit that restarts a budget changes its id, even if the budget keeps its name.
 */
export function whyNotCounted(
  { act: action }: WriteOff<string>,
  wallMs: number,
  rules: ReadonlySet<string>,
): 'expired' | 'unknown' | undefined {
  if (wallMs >= action.periodEndMs) return 'expired';
  return rules.has(action.bucket.ruleId) ? undefined : 'unknown';
}

/** The id of the action that refunds a write-off. It is deterministic, so the amount is refunded at most once. */
export function giveBackId({ act: action }: WriteOff<string>): string {
  return `back-${action.id}`;
}

/**
 * Returns the `flyball budget` arguments that refund a write-off. Returns undefined for less than a second of compute
 * time, because `budget add` only accepts whole seconds.
 */
export function toGiveBackWords(writeOff: WriteOff<string>): string | undefined {
  const { bucket } = writeOff.act;
  const amount = toAmountOf(partsOfRule(bucket.ruleId).unit ?? 'Requests', writeOff.result.units);
  const whole = typeof amount === 'number' ? Math.floor(amount) : amount;
  return whole === 0
    ? undefined
    : `add ${toSearchWords(bucket, 'name')} ${whole} --id ${giveBackId(writeOff)}`;
}
