// Records a Kubernetes event on a policy when units of one of its budgets are written off.

import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import { toKubectlCommand } from '../../../core/notices/notice.ts';
import { type BudgetLoss, describeLoss } from '../../../core/notices/write-off-notices.ts';
import { API_VERSION } from '../../../core/policy/description.ts';
import { type Events, isPersonal } from '../api/events.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';

/** Records an event about a write-off on the budget's policy. Does nothing if the policy has been deleted. */
export function recordWriteOff(
  events: Pick<Events, 'record'>,
  policies: readonly Pick<PolicyResource, 'kind' | 'namespace' | 'name' | 'uid'>[],
  loss: BudgetLoss,
): void {
  const rule = partsOfRule(loss.writeOffs[0].act.bucket.ruleId);
  const policy = policies.find(({ namespace, name }) => namespace === rule.namespace && name === rule.policy);
  if (policy === undefined) return;
  const { kind, namespace = '', name, uid } = policy;
  const mayNameKey = !rule.per.some(isPersonal);
  const { cause, wayOut } = describeLoss(loss, toKubectlCommand, mayNameKey);
  events.record(
    { apiVersion: API_VERSION, kind, namespace, name, uid },
    { type: 'Warning', reason: 'BudgetWrittenOff', message: `${cause} ${wayOut}` },
  );
}
