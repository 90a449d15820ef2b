// The queries and actions of the web page at a replica.

import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { PageSource, PageState } from '../../core/page/page-source.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { activeAt } from '../../core/stop/stop-act.ts';
import type { MostUsed } from '../../core/view/limit-view.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import type { ReplicaApprovals } from '../approvals/replica-approvals.ts';
import { findSavedBudgets, type ReplicaBudgets } from '../budgets/budget-routes.ts';
import type { ReplicaState } from '../replica-state.ts';
import type { ReplicaStops } from '../stops/replica-stops.ts';
import { actAndLog } from '../stops/stop-routes.ts';
import type { Store } from '../store/store.ts';
import type { ActivityBoard } from './activity-board.ts';
import type { LimitExchange } from './limit-exchange.ts';
import { readPolicyEdits } from './policy-edits.ts';
import { toPolicyStops } from './policy-stops.ts';

/** What the page needs of its replica. */
export type ShownReplica = ReplicaBudgets & {
  readonly state: ReplicaState;
  readonly stops: ReplicaStops;
  readonly approvals: Pick<ReplicaApprovals, 'keeper'>;
};

export type PageSourceParts = {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly history: HistoryReader;
  readonly board: ActivityBoard;
  readonly limits: LimitExchange;
  /** The active policies. */
  policies(): readonly Policy[];
};

/** How long the limit usage of the other replicas is cached. A budget change at this replica clears the cache. */
const LIMITS_MS = 2_000;

/** Creates the source. It does no work between requests. */
export function createPageSource(replica: ShownReplica, parts: PageSourceParts): PageSource {
  const { store, clock, log, history, board } = parts;
  const { stops } = replica;
  const { keeper } = replica.approvals;
  let kept: { readonly limits: Promise<MostUsed>; readonly atMs: number } | undefined;
  const forgetLimits = (): void => {
    kept = undefined;
  };
  const state = async (): Promise<PageState> => {
    if (kept === undefined || clock.nowMs() - kept.atMs >= LIMITS_MS)
      kept = { limits: parts.limits.read(), atMs: clock.nowMs() };
    const [limits, acts, approvals] = await Promise.all([kept.limits, stops.stops(), keeper.list()]);
    const { registry, ...sidecars } = replica.state;
    const revision = registry?.kind === 'current' ? registry.policies.revision : 0;
    const { agents } = board;
    return {
      ...{ ...limits, revision, agents },
      ...countSidecars(sidecars, revision, board),
      stops: activeAt([...acts, ...toPolicyStops(parts.policies(), revision, agents)], clock.wallMs()),
      approvals: approvals.filter((approval) => approval.state === 'open'),
    };
  };
  return {
    ...{ history, state },
    acts: async () => ({
      stops: await stops.history(),
      answers: await keeper.history(),
      budgets: await replica.budgets.history(),
      policies: await readPolicyEdits(store),
    }),
    stop: (act) => actAndLog(stops, act, log),
    answer: (answer) => keeper.answer(answer, true).finally(forgetLimits),
    findBudgets: (search) => findSavedBudgets(replica.budgetRules, store, search),
    changeBudget: (act) => replica.budgets.act(act).finally(forgetLimits),
  };
}

/**
 * Counts each sidecar as connected or `silent`. Silent are earlier versions, which do not report, and disconnected
 * sidecars that may still make calls.
 */
function countSidecars(
  { sidecars, missing }: Pick<ReplicaState, 'sidecars' | 'missing'>,
  revision: number,
  board: ActivityBoard,
): Pick<PageState, 'sidecars' | 'sidecarsIn'> {
  const all = { connected: 0, silent: 0, behind: 0 };
  const sidecarsIn = new Map<string, typeof all>();
  const count = (namespace: string, kind: keyof typeof all): void => {
    const own = sidecarsIn.get(namespace) ?? { connected: 0, silent: 0, behind: 0 };
    sidecarsIn.set(namespace, own);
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
