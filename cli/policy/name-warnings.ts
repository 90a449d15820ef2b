// The warnings of `flyball check` about names that match nothing, and about expired entries.

import { join } from 'node:path';
import { policyLabel, policyName } from '../../core/denial/denial.ts';
import type { HistoryRow } from '../../core/history/usage-history.ts';
import { ListedModels } from '../../core/names/listed-models.ts';
import {
  type KnownNames,
  warnAboutExpired,
  warnAboutKnownDomains,
  warnAboutNames,
} from '../../core/names/policy-warnings.ts';
import { namesIn, recentNamesQuery } from '../../core/names/used-names.ts';
import { writtenNames } from '../../core/names/written-names.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { HISTORY_FILE, openHistory } from '../../lib/history/sqlite-history.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { userStateFolder } from '../command/state-folder.ts';

/**
 * Labels that are commonly used to partition limits. Outside a cluster, a label is known only if it is in this list or
 * appears in a selector.
 */
const COMMON_LABELS = [
  ...['team', 'tenant', 'project', 'owner', 'department', 'cost-center', 'environment'],
  ...['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/part-of'],
];

/** Compares the policies with the price list and with this user's usage history. Each warning names its policy. */
export async function warnAboutPolicies(
  policies: readonly Policy[],
  env: NodeJS.ProcessEnv,
): Promise<string[]> {
  const wallMs = createClock().wallMs();
  const hasNames = policies.some((policy) => writtenNames(policy).length > 0);
  const rows = hasNames ? await readRecentNames(env, wallMs) : [];
  const selectors = policies.flatMap(({ selector, namespaceSelector }) => [
    ...selector,
    ...namespaceSelector,
  ]);
  const known: KnownNames = {
    listedModels: new ListedModels(),
    usedModels: namesIn(rows, 'model'),
    agents: namesIn(rows, 'agent'),
    labels: new Map([...selectors.map(({ key }) => key), ...COMMON_LABELS].map((key) => [key, []])),
    isComplete: false,
  };
  return policies.flatMap((policy) =>
    [
      ...warnAboutNames(policy, () => known),
      ...warnAboutExpired(policy, wallMs),
      ...warnAboutKnownDomains(policy),
    ].map((warning) => `${policyName(policyLabel(policy))}: ${warning}`),
  );
}

/** Reads recently used names from the usage history. A missing or unreadable history is ignored. */
async function readRecentNames(env: NodeJS.ProcessEnv, wallMs: number): Promise<readonly HistoryRow[]> {
  const folder = userStateFolder(env);
  if (folder === undefined) return [];
  const history = openHistory(join(folder, HISTORY_FILE));
  return history
    .query(recentNamesQuery(wallMs))
    .catch(() => [])
    .finally(() => history.close());
}
