// A write-off: units of a budget that count as spent as a precaution, although no call is known to have used them.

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

/** Why units were written off. */
export const WRITE_OFF_CAUSES = [
  'sidecar-lost',
  'sidecar-restart',
  'owner-change',
  'restore',
  'cluster-lost',
] as const;
export type WriteOffCause = (typeof WRITE_OFF_CAUSES)[number];

/** A line of the history. It has the fields of a person's act, and `result.units` is the amount that was lost. */
export type WriteOff<Cause extends string = WriteOffCause> = {
  readonly act: {
    readonly kind: 'write-off';
    readonly id: string;
    readonly cause: Cause;
    readonly bucket: BucketName;
    readonly by: string;
    readonly reason: string;
    /** By the wall clock, as is the end of the period in which the amount counts as spent. */
    readonly atMs: number;
    readonly periodEndMs: number;
  };
  readonly result: BudgetDone;
};

/** A line of `budget history`. A later version may have written it, with a cause that this one does not know. */
export type HistoryRecord = BudgetRecord | WriteOff<string>;

/** The reason of a write-off. `holder` is the name of the sidecar or cluster, if the units were those of one. */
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

/** Parses a write-off from JSON data; undefined if it is none. */
export function parseWriteOff(data: unknown): WriteOff<string> | undefined {
  if (!isMap(data) || !isMap(data.act) || data.act.kind !== 'write-off') return undefined;
  const { periodEndMs, cause: given } = data.act;
  const common = parseBudgetAction({ ...data.act, kind: 'reset' });
  const result = parseBudgetResult(data.result);
  if (common === undefined || result === undefined || !isDone(result) || !isWhole(periodEndMs))
    return undefined;
  // Earlier versions wrote off only the shares of lost sidecars.
  const cause = typeof given === 'string' ? given : 'sidecar-lost';
  return { act: { ...common, kind: 'write-off', cause, periodEndMs }, result };
}

/** The id of the action that gives a write-off back. Because it is fixed, the amount is given back at most once. */
export function giveBackId({ act: action }: WriteOff<string>): string {
  return `back-${action.id}`;
}

/**
 * The arguments of `flyball budget` that give a write-off back. Undefined if it is less than a second of compute time,
 * of which `budget add` takes whole seconds.
 */
export function toGiveBackWords(writeOff: WriteOff<string>): string | undefined {
  const { bucket } = writeOff.act;
  const amount = toAmountOf(partsOfRule(bucket.ruleId).unit ?? 'Requests', writeOff.result.units);
  const whole = typeof amount === 'number' ? Math.floor(amount) : amount;
  return whole === 0
    ? undefined
    : `add ${toSearchWords(bucket, 'name')} ${whole} --id ${giveBackId(writeOff)}`;
}
