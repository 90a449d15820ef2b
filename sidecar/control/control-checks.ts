// What `/readyz` says of the control plane, for the person who reads it.

import { policyLabel } from '../../core/denial/denial.ts';
import { type LimitRule, policyOf } from '../../core/policy/plan.ts';
import type { ReadinessCheck } from '../../runtime/health-server.ts';
import type { withoutOwner } from './reserve/reserving-call.ts';
import type { ReplicaCounts } from './link/control-link.ts';
import type { AppliedPolicies } from './control-policies.ts';

/** Where policies outlive the process, and the revision with which this one began; 0 for none. */
export type KeptStart = { readonly file: string; readonly revision: number };

/**
 * A sidecar that has lost every replica goes on with its policies. `revision`: of the active ones, 0 before the first. `kept`:
 * undefined where none outlive the process.
 */
export function checkReplicas(
  { connected, lost, foreign }: ReplicaCounts,
  revision: number,
  kept: KeptStart | undefined,
): ReadinessCheck {
  if (foreign > 0) {
    const way =
      kept === undefined
        ? 'restart the sidecar to follow it'
        : `to follow it, delete ${kept.file} and restart the sidecar, or replace its pod`;
    const detail = `${foreign} of ${connected + lost + foreign} control replicas follow another registry and are not obeyed: ${way}.`;
    return report('control', false, detail);
  }
  if (connected > 0)
    return report('control', true, `${connected} of ${connected + lost} control replicas are connected.`);
  return report('control', false, `No control replica is connected: ${effectOf(revision, kept)}.`);
}

function effectOf(revision: number, kept: KeptStart | undefined): string {
  if (revision === 0) return 'the log says why';
  return revision === kept?.revision
    ? 'the policies that were kept from an earlier start are in force'
    : 'policies stay as they are';
}

/** A sidecar that cannot take the newest policies goes on with those that it has. */
export function checkNewest({ revision, problem }: AppliedPolicies): ReadinessCheck {
  const detail =
    problem === ''
      ? 'They are in force.'
      : `Revision ${revision} is not in force here, and calls under limits that it has removed or renamed are refused. Is this flyball older than the control plane? ${problem}`;
  return report('newest policies', problem === '', detail);
}

/** A limit that nobody answers for, and what becomes of its calls. */
export type OwnerlessLimit = { readonly rule: LimitRule; readonly effect: ReturnType<typeof withoutOwner> };

/** The worst first. */
const EFFECTS: readonly (readonly [OwnerlessLimit['effect'], string])[] = [
  ['refused', 'calls under them are refused'],
  ['unshared', 'this sidecar enforces them alone'],
  ['part', 'this sidecar lives on its part of them'],
];

/** `revision`: of the active policies, 0 before the first. `ownerless`: the active limits that nobody answers for. */
export function checkOwners(revision: number, ownerless: readonly OwnerlessLimit[]): ReadinessCheck {
  const name = 'shared limits';
  if (revision === 0)
    return report(name, false, 'They are not known before a control replica has sent policies.');
  for (const [effect, words] of EFFECTS) {
    const rules = ownerless.filter((limit) => limit.effect === effect).map(({ rule }) => rule);
    if (rules.length > 0) return report(name, false, `No owner answers for ${namesOf(rules)}: ${words}.`);
  }
  // A replica without etcd stays connected, and says nothing.
  return report(
    name,
    true,
    'No shared limit is known to lack an owner: one that falls silent is noticed only when a call waits for it in vain.',
  );
}

/** None of this makes a pod unready: its agent may do much without the control plane. */
function report(name: string, ok: boolean, detail: string): ReadinessCheck {
  return { name, ok, detail, advisory: true };
}

const MAX_NAMES = 3;

function namesOf(rules: readonly LimitRule[]): string {
  const names = [...new Set(rules.map((rule) => `${policyLabel(policyOf(rule))} ${rule.limit}`))];
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : '';
  return names.slice(0, MAX_NAMES).join(', ') + more;
}
