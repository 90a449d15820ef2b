// Tells apart the budgets of projects whose policy files use the same names.

import { realpathSync } from 'node:fs';
import { dirname, sep } from 'node:path';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { ruleIdPrefixOf } from '../../core/policy/plan.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { realPathOf } from '../../sidecar/state/known-folders.ts';
import { readPolicyFiles } from '../../sidecar/state/usage/policy-files.ts';
import { withUsageFile } from '../../sidecar/state/usage/usage-list.ts';

/** Returns the path of the file that defines a rule, if it is known. */
export type PolicyFileFinder = (ruleId: string) => string | undefined;

/** @throws Problem if the folder's usage cannot be read. */
export function readPolicyFileFinder(folder: string): PolicyFileFinder {
  const files = withUsageFile(folder, 'read', readPolicyFiles);
  return (ruleId) => {
    const { namespace, policy: name, project } = partsOfRule(ruleId);
    return files.get(ruleIdPrefixOf({ namespace, name, ...(project !== undefined && { project }) }));
  };
}

/** Whether two projects among these rules have a limit with the same name. */
export function hasEqualNames(ruleIds: readonly string[]): boolean {
  const byName = Map.groupBy(ruleIds.map(partsOfRule), ({ name }) => name);
  return [...byName.values()].some((parts) => parts.some(({ project }) => project !== parts[0]?.project));
}

/**
 * If the budgets are of several projects, returns those whose policy file is nearest to the current folder.
 * @throws Problem (INVALID) if several are equally near.
 */
export function selectProject<Budget extends { readonly ruleId: string }>(
  budgets: readonly Budget[],
  folder: string,
): readonly Budget[] {
  if (!hasEqualNames(budgets.map(({ ruleId }) => ruleId))) return budgets;
  const fileOf = readPolicyFileFinder(folder);
  const here = realpathSync('.').split(sep);
  const nearnessOf = ({ ruleId }: Budget): number => {
    const there = realPathOf(dirname(fileOf(ruleId) ?? sep)).split(sep);
    return [...here, sep].findIndex((name, at) => name !== there[at]);
  };
  const byRule = Map.groupBy(budgets, ({ ruleId }) => ruleId);
  const ranked = Map.groupBy(byRule.values(), ([first]) => (first === undefined ? 0 : nearnessOf(first)));
  const nearest = ranked.get(Math.max(...ranked.keys()))?.flat() ?? [];
  if (!hasEqualNames(nearest.map(({ ruleId }) => ruleId))) return nearest;
  const files = new Set(nearest.map(({ ruleId }) => fileOf(ruleId) ?? 'the command line'));
  const fix =
    "run this command in the policy file's folder, or select a running process with flyball budget --pid";
  throw new Problem('INVALID', `${[...files].join(' and ')} each have a budget with this name: ${fix}`);
}
