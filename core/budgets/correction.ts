// A correction: the difference between what a finished call was charged and what it turned out to cost.

import { isMap, isNonNegativeInteger } from '../common/plain-value.ts';
import type { BucketName } from '../key/durable-usage.ts';
import { parseBucketName } from './budget-name.ts';

export type Correction = {
  readonly bucket: BucketName;
  /** The difference in the unit's smallest denomination, such as micro-dollars. Negative for a refund. */
  readonly units: number;
  /** The wall-clock time at which the call was allowed, which determines the budget period to correct. */
  readonly atMs: number;
  /**
   * Set if a gateway has spent the units before it moved to the control plane, which happened at `atMs`. They count
   * only in the period that ends at this time.
   */
  readonly movedUntilMs?: number;
};

/** Parses a correction from JSON data. Returns undefined if it is invalid. */
export function parseCorrection(data: unknown): Correction | undefined {
  if (!isMap(data)) return undefined;
  const { units, atMs, movedUntilMs } = data;
  const bucket = parseBucketName(data.bucket);
  const isValid = typeof units === 'number' && Number.isSafeInteger(units) && isNonNegativeInteger(atMs);
  if (bucket === undefined || !isValid) return undefined;
  return { bucket, units, atMs, ...(isNonNegativeInteger(movedUntilMs) && { movedUntilMs }) };
}
