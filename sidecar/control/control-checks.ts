// The control plane checks that `/readyz` reports. Their details are human-readable.

import { abbreviateList } from '../../core/common/abbreviate-list.ts';
import { type LimitRule, ruleLabel } from '../../core/policy/plan.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { AppliedPolicies } from './control-policies.ts';
import type { ReplicaCounts } from './link/control-link.ts';
import type { effectWithoutOwner } from './reserve/owner-unavailable.ts';

/**
 * The file that persists policies across restarts. `revision` is the revision loaded from it at startup, or 0 for none.
 */
export type SavedStart = { readonly file: string; readonly revision: number };

/**
 * Checks the connections to the replicas. `revision` is the active policy revision, or 0 if there is none yet. `saved`
 * is undefined if policies do not persist across restarts.
 */
export function checkReplicas(
  { connected, lost, foreign, outdated }: ReplicaCounts,
  revision: number,
  saved: SavedStart | undefined,
): ReadinessCheck {
  const total = connected + lost + foreign + outdated;
  if (outdated > 0) {
    const detail = `${outdated} of ${total} control replicas are older than version 0.7 and are ignored: upgrade the control plane.`;
    return report('control', false, detail);
  }
  if (foreign > 0) {
    const way =
      saved === undefined
        ? 'restart the sidecar to switch to it'
        : `to switch to it, delete ${saved.file} and restart the sidecar, or replace its pod`;
    const detail = `${foreign} of ${total} control replicas use another registry and are ignored: ${way}.`;
    return report('control', false, detail);
  }
  if (connected > 0)
    return report('control', true, `${connected} of ${total} control replicas are connected.`);
  return report('control', false, `No control replica is connected: ${effectOf(revision, saved)}.`);
}

function effectOf(revision: number, saved: SavedStart | undefined): string {
  if (revision === 0) return 'see the log for the cause';
  return revision === saved?.revision
    ? 'using the policies saved by a previous run'
    : 'the current policies remain active';
}

/** Checks that the newest policies are active. `active` is the revision that is enforced, fully or partially. */
export function checkNewest({ revision, problem }: AppliedPolicies, active: number): ReadinessCheck {
  const state =
    active === revision
      ? 'is active except for the policies that failed to parse'
      : 'is not active in this sidecar';
  const detail =
    problem === ''
      ? 'The newest policies are active.'
      : `Revision ${revision} ${state}, and calls under limits that it has removed or renamed are denied. Is this flyball older than the control plane? ${problem}`;
  return report('newest policies', problem === '', detail);
}

/** A limit whose owner is unavailable, and what happens to its calls. */
export type OwnerlessLimit = {
  readonly rule: LimitRule;
  readonly effect: ReturnType<typeof effectWithoutOwner>;
};

/** The description of each effect, most severe first. */
const EFFECTS: readonly (readonly [OwnerlessLimit['effect'], string])[] = [
  ['refused', 'calls under these limits are denied'],
  ['unshared', 'this sidecar enforces these limits locally'],
  ['part', 'this sidecar uses its fallback allowance'],
];

/**
 * Checks that every active shared limit has an owner. `revision` is the active policy revision, or 0 if there is none
 * yet.
 */
export function checkOwners(revision: number, ownerless: readonly OwnerlessLimit[]): ReadinessCheck {
  const name = 'shared limits';
  if (revision === 0)
    return report(name, false, 'Shared limits are unknown until a control replica sends policies.');
  for (const [effect, words] of EFFECTS) {
    const rules = ownerless.filter((limit) => limit.effect === effect).map(({ rule }) => rule);
    if (rules.length > 0)
      return report(name, false, `No owner is available for ${namesOf(rules)}: ${words}.`);
  }
  // A replica that has lost its connection to etcd stays connected to the sidecar, but does not reply.
  return report(
    name,
    true,
    'No owner of a shared limit is known to be unavailable. An unresponsive owner is detected only when a request to it times out.',
  );
}

/** These checks never make a pod unready, because its agent can still do useful work without the control plane. */
function report(name: string, ok: boolean, detail: string): ReadinessCheck {
  return { name, ok, detail, advisory: true };
}

const MAX_NAMES = 3;

function namesOf(rules: readonly LimitRule[]): string {
  const names = [...new Set(rules.map(ruleLabel))];
  return abbreviateList(names, MAX_NAMES);
}
