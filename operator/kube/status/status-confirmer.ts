// Writes `lastConfirmedTime`, `fullestLimit` and the conditions `BudgetExhausted` and `WouldDeny` into the status of
// policies, at the rate set in confirmation.ts.
//
// Invariant: a timestamp is written only after the resource's `Enforced` condition was found to match an up-to-date
// view at that time. The write is conditional on the resource version, so it cannot apply to a status that was not
// checked.

import { mapOf } from '../../../core/common/plain-value.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { toProblem } from '../../../lib/runtime/problem.ts';
import type { LimitExchange } from '../../page/limit-exchange.ts';
import type { ApiClient } from '../api/api-client.ts';
import { conditionOf, type Resource } from '../api/resource.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { applyStatus } from './apply-status.ts';
import { BUDGET_EXHAUSTED, type PolicyUsage, toBudgetCondition } from './budget-condition.ts';
import { CONFIRM_EVERY_MS, confirmedMsOf, WRITES_PER_ROUND } from './confirmation.ts';
import { type ClusterView, type StatusCondition, toPolicyStatus, toStatusTime } from './policy-status.ts';
import type { ShadowResults } from './shadow-condition.ts';

export type StatusConfirmerOptions = {
  readonly client: Pick<ApiClient, 'apply'>;
  readonly clock: Clock;
  /** The most utilized limit of each policy, across all replicas. */
  readonly fullest: Pick<LimitExchange<PolicyUsage>, 'read'>;
  readonly shadow: Pick<ShadowResults, 'conditionOf'>;
  /** See `ClusterViewer.currentView`. */
  view(): ClusterView | undefined;
};

/**
 * A separate field manager keeps the confirmation fields and the rest of the status from overwriting each other. If an
 * older CRD rejects the confirmation fields, the rest of the status can still be written.
 */
const FIELD_MANAGER = 'flyball-confirmation';

/** A policy whose usage has changed by this many percentage points need not wait for its turn. */
const URGENT_POINTS = 10;

/** How long usage reported by the replicas is cached. Each report scans every key. */
const USAGE_MS = 9_000;

/** The most utilized limit of each policy, keyed by `policyLabel`. */
type FullestLimits = ReadonlyMap<string, PolicyUsage>;

export class StatusConfirmer {
  readonly #options: StatusConfirmerOptions;
  /**
   * When each policy was last processed, and with which `WouldDeny` message, by UID. Rejected writes count too, so that
   * one policy cannot starve the others.
   */
  readonly #processed = new Map<string, { readonly atMs: number; readonly shadow: string | undefined }>();
  #usage: { readonly limits: FullestLimits; readonly atMs: number } | undefined;

  constructor(options: StatusConfirmerOptions) {
    this.#options = options;
  }

