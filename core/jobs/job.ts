// A job whose cost is known only after the call that started it has ended: a background response or a batch.
//
// Its calls are charged an estimate immediately. The stored job records where, so that whichever process sees the real
// usage can correct those charges:
//
//   charged = estimate + correction = actual usage
//
// The two are independent, so it does not matter whether the correction arrives before the estimate is settled.

import type { Correction } from '../budgets/correction.ts';
import type { Call, CustomValues } from '../call/call.ts';
import { toAmount } from '../call/cost.ts';
import type { ModelUsage } from '../call/other-models.ts';
import type { CostVector } from '../call/unit.ts';
import { actualOfGroup, type ModelGroup } from '../decide/model-groups.ts';
import type { BucketName } from '../key/durable-usage.ts';

/** The version of stored jobs, notes and corrections. */
export const JOB_FORMAT = 1;

/** Maximum number of open jobs per namespace or state folder. The same limit applies to the notes in a `JobStore`. */
export const MAX_OPEN_JOBS = 4_096;

/** After this long, an open job may be closed and charged its estimate. */
export const JOB_LIFETIME_MS = 7 * 86_400_000;

/** After this long, an unprocessed job or correction is deleted. */
export const ABANDONED_MS = 90 * 86_400_000;

/** How long a note is kept. Matches OpenAI's retention of batch input files. */
export const NOTE_LIFETIME_MS = 30 * 86_400_000;

/** The attributes by which usage is reported. */
export const CALLER_FIELDS = ['tenant', 'agent', 'user', 'session', 'model', 'upstream', 'pod'] as const;
export type JobCaller = Pick<Call, (typeof CALLER_FIELDS)[number] | 'userVerified'> & {
  readonly keys?: CustomValues | undefined;
};

/** One bucket that was charged the estimate. */
export type JobCharge = {
  readonly bucket: BucketName;
  /** The index of the bucket's unit in a cost vector. */
  readonly unitIndex: number;
  /** The group of models that count towards this bucket. Set only if the call can run several models. */
  readonly group?: Omit<ModelGroup, 'buckets'> | undefined;
};

export type ChargedCall = {
  /** The id of the decision that allowed the call. */
  readonly decision: string;
  readonly caller: JobCaller;
  /** The amounts charged to each bucket in `charges`. */
  readonly estimate: CostVector;
  readonly charges: readonly JobCharge[];
  /** JSON data that the call's front end needs to price the usage. It contains no prompt and no key. */
  readonly details?: unknown;
};

export type Job = {
  /** The job's id at the provider. */
  readonly id: string;
  /** The wall-clock time at which the job was allowed. */
  readonly startedMs: number;
  readonly calls: readonly [ChargedCall, ...ChargedCall[]];
};

/** The actual usage of one call in a job. */
export type JobActual = {
  readonly actual: CostVector;
  readonly byModel?: readonly ModelUsage[] | undefined;
};

/** The job's decision id, which distinguishes two jobs that have the same provider id. */
export function decisionOf({ calls }: Job): string {
  return calls[0].decision;
}

/** The corrections that replace the estimate of a call with its actual usage. */
export function toCorrections(
  { estimate, charges }: ChargedCall,
  { actual, byModel }: JobActual,
  atMs: number,
): Correction[] {
  return charges.flatMap(({ bucket, unitIndex, group }) => {
    const used = group === undefined ? actual : actualOfGroup({ ...group, buckets: [] }, actual, byModel);
    const charged = estimate[unitIndex] ?? 0;
    const units = toAmount(used?.[unitIndex] ?? Number.NaN, charged) - charged;
    return units === 0 ? [] : { bucket, units, atMs };
  });
}
