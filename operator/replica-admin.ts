// The control plane's admin operations, available through any replica.

import { findBudgets, isNamed } from '../core/budgets/budget-search.ts';
import type { HistoryReader } from '../core/history/usage-history.ts';
import { shardOf } from '../core/lease/protocol/shard.ts';
import { reaches } from '../core/page/viewer-context.ts';
import type { LimitRule } from '../core/policy/plan.ts';
import { activeAt, type StopAction } from '../core/stops/stop-action.ts';
import type { ReplicaAdmin, StopResult } from '../lib/admin/admin.ts';
import type { ApprovalKeeper } from '../lib/admin/approval-keeper.ts';
import type { KeyChange, KeyResult } from '../lib/admin/key-requests.ts';
import { readClock } from '../lib/runtime/clock.ts';
import { reportFull } from '../lib/runtime/full-tables.ts';
import { Problem } from '../lib/runtime/problem.ts';
import type { BudgetRegister } from './budgets/budget-register.ts';
import { refundIncident } from './budgets/incident-refund.ts';
import { actInCluster } from './clusters/cluster-stops.ts';
import type { HubStops } from './clusters/hub-stops.ts';
import type { SharedKeys } from './gateway/shared-keys.ts';
import type { SharedJobs } from './jobs/shared-jobs.ts';
import type { PageData } from './page/page-data.ts';
import type { ControlReplicaOptions } from './replica-options.ts';
import { readSavedUsage } from './shards/usage-table.ts';
import type { SidecarServer } from './sidecars/sidecar-server.ts';
import type { StopAcknowledgements } from './sidecars/stop-acknowledgements.ts';
import type { ReplicaStops } from './stops/replica-stops.ts';
import { announceStop } from './stops/stop-announcement.ts';

type Stores = {
  readonly stops: ReplicaStops;
  readonly stopAcknowledgements: Pick<StopAcknowledgements, 'confirm' | 'measure'>;
  readonly hubStops: HubStops | undefined;
  readonly approvals: { readonly keeper: ApprovalKeeper };
  readonly budgets: BudgetRegister;
  readonly jobs: Pick<SharedJobs, 'list'>;
  readonly keys: Pick<SharedKeys, 'read' | 'record'>;
  readonly sidecarServer: Pick<SidecarServer, 'hasGatewayIn'>;
  readonly budgetRules: readonly LimitRule[];
  readonly pageData: Pick<PageData, 'agents' | 'matchesRunningAgent'>;
};

type Options = Pick<
  ControlReplicaOptions,
  'store' | 'clock' | 'log' | 'metrics' | 'onAdminEvent' | 'hubLink'
>;

/**
 * Creates the admin operations. `budgetRules` is read again for each search.
 *
 * @throws From any method, if the store operation fails.
 */
export function createReplicaAdmin(replica: Stores, history: HistoryReader, options: Options): ReplicaAdmin {
  const { store, clock } = options;
  const { stops, hubStops, budgets } = replica;
  const { keeper } = replica.approvals;
  return {
    stops: () => stops.stops(),
    stopHistory: () => stops.history(),
    // A user cannot claim that an action comes from the hub.
    stop: ({ origin: _origin, hubRevision: _revision, ...action }) => act(replica, action, options),
    stopReach: async (namespace, reads = 'all') => {
      const active = activeAt(await stops.stops(), clock.wallMs());
      const scope =
        namespace === undefined ? reads : new Set([namespace].filter((each) => reaches(reads, each)));
      const reachOf = (await hubStops?.measure()) ?? replica.stopAcknowledgements.measure(scope);
      return active.map((stop) => ({ stop, reach: reachOf(stop) }));
    },
    approvals: () => keeper.list(),
    approvalCall: (id) => keeper.wholeCall(id),
    approvalHistory: () => keeper.history(),
    answer: (answer, isOnlyFirst) => keeper.recordVerdict(answer, isOnlyFirst),
    findBudgets: async (search) => {
      const rules = replica.budgetRules;
      const shards = new Set(rules.filter(({ id }) => isNamed(id, search.limit)).map(shardOf));
      // Usage is saved before anything is granted, so every key with usage is in the store.
      const saved = (await Promise.all([...shards].map((shard) => readSavedUsage(store, shard)))).flat();
      const ids = rules.map(({ id }) => id);
      return findBudgets(ids, () => saved, search);
    },
    budgetHistory: () => budgets.history(),
    changeBudget: (action) => budgets.act(action),
    refund: (request, rights = { reads: 'all', acts: 'all' }) =>
      refundIncident(request, { ...rights, register: budgets, clock, rules: replica.budgetRules }),
    usage: (query) => history.query(query),
    openJobs: () => replica.jobs.list(),
    agents: (namespace) => replica.pageData.agents(namespace),
    keyRecords: (query) => replica.keys.read(query),
    recordKeys: (change) => recordKeys(replica, change),
  };
}

async function act(replica: Stores, action: StopAction, options: Options): Promise<StopResult> {
  const { stops, hubStops } = replica;
  const started = readClock(options.clock);
  const stored = (await hubStops?.act(action)) ?? {
    outcome: await actInCluster(stops, action, options.hubLink !== undefined),
  };
  if (stored.outcome === 'done') announceStop(action, options.log, options);
  if (stored.outcome === 'full') reportFull(options.metrics, 'stops');
  const result: StopResult = { ...stored, ...(stops.isUnsaved(action) && { unsaved: true }) };
  // A hub does not know which agents are running.
  if (action.kind !== 'stop' || hubStops !== undefined || stored.outcome !== 'done') return result;
  const reach = await replica.stopAcknowledgements.confirm(action, started);
  const isMatched =
    reach.missed.some(({ cause }) => cause === 'no-sidecar') ||
    replica.pageData.matchesRunningAgent(action.target);
  return { ...result, reach, ...(!isMatched && { unmatched: true }) };
}

async function recordKeys(
  { keys, sidecarServer }: Stores,
  { namespace, records }: KeyChange,
): Promise<KeyResult> {
  try {
    await keys.record(namespace, records);
  } catch (error) {
    if (error instanceof Problem && error.code === 'EXHAUSTED')
      return { outcome: 'full', problem: error.message };
    throw error;
  }
  return { outcome: sidecarServer.hasGatewayIn(namespace) ? 'done' : 'unmatched' };
}
