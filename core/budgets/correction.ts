// A correction: the difference between what a finished call was charged and what it turned out to cost.

import { isMap, isWhole } from '../common/plain-value.ts';
import type { BucketName } from '../key/durable-use.ts';
import { parseBucketName } from './budget-name.ts';

export type Correction = {
  readonly bucket: BucketName;
  /** In the smallest steps of the limit's unit. A refund is negative. */
  readonly units: number;
  /** When the call was allowed, in wall-clock time. It belongs to that period of a budget. */
  readonly atMs: number;
};

/** Parses a correction from JSON data. Returns undefined if it is invalid. */
export function parseCorrection(data: unknown): Correction | undefined {
  if (!isMap(data)) return undefined;
  const { units, atMs } = data;
  const bucket = parseBucketName(data.bucket);
  const isValid = typeof units === 'number' && Number.isSafeInteger(units) && isWhole(atMs);
  return bucket !== undefined && isValid ? { bucket, units, atMs } : undefined;
}
