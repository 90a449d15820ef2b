// Lists and runs all checks of `kubectl flyball doctor`.

import { BYPASS_CHECKS } from './bypass-checks.ts';
import { causesFirst } from './causes.ts';
import type { Check, ClusterSnapshot, Diagnosis } from './check.ts';
import { operatorsOf } from './components.ts';
import { DEFINITION_CHECKS } from './definition-checks.ts';
import { FENCE_CHECKS } from './fence-checks.ts';
import { GATEWAY_CHECKS } from './gateway-checks.ts';
import { HUB_CHECKS, HUB_NOT_READY, hubsOf } from './hub-checks.ts';
import { INJECTION_CHECKS } from './injection-checks.ts';
import { INSTALLATION_CHECKS } from './installation-checks.ts';
import { OPERATOR_OVERLOADED } from './overload-check.ts';
import { POLICY_CHECKS } from './policy-checks.ts';
import { QUOTA_CHECKS } from './quota-checks.ts';
import { SIDECAR_CHECKS } from './sidecar-checks.ts';
import { TEMPLATE_CHECKS } from './template-checks.ts';
import { WEBHOOK_CHECKS } from './webhook-checks.ts';

export const CHECKS: readonly Check[] = [
  ...INSTALLATION_CHECKS,
  OPERATOR_OVERLOADED,
  ...HUB_CHECKS,
  ...DEFINITION_CHECKS,
  ...WEBHOOK_CHECKS,
  ...TEMPLATE_CHECKS,
  ...INJECTION_CHECKS,
  ...QUOTA_CHECKS,
  ...SIDECAR_CHECKS,
  ...BYPASS_CHECKS,
  ...FENCE_CHECKS,
  ...GATEWAY_CHECKS,
  ...POLICY_CHECKS,
];

export type { Diagnosis };

/** Runs the checks that apply to the cluster. The findings are sorted by `causesFirst`. */
export function diagnose(cluster: ClusterSnapshot): readonly Diagnosis[] {
  return runChecks(selectChecks(cluster), cluster);
}

/** Returns the checks that apply to the cluster. All checks apply unless the cluster runs only a hub. */
export function selectChecks(cluster: ClusterSnapshot): readonly Check[] {
  // If policies exist without operators, this is a broken installation rather than a hub-only cluster.
  const isOnlyHub = hubsOf(cluster).length > 0 && operatorsOf(cluster).length + cluster.policies.length === 0;
  return isOnlyHub ? [HUB_NOT_READY] : CHECKS;
}

/** Runs these checks. The findings are sorted by `causesFirst`. */
export function runChecks<Cluster>(
  checks: readonly Check<Cluster>[],
  cluster: Cluster,
): readonly Diagnosis[] {
  return causesFirst(
    checks.flatMap(({ name, severity, find }) =>
      find(cluster).map((finding) => ({ check: name, severity, ...finding })),
    ),
  );
}
