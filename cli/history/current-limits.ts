// The limits that `flyball usage` can know without a running process.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { planPolicySet } from '../../core/policy/plan.ts';
import { isWithin } from '../../sidecar/state/usage/budget-starts.ts';
import { findAlwaysOnPolicies } from '../always-on/config.ts';
import type { PolicyFileFinder } from '../budgets/budget-projects.ts';
import { readPolicyFiles } from '../policy/policy-directory.ts';

/** A record has the highest limit of its period. Replaces that with the current one for always-on budgets. */
export async function withCurrentLimits(
  records: readonly UsageRecord[],
  fileOf: PolicyFileFinder,
  env: NodeJS.ProcessEnv,
): Promise<readonly UsageRecord[]> {
  const folder = findAlwaysOnPolicies(env);
  const load = folder === undefined ? undefined : await readPolicyFiles(folder);
  if (load?.kind !== 'loaded') return records;
  const { rules } = planPolicySet(load.policies, { labels: {}, namespaceLabels: {} }, 1);
  return records.map((record) => {
    const file = fileOf(record.ruleId);
    if (file !== undefined && !isWithin(file, [folder])) return record;
    const ownId = record.ruleId.replace(`/@${partsOfRule(record.ruleId).project}/`, '/');
    const rule = rules.find(({ id, overrides }) => id === ownId && !overrides?.length);
    return rule === undefined ? record : { ...record, mostAllowed: rule.shape.capacity };
  });
}
