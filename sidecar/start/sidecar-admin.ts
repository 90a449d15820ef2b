// Admin actions for a single `flyball run` or `flyball serve` process.

import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import { type AdminAction, adminRoutes, type SidecarAdmin } from '../../lib/admin/admin.ts';
import type { ApprovalKeeper } from '../../lib/admin/approval-keeper.ts';
import type { Confirmation } from '../../lib/admin/confirmation.ts';
import type { SidecarAdminRoutes } from '../front-ends/http/admin-routes.ts';
import type { OwnBudgets } from '../state/usage/own-budgets.ts';
import type { StopSources } from '../steps/stops/stop-sources.ts';

/** Actions that CLI commands perform directly in the state folder. Only the web UI sends them to a sidecar. */
const IN_STATE_FOLDER: readonly AdminAction[] = ['stopHistory', 'budgetHistory'];

/** Actions that use data stored in the control plane, if the sidecar has one. */
const AT_CONTROL_PLANE: readonly AdminAction[] = [
  'approvals',
  'approvalCall',
  'approvalHistory',
  'answer',
  'usage',
  'openJobs',
];

export type SidecarAdminParts = {
  readonly stops: StopSources;
  readonly keeper: ApprovalKeeper;
  readonly budgets: OwnBudgets;
  openJobs(): readonly OpenJob[];
};

/**
 * Creates the admin actions. `history` is undefined when using a control plane.
 * @throws Problem or a system error (as a rejection) from the returned methods.
 */
export function createSidecarAdmin(
  { stops, keeper, budgets, openJobs }: SidecarAdminParts,
  history: HistoryReader | undefined,
): SidecarAdmin {
  return {
    stops: () => stops.listStopsNeedingCode(),
    stopHistory: async () => stops.stopFileActions,
    resume: async (action) => {
      stops.liftGuarded(action);
      return { outcome: 'done' };
    },
    approvals: () => keeper.list(),
    approvalCall: (id) => keeper.wholeCall(id),
    approvalHistory: () => keeper.history(),
    answer: (verdict, isOnlyFirst) => keeper.recordVerdict(verdict, isOnlyFirst),
    findBudgets: async (search) => budgets.find(search),
    budgetHistory: async () => budgets.history(),
    changeBudget: async (action) => budgets.act(action),
    usage: async (query) => history?.query(query) ?? [],
    openJobs: async () => openJobs(),
  };
}

/**
 * Returns the admin routes for the user at the terminal. There are no routes if `confirmation` is unset, as it is in a
 * pod.
 */
export function toAdminRoutes(
  stores: SidecarAdminParts,
  history: HistoryReader | undefined,
  confirmation: Confirmation | undefined,
): SidecarAdminRoutes | undefined {
  const omitted = [...IN_STATE_FOLDER, ...(history === undefined ? AT_CONTROL_PLANE : [])];
  return confirmation && { confirmation, ...adminRoutes(createSidecarAdmin(stores, history), omitted) };
}
