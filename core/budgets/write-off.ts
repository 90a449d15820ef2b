// A write-off: the share of a budget that a lost sidecar held. It counts as spent, because the sidecar may have spent it.

import { isMap, isWhole } from '../common/plain-value.ts';
import type { BucketName } from '../key/durable-use.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import {
  type BudgetDone,
  type BudgetRecord,
  isDone,
  parseBudgetAction,
  parseBudgetResult,
} from './budget-action.ts';
import { partsOfRule } from './budget-name.ts';
import { toSearchWords } from './budget-search.ts';

/** A line of the history. It has the fields of a person's act, and `result.units` is the amount that was lost. */
export type WriteOff = {
  readonly act: {
    readonly kind: 'write-off';
    readonly id: string;
    readonly bucket: BucketName;
    readonly by: string;
    readonly reason: string;
    /** By the wall clock, as is the end of the period in which the amount counts as spent. */
    readonly atMs: number;
    readonly periodEndMs: number;
  };
  readonly result: BudgetDone;
};

/** A line of `budget history`. */
export type HistoryRecord = BudgetRecord | WriteOff;

export function isWriteOff(record: HistoryRecord): record is WriteOff {
  return record.act.kind === 'write-off';
}

/** Parses a write-off from JSON data; undefined if it is none. */
export function parseWriteOff(data: unknown): WriteOff | undefined {
  if (!isMap(data) || !isMap(data.act) || data.act.kind !== 'write-off') return undefined;
  const { periodEndMs } = data.act;
  const common = parseBudgetAction({ ...data.act, kind: 'reset' });
  const result = parseBudgetResult(data.result);
  if (common === undefined || result === undefined || !isDone(result) || !isWhole(periodEndMs))
    return undefined;
  return { act: { ...common, kind: 'write-off', periodEndMs }, result };
}

/** The id of the action that gives a write-off back. Because it is fixed, the amount is given back at most once. */
export function giveBackId({ act: action }: WriteOff): string {
  return `back-${action.id}`;
}

/**
 * The arguments of `flyball budget` that give a write-off back. Undefined if it is less than a second of compute time,
 * of which `budget add` takes whole seconds.
 */
export function toGiveBackWords(writeOff: WriteOff): string | undefined {
  const { bucket } = writeOff.act;
  const amount = toAmountOf(partsOfRule(bucket.ruleId).unit ?? 'Requests', writeOff.result.units);
  const whole = typeof amount === 'number' ? Math.floor(amount) : amount;
  return whole === 0 ? undefined : `add ${toSearchWords(bucket)} ${whole} --id ${giveBackId(writeOff)}`;
}
