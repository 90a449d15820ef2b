// Every mistake that `kubectl flyball doctor` knows.

import type { Check, Finding, Snapshot } from './check.ts';
import { DEFINITION_CHECKS } from './definition-checks.ts';
import { INJECTION_CHECKS } from './injection-checks.ts';
import { INSTALLATION_CHECKS } from './installation-checks.ts';
import { PAST_CHECKS } from './past-checks.ts';
import { POLICY_CHECKS } from './policy-checks.ts';
import { QUOTA_CHECKS } from './quota-checks.ts';
import { SIDECAR_CHECKS } from './sidecar-checks.ts';
import { WEBHOOK_CHECKS } from './webhook-checks.ts';

export const CHECKS: readonly Check[] = [
  ...INSTALLATION_CHECKS,
  ...DEFINITION_CHECKS,
  ...WEBHOOK_CHECKS,
  ...INJECTION_CHECKS,
  ...QUOTA_CHECKS,
  ...SIDECAR_CHECKS,
  ...PAST_CHECKS,
  ...POLICY_CHECKS,
];

/** What a check found, with its name. */
export type Diagnosis = Finding & { readonly check: string; readonly severity: Check['severity'] };

/** Mistakes first, then risks. */
export function diagnose(cluster: Snapshot): readonly Diagnosis[] {
  const all = CHECKS.flatMap(({ name, severity, find }) =>
    find(cluster).map((finding) => ({ check: name, severity, ...finding })),
  );
  return [
    ...all.filter(({ severity }) => severity === 'mistake'),
    ...all.filter(({ severity }) => severity === 'risk'),
  ];
}
