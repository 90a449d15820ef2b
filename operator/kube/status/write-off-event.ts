// Records a Kubernetes event on a policy when a share of one of its budgets is lost with a sidecar.

import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import { valuesOf } from '../../../core/budgets/budget-search.ts';
import { type BudgetLoss, describeLoss } from '../../../core/notices/write-off-notices.ts';
import { API_VERSION } from '../../../core/policy/description.ts';
import type { Events } from '../api/events.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';

/** Does nothing if the policy has been deleted. */
export function recordWriteOff(
  events: Pick<Events, 'record'>,
  policies: readonly Pick<PolicyResource, 'kind' | 'namespace' | 'name' | 'uid'>[],
  loss: BudgetLoss,
): void {
  const { bucket } = loss.writeOffs[0].act;
  const rule = partsOfRule(bucket.ruleId);
  const policy = policies.find(({ namespace, name }) => namespace === rule.namespace && name === rule.policy);
  if (policy === undefined) return;
  const { kind, namespace = '', name, uid } = policy;
  // Many people may read events, so they name no user and no session.
  const { user, session } = valuesOf(rule.per, bucket.key);
  const mayNameKey = user === undefined && session === undefined;
  const { cause, wayOut } = describeLoss(loss, (words) => `kubectl flyball ${words}`, mayNameKey);
  events.record(
    { apiVersion: API_VERSION, kind, namespace, name, uid },
    { type: 'Warning', reason: 'BudgetWrittenOff', message: `${cause} ${wayOut}` },
  );
}
