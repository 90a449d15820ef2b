// Per-run budgets, which last for one run instead of a calendar period. They are defined with `per: [pod]` and `period:
// Total`.

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { valuesOf } from '../../core/budgets/budget-search.ts';
import { formatRunName, parseRunName, type RunName } from '../../core/call/pod-name.ts';
import { attempt } from '../../core/common/attempt.ts';
import type { BucketName, UsageRecord } from '../../core/key/durable-usage.ts';
import { deleteSavedUsage } from '../../sidecar/state/usage-list.ts';

/** How long to retain the budget of a killed run. */
const RETENTION_MS = 31 * 86_400_000;

/** Generates a pod name that is unique even among runs with the same host name and pid. */
export function createUniquePodName(): string {
  return formatRunName(hostname(), process.pid, randomBytes(4).toString('hex'));
}

/** Whether this budget ends with its run. */
export function belongsToRun(record: UsageRecord): boolean {
  return runOfBudget(record) !== undefined;
}

/** Whether this budget belongs to a run that has ended, meaning that its process no longer exists on this machine. */
export function belongsToEndedRun(record: UsageRecord): boolean {
  const run = runOfBudget(record);
  return run?.host === hostname() && !isAlive(run);
}

/**
 * Deletes the budgets of the run `pod`, and any stale budgets left by killed runs. Call it after the sidecar has
 * closed.
 *
 * Only records with a unique pod name are deleted, because deleting a record resets its budget. Recent records of other
 * runs are kept, because a run in another pid namespace can appear to have exited while it is still running.
 */
export function forgetRunBudgets(folder: string, pod: string, wallMs: number): void {
  const isOver = (record: UsageRecord): boolean => {
    const run = runOfBudget(record);
    if (!run?.isUnique) return false;
    return run.pod === pod || (wallMs - record.wallMs > RETENTION_MS && !isAlive(run));
  };
  // Ignore errors: the sidecar has already reported an unusable folder, and a leftover record cannot loosen a limit.
  attempt(() => deleteSavedUsage(folder, isOver));
}

function isAlive({ host, pid }: RunName): boolean {
  return host === hostname() && attempt(() => process.kill(pid, 0)) === true;
}

function runOfBudget(record: UsageRecord): RunName | undefined {
  return Number.isFinite(record.periodEndMs) ? undefined : runOf(record);
}

/** The run that alone spends from this bucket, if there is one. */
export function runOf({ ruleId, key }: BucketName): RunName | undefined {
  return parseRunName(valuesOf(partsOfRule(ruleId).per, key).pod ?? '');
}
