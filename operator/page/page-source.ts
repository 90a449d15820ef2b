// The web UI's queries and actions on a replica.

import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { AgentActivity } from '../../core/page/agent-activity.ts';
import { toEndedAgents, withEnded } from '../../core/page/ended-agents.ts';
import type { PageLimits, PageState, PolicyEdit } from '../../core/page/page-source.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { matchesGlob } from '../../core/policy/value/glob.ts';
import { activeAt } from '../../core/stops/stop-action.ts';
import type { ReplicaAdmin } from '../../lib/admin/admin.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { AsyncCache } from '../../web/server/async-cache.ts';
import type { PageSource } from '../../web/server/page-source.ts';
import { cachedFor } from '../../web/server/page-views.ts';
import { entriesOf } from '../registry/audit-log.ts';
import { AUDIT_PREFIX, type PolicyChange } from '../registry/registry-layout.ts';
import type { ReplicaState } from '../replica-state.ts';
import type { Store } from '../store/store.ts';
import type { ActivityBoard } from './activity-board.ts';
import type { LimitExchange } from './limit-exchange.ts';

/** The parts of a replica that the web UI needs. */
export type ShownReplica = { readonly state: ReplicaState; readonly admin: ReplicaAdmin };

export type PageSourceParts = {
  readonly store: Store;
  readonly clock: Clock;
  readonly history: HistoryReader;
  readonly board: ActivityBoard;
  readonly limits: LimitExchange;
  /** The active policies. */
  policies(): readonly Policy[];
};

/** How long the limit usage of the other replicas is cached. A budget change at this replica clears the cache. */
const LIMITS_MS = 2_000;

/** How long the list of the agents that have made a call in the last day is cached. */
const ENDED_SECONDS = 10;

/** Creates the source. It does no work between requests. */
export function createPageSource(replica: ShownReplica, parts: PageSourceParts): PageSource {
  const { store, clock, history, board } = parts;
  const { admin } = replica;
  let kept: { readonly limits: Promise<PageLimits>; readonly atMs: number } | undefined;
  const forgetLimits = (): void => {
    kept = undefined;
  };
  const ended = new AsyncCache<AgentActivity[]>(1);
  const readEnded = (): Promise<AgentActivity[]> => {
    const toMs = clock.wallMs() + HOUR_MS;
    const query = { fromMs: toMs - DAY_MS, toMs, by: ['namespace', 'agent'] } as const;
    const read = async () => toEndedAgents(await history.query(query), () => undefined);
    // Stops and top-ups need the state too, so it must not depend on the history.
    return ended.get('', cachedFor(clock, ENDED_SECONDS), read).catch(() => []);
  };
  const state = async (): Promise<PageState> => {
    if (kept === undefined || clock.nowMs() - kept.atMs >= LIMITS_MS)
      kept = { limits: parts.limits.read(), atMs: clock.nowMs() };
    const [limits, actions, approvals] = await Promise.all([kept.limits, admin.stops(), admin.approvals()]);
    const { registry, ...sidecars } = replica.state;
    const revision = registry?.kind === 'current' ? registry.policies.revision : 0;
    return {
      ...limits,
      revision,
      policies: parts.policies(),
      policiesWithSelectors: new Set(parts.policies().filter(hasSelectors).map(policyLabel)),
      agents: withEnded(board.agents, await readEnded()),
      ...countSidecars(sidecars, revision, board),
      stops: activeAt([...actions, ...toPolicyStops(parts.policies(), revision)], clock.wallMs()),
      approvals: approvals.filter((approval) => approval.state === 'open'),
    };
  };
  return {
    ...admin,
    history,
    state,
    actions: async () => ({
      stops: await admin.stopHistory(),
      answers: await admin.approvalHistory(),
      budgets: await admin.budgetHistory(),
      policies: await readPolicyEdits(store),
    }),
    answer: (answer, isOnlyFirst) => admin.answer(answer, isOnlyFirst).finally(forgetLimits),
    changeBudget: (action) => admin.changeBudget(action).finally(forgetLimits),
  };
}

/**
 * Counts each sidecar as connected or `silent`. A sidecar is silent if it has not sent a report yet, or if it is
 * disconnected but may still make calls.
 */
function countSidecars(
  { sidecars, missing }: Pick<ReplicaState, 'sidecars' | 'missing'>,
  revision: number,
  board: ActivityBoard,
): Pick<PageState, 'sidecars' | 'sidecarsIn'> {
  const all = { connected: 0, silent: 0, behind: 0 };
  const sidecarsIn = new Map<string, typeof all>();
  const count = (namespace: string, kind: keyof typeof all): void => {
    const own = sidecarsIn.getOrInsert(namespace, { connected: 0, silent: 0, behind: 0 });
    own[kind] += 1;
    all[kind] += 1;
  };
  for (const { namespace } of missing) count(namespace, 'silent');
  for (const sidecar of sidecars) {
    const reports = board.has(sidecar.instance);
    count(sidecar.namespace, reports ? 'connected' : 'silent');
    if (reports && sidecar.revision < revision) count(sidecar.namespace, 'behind');
  }
  return { sidecars: all, sidecarsIn };
}

/** Returns the policy changes, oldest first. Rejects if the store operation fails. */
async function readPolicyEdits(store: Pick<Store, 'read'>): Promise<PolicyEdit[]> {
  const { entries } = await store.read(AUDIT_PREFIX);
  return entriesOf(entries.map(({ value }) => value)).flatMap(({ at, by, revision, changes }) =>
    changes.map((change) => ({
      atMs: Date.parse(at),
      by: change.by ?? by,
      revision,
      policy: toLabel(change.policy),
      change: kindOf(change),
    })),
  );
}

function toLabel(policy: string): string {
  const [, first = '', name] = policy.split('/');
  return policyLabel(name === undefined ? { namespace: undefined, name: first } : { namespace: first, name });
}

function kindOf({ from, to }: PolicyChange): PolicyEdit['change'] {
  if (to === undefined) return 'deleted';
  return from === undefined ? 'created' : 'changed';
}

/** Narrows each stop's target to the namespace of its policy. Each sidecar reports whether the selectors match it. */
function toPolicyStops(policies: readonly Policy[], revision: number): Stop[] {
  return policies.flatMap(({ namespace, name, stops }) =>
    stops
      .filter(({ target }) => namespace === undefined || matchesGlob(target.namespace ?? '*', namespace))
      .map((stop) => ({
        ...stop,
        by: { namespace, name, revision },
        target: { ...stop.target, ...(namespace !== undefined && { namespace }) },
      })),
  );
}

function hasSelectors({ selector, namespaceSelector }: Policy): boolean {
  return selector.length + namespaceSelector.length > 0;
}
