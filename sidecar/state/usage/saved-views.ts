// Shows the usage in a state folder as a process with given rules would find it, without a running process.

import { attempt } from '../../../core/common/attempt.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { KEY_BOUNDS } from '../../../core/key/key-table.ts';
import { MachineUsage } from '../../../core/key/machine-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { MAX_KEYS, type MostUsed, toAllLimits } from '../../../core/view/limit-view.ts';
import { parseRateName, RateTable } from './rate-table.ts';
import { withUsageFile } from './usage-list.ts';

const LATEST_RATES = `SELECT * FROM rate_state WHERE rule_id = ? ORDER BY wall_ms DESC LIMIT ${MAX_KEYS}`;

/**
 * Restores these budgets and the folder's rates in a decider that saves nothing, and returns its views.
 * @throws Problem if the file cannot be used.
 */
export function viewSavedUsage(
  folder: string,
  rules: readonly LimitRule[],
  budgets: readonly UsageRecord[],
  wallMs: number,
): MostUsed {
  const decider = new Decider({ ...KEY_BOUNDS, maxChains: 0 }, { Machine: MachineUsage });
  decider.setWallClock(0, wallMs);
  decider.apply(
    { revision: 0, rules: rules.map((rule) => ({ ...rule, isMachineWide: true })), tools: [] },
    0,
  );
  for (const record of budgets) decider.restore(record, record, 0);
  const rateIds = rules.filter(({ shape }) => shape.calendar === undefined).map(({ id }) => id);
  withUsageFile(folder, 'read', (file) => {
    const rates = new RateTable(file);
    decider.beginStep(
      { budgetOf: () => undefined, rateOf: (name) => rates.find(name), slotsOf: () => 0 },
      true,
      0,
    );
    // A file of an earlier version has no table of rates until a process opens it.
    const rows = rateIds.flatMap((id) => attempt(() => file.run(LATEST_RATES, id)) ?? []);
    for (const name of rows.flatMap((row) => parseRateName(row) ?? [])) decider.restore(name, undefined, 0);
  });
  return toAllLimits({
    revision: 0,
    rules: decider.policySet?.rules ?? [],
    statusesByKey: (rule) => decider.statusesByKey(rule, 0),
  });
}
