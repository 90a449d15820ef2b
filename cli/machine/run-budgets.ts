// Per-run budgets, which last for one run instead of a calendar period. They are defined with `per: [pod]` and `period:
// Total`. A run keeps them in memory, but a state folder may still have those of killed runs of version 0.7.

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { valuesOfBucket } from '../../core/budgets/budget-search.ts';
import { formatRunName, parseRunName, type RunName } from '../../core/call/pod-name.ts';
import type { BucketName, UsageRecord } from '../../core/key/durable-usage.ts';

/** Generates a pod name that is unique even among runs with the same host name and pid. */
export function createUniquePodName(): string {
  return formatRunName(hostname(), process.pid, randomBytes(4).toString('hex'));
}

/** Whether this budget ends with its run. */
export function belongsToRun(record: UsageRecord): boolean {
  return !Number.isFinite(record.periodEndMs) && runOf(record) !== undefined;
}

/** The run that alone spends from this bucket, if there is one. */
export function runOf(bucket: BucketName): RunName | undefined {
  return parseRunName(valuesOfBucket(bucket).pod ?? '');
}