  /**
   * Runs one round of confirmations.
   *
   * @throws Problem if an API request fails, but only after every write of the round has been attempted.
   */
  async confirm(): Promise<void> {
    if (this.#findDue(this.#options.view()).length === 0) return;
    const limits = await this.#readUsage();
    // Read the view again, because it may have changed during the await. There is no further await before the writes.
    const view = this.#options.view();
    if (view === undefined) return;
    const wallMs = this.#options.clock.wallMs();
    const chosen = choose(
      this.#findDue(view),
      (policy) => hasNewUsage(policy, limits) || this.#hasNewShadowResult(policy),
      (policy) => isCorrect(policy, view, wallMs),
    );
    const writes = chosen.map((policy) => this.#write(policy, limits.get(policyLabel(policy)), wallMs));
    for (const result of await Promise.allSettled(writes))
      if (result.status === 'rejected') throw result.reason;
  }

  /**
   * Returns the due policies, longest-waiting first. A new publisher has no history, so it uses the timestamps that its
   * predecessor wrote.
   */
  #findDue(view: ClusterView | undefined): readonly PolicyResource[] {
    if (view === undefined) return [];
    const uids = new Set(view.policies.map(({ uid }) => uid));
    for (const uid of this.#processed.keys()) if (!uids.has(uid)) this.#processed.delete(uid);
    const nowMs = this.#options.clock.nowMs();
    const waitOf = ({ uid }: PolicyResource): number =>
      nowMs - (this.#processed.get(uid)?.atMs ?? Number.MIN_SAFE_INTEGER);
    return view.policies
      .filter((policy) => this.#hasNewShadowResult(policy) || waitOf(policy) >= CONFIRM_EVERY_MS)
      .sort((a, b) => waitOf(b) - waitOf(a) || confirmedMsOf(a.status) - confirmedMsOf(b.status));
  }

  #hasNewShadowResult(policy: PolicyResource): boolean {
    return this.#options.shadow.conditionOf(policy)?.message !== this.#processed.get(policy.uid)?.shadow;
  }

  /**
   * Returns an empty map if the replicas cannot be queried. A full etcd must not keep statuses from being confirmed.
   */
  async #readUsage(): Promise<FullestLimits> {
    const { clock, fullest } = this.#options;
    if (this.#usage === undefined || clock.nowMs() - this.#usage.atMs >= USAGE_MS) {
      const { limits } = await fullest.read().catch(() => ({ limits: [] }));
      this.#usage = { limits: new Map(limits.map((each) => [each.policy, each])), atMs: clock.nowMs() };
    }
    return this.#usage.limits;
  }

  async #write(policy: PolicyResource, usage: PolicyUsage | undefined, wallMs: number): Promise<void> {
    const { client, clock } = this.#options;
    const shadow = this.#options.shadow.conditionOf(policy);
    const status = toConfirmation(policy, usage, shadow, wallMs);
    const apply = (path: string, body: Resource) => client.apply(path, body, FIELD_MANAGER);
    this.#processed.set(policy.uid, { atMs: clock.nowMs(), shadow: shadow?.message });
    try {
      await applyStatus({ apply }, policy, status, policy.resourceVersion);
    } catch (error) {
      const { code } = toProblem(error);
      if (code !== 'CONFLICT' && code !== 'NOT_FOUND') throw error;
      // The policy has changed or is gone. If it still exists, the next round checks it again.
      this.#processed.delete(policy.uid);
    }
  }
}

function toConfirmation(
  policy: PolicyResource,
  usage: PolicyUsage | undefined,
  shadow: StatusCondition | undefined,
  wallMs: number,
): Resource {
  const conditions = [usage?.exhausted && toBudgetCondition(policy, usage, wallMs), shadow].filter(Boolean);
  return {
    lastConfirmedTime: toStatusTime(wallMs),
    fullestLimit: usage && { name: usage.limit, usedPercent: usage.usedPercent },
    ...(conditions.length > 0 && { conditions }),
  };
}

function hasNewUsage(policy: PolicyResource, limits: FullestLimits): boolean {
  const shown = Number(mapOf(policy.status.fullestLimit).usedPercent ?? 0);
  const { usedPercent = shown, exhausted = [] } = limits.get(policyLabel(policy)) ?? {};
  const isShownExhausted = conditionOf(policy.status, BUDGET_EXHAUSTED).status === 'True';
  return Math.abs(usedPercent - shown) >= URGENT_POINTS || isShownExhausted !== exhausted.length > 0;
}

/** Selects the policies for one round. Up to half of them may skip the queue, because they are urgent. */
function choose(
  due: readonly PolicyResource[],
  isUrgent: (policy: PolicyResource) => boolean,
  canConfirm: (policy: PolicyResource) => boolean,
): readonly PolicyResource[] {
  const urgent = due.filter(isUrgent).slice(0, WRITES_PER_ROUND / 2);
  const chosen: PolicyResource[] = [];
  // Check only as many policies as needed, because each check reads all of a policy's pods.
  for (const policy of new Set([...urgent, ...due]))
    if (chosen.length < WRITES_PER_ROUND && canConfirm(policy)) chosen.push(policy);
  return chosen;
}

/**
 * Whether the policy's status matches the view. Pod counts and names are not compared, because they always lag slightly
 * while pods are created and deleted.
 */
function isCorrect(policy: PolicyResource, view: ClusterView, wallMs: number): boolean {
  const shown = conditionOf(policy.status, 'Enforced');
  const actual = conditionOf(toPolicyStatus(policy, view, wallMs), 'Enforced');
  return ['status', 'reason', 'observedGeneration'].every((field) => shown[field] === actual[field]);
}
