// Reconciles the status of every policy, while this replica is the publisher.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { API_VERSION } from '../../../core/policy/description.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toProblem } from '../../../lib/runtime/problem.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Events } from '../api/events.ts';
import { conditionOf, type Resource } from '../api/resource.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { applyStatus } from './apply-status.ts';
import { BUDGET_EXHAUSTED } from './budget-condition.ts';
import { type ClusterView, type PolicyStatus, toPolicyStatus } from './policy-status.ts';
import { UNINSTALLED } from './uninstalled-status.ts';

export type StatusWriterOptions = {
  readonly client: Pick<ApiClient, 'apply'>;
  readonly events: Pick<Events, 'record'>;
  readonly clock: Clock;
  readonly log: Log;
  /** See `ClusterViewer.view`. */
  view(): ClusterView | undefined;
};

const RECONCILE_MS = 500;

/**
 * A reconcile examines every pod, and in a large cluster some pod changes all the time. So the pause grows with the
 * work, to keep it within a twentieth of the replica's time.
 */
const PACE = { restPerWork: 19, longestMs: 5_000 };

/** The retry interval after an API server failure. */
const RETRY_MS = 5_000;

/** The maximum number of concurrent writes. */
const MAX_WRITES = 10;

/**
 * The same status is not written again within this time, even if the resource shows a different one. The watch may lag,
 * another controller may also write statuses, or the API server may be rejecting this status.
 */
const SURE_MS = 60_000;

/** If the operator is still running this long after an uninstall began, the uninstall is considered aborted. */
const UNINSTALL_MS = 120_000;

/** Reconciles policy statuses from construction until `close`. */
export class StatusWriter {
  readonly #options: StatusWriterOptions;
  readonly #stopped = new AbortController();
  /** The last status written, by uid of the policy. */
  readonly #written = new Map<string, Written>();
  /** The last view for which every status was correct. */
  #settled: ClusterView | undefined;
  readonly #startedWallMs: number;
  readonly #ended: Promise<void>;

  constructor(options: StatusWriterOptions) {
    this.#options = options;
    this.#startedWallMs = options.clock.wallMs();
    this.#ended = this.#run();
  }

  async close(): Promise<void> {
    this.#stopped.abort();
    await this.#ended;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    const { clock } = this.#options;
    while (!signal.aborted) {
      let pauseMs = RECONCILE_MS;
      try {
        const startMs = clock.nowMs();
        const written = this.#reconcile();
        pauseMs = Math.max(pauseMs, Math.min(PACE.longestMs, PACE.restPerWork * (clock.nowMs() - startMs)));
        await written;
      } catch (error) {
        this.#options.log.warn('temporarily unable to write policy status', { error });
        pauseMs = RETRY_MS;
      }
      await sleep(clock, pauseMs, { signal });
    }
  }

  async #reconcile(): Promise<void> {
    const view = this.#options.view();
    if (view === undefined) {
      this.#written.clear();
      this.#settled = undefined;
      return;
    }
    if (view === this.#settled) return;
    this.#forget(view);
    const updates = view.policies.flatMap((policy) => this.#planUpdate(policy, view));
    const surePastMs = this.#options.clock.nowMs() - SURE_MS;
    const due = updates
      .filter(({ policy }) => !this.#isUninstalling(policy))
      .filter(({ text, last }) => last?.text !== text || last.atMs < surePastMs);
    for (let at = 0; at < due.length && !this.#stopped.signal.aborted; at += MAX_WRITES)
      await Promise.all(due.slice(at, at + MAX_WRITES).map((each) => this.#write(each)));
    if (updates.length === 0) this.#settled = view;
  }

  /**
   * True if this installation, not an earlier one, is being uninstalled. Status timestamps have a resolution of one
   * second.
   */
  #isUninstalling({ status }: PolicyResource): boolean {
    const { reason, lastTransitionTime } = conditionOf(status, 'Enforced');
    const sinceMs = Date.parse(String(lastTransitionTime));
    const isRecent = Math.abs(this.#options.clock.wallMs() - sinceMs) < UNINSTALL_MS;
    return reason === UNINSTALLED && isRecent && sinceMs + 1_000 > this.#startedWallMs;
  }

  /** Drops the cached statuses of deleted policies. */
  #forget({ policies }: ClusterView): void {
    const uids = new Set(policies.map(({ uid }) => uid));
    for (const uid of this.#written.keys()) if (!uids.has(uid)) this.#written.delete(uid);
  }

  /** Returns the required update, or an empty list if the status is already correct. */
  #planUpdate(policy: PolicyResource, view: ClusterView): readonly StatusUpdate[] {
    const last = this.#written.get(policy.uid);
    const isUninstalled = conditionOf(policy.status, 'Enforced').reason === UNINSTALLED;
    const before = isUninstalled ? policy.status : (last?.status ?? policy.status);
    const status = toPolicyStatus({ ...policy, status: before }, view, this.#options.clock.wallMs());
    const text = meaningOf(status);
    return text === meaningOf(policy.status) ? [] : [{ policy, before, status, text, last }];
  }

  async #write({ policy, before, status, text }: StatusUpdate): Promise<void> {
    try {
      // Pass the resourceVersion, so that this cannot overwrite the final status that another replica writes during an
      // uninstall.
      await applyStatus(this.#options.client, policy, status, policy.resourceVersion);
      this.#recordEvent(policy, before, status);
    } catch (error) {
      const { code, meaning } = toProblem(error);
      // The watch will deliver the newer resource.
      if (code === 'CONFLICT') return;
      const isGone = code === 'NOT_FOUND';
      if (meaning.retryable && !isGone) throw error;
      if (!isGone)
        this.#options.log.warn('the status of a policy was rejected', { policy: policy.id, error });
    }
    this.#written.set(policy.uid, { status, text, atMs: this.#options.clock.nowMs() });
  }

  /** Records an event when the reason of the `Enforced` condition changes. */
  #recordEvent(
    { kind, namespace = '', name, uid }: PolicyResource,
    before: Resource,
    status: PolicyStatus,
  ): void {
    const { reason, message, status: isEnforced } = conditionOf(status, 'Enforced');
    if (TRANSIENT.has(String(reason)) || reason === conditionOf(before, 'Enforced').reason) return;
    const type = isEnforced === 'False' && reason !== 'Shadow' ? 'Warning' : 'Normal';
    this.#options.events.record(
      { apiVersion: API_VERSION, kind, namespace, name, uid },
      { type, reason: String(reason), message: String(message) },
    );
  }
}

/** Transient reasons, which get no event. */
const TRANSIENT: ReadonlySet<string> = new Set(['NotPublished', 'WaitingForSidecars']);

type Written = { readonly status: PolicyStatus; readonly text: string; readonly atMs: number };

/** A policy whose status must be updated. */
type StatusUpdate = {
  readonly policy: PolicyResource;
  /** The policy's last known status. */
  readonly before: Resource;
  readonly status: PolicyStatus;
  readonly text: string;
  readonly last: Written | undefined;
};

/** A status in comparable form. Transition times are omitted, because they follow from the rest. */
function meaningOf({ observedGeneration, revision, targets, conditions }: Resource): string {
  const { pods, injected, enforcing } = mapOf(targets);
  const fields = listOf(conditions)
    .map(mapOf)
    // The confirmer writes that condition.
    .filter(({ type }) => type !== BUDGET_EXHAUSTED)
    .map((each) => [each.type, each.status, each.reason, each.message, each.observedGeneration]);
  return JSON.stringify([observedGeneration, revision, pods, injected, enforcing, fields]);
}
