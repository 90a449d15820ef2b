// Decides which budget the user means, if several on this machine match.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { type FoundBudgets, isNamed, valuesOfBucket } from '../../core/budgets/budget-search.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { findDecision } from '../machine/decisions.ts';
import { isRunOfAgent, type LocalSidecar } from '../machine/registry.ts';
import { isFlagPolicy } from '../policy/flag-policy-name.ts';
import { selectProject } from './budget-projects.ts';

/**
 * The budgets of one process, or of a state folder if `sidecar` is absent. `place` is the same for all that share their
 * budgets, and describes them in messages: `in DIR`, or `at PROCESS` if they are not saved.
 */
export type BudgetHolder = FoundBudgets & { readonly place: string; readonly sidecar?: LocalSidecar };

/**
 * Prefers a policy file's limit to that of a flag, the agent of a run that is the only holder (as under --pid), the
 * agent that this budget has just denied, the project in the current folder, and a running process to a saved copy of the same key.
 *
 * @throws Problem (INVALID) if processes that do not share their budgets still match.
 */
export async function selectBudgets(
  holders: readonly BudgetHolder[],
  limit: string,
  folder: string,
): Promise<BudgetHolder> {
  const all = holders.flatMap((each) => each.rules);
  const isOfFile = (id: string): boolean => isNamed(id, limit) && !isFlagPolicy(partsOfRule(id).policy);
  const rules = prefer(all, isOfFile);
  let matches = holders
    .flatMap((holder) => holder.buckets.map((bucket) => ({ ...holder, bucket })))
    .filter(({ bucket }) => rules.includes(bucket.ruleId));
  if (holders.length === 1) matches = prefer(matches, ({ sidecar, bucket }) => isRunOf(sidecar, bucket));
  if (new Set(matches.map(({ bucket }) => agentOf(bucket))).size > 1) {
    const sidecars = [...new Set(matches.flatMap(({ sidecar }) => sidecar ?? []))];
    const { agent, ts = 0, limits = [] } = (await findDecision({ sidecars, folder }))?.decision ?? {};
    const denied = (id: string): boolean =>
      limits.some((each) => isNamed(id, `${each.policy}/${each.limit}`));
    if (Date.now() - ts < DAY_MS)
      matches = prefer(matches, ({ bucket }) => agentOf(bucket) === agent && denied(bucket.ruleId));
  }
  const ofProject = selectProject(
    matches.map(({ bucket }) => bucket),
    folder,
  );
  matches = matches.filter(({ bucket }) => ofProject.includes(bucket));
  const buckets = new Map(matches.map(({ bucket }) => [JSON.stringify([bucket.ruleId, bucket.key]), bucket]));
  matches = prefer(matches, ({ sidecar }) => sidecar !== undefined);
  if (new Set(matches.map(({ place }) => place)).size > 1) {
    const names = [...new Set(matches.map(({ sidecar }) => sidecar?.name))].join(' and ');
    throw new Problem('INVALID', `${names} each have a matching budget: select one with --pid`);
  }
  const holder = matches[0] ?? holders.find((each) => hasLimit(each, limit)) ?? holders.at(-1);
  return { rules, buckets: [...buckets.values()], place: holder?.place ?? '' };
}

/** Whether `limit` names one of these budgets. */
export function hasLimit({ rules }: FoundBudgets, limit: string): boolean {
  return rules.some((id) => isNamed(id, limit));
}

/** Whether this process is a run of the bucket's agent. */
export function isRunOf(sidecar: LocalSidecar | undefined, bucket: BucketName): boolean {
  return sidecar !== undefined && isRunOfAgent(sidecar, agentOf(bucket));
}

function agentOf(bucket: BucketName): string | undefined {
  return valuesOfBucket(bucket).agent;
}

/** Returns the preferred entries, or all if there are none. */
export function prefer<Each>(all: Each[], isPreferred: (each: Each) => boolean): Each[] {
  return all.some(isPreferred) ? all.filter(isPreferred) : all;
}
