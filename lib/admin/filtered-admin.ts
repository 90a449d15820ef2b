// Filters the lists of an `Admin` to the namespaces that a user may read, or to the selected namespace.

import type { Approval } from '../../core/approvals/approval.ts';
import { namespaceOfBucket } from '../../core/budgets/budget-search.ts';
import { namespaceOfStop } from '../../core/page/causes.ts';
import { reaches, sees, type ViewerContext } from '../../core/page/viewer-context.ts';
import { matchesGlob } from '../../core/policy/value/glob.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import type { ReplicaAdmin } from './admin.ts';

type Visibility = Pick<ViewerContext, 'reads' | 'shown'>;

/**
 * Wraps `admin` with filtered lists. Hidden approval requests cannot be approved or denied. Other methods delegate to
 * `admin`.
 */
export function filteredAdmin<Whole extends ReplicaAdmin>(admin: Whole, context: Visibility): Whole {
  if (context.shown === 'all') return admin;
  const isStopShown = (stop: StopAction): boolean =>
    sees(context, namespaceOfStop(stop)) || isGeneral(stop, context);
  const isRequestShown = ({ namespace }: Approval): boolean => reaches(context.shown, namespace);
  const approvals = async () => (await admin.approvals()).filter(isRequestShown);
  const narrowed: Partial<ReplicaAdmin> = {
    stops: async () => (await admin.stops()).filter(isStopShown),
    stopHistory: async () => (await admin.stopHistory()).filter(isStopShown),
    stopReach: async (namespace) =>
      (await admin.stopReach(namespace, context.reads)).filter(({ stop }) => isStopShown(stop)),
    approvals,
    approvalCall: async (id) =>
      (await approvals()).some((each) => each.id === id) ? admin.approvalCall(id) : undefined,
    approvalHistory: async () => (await admin.approvalHistory()).filter(isRequestShown),
    answer: async (verdict, isOnlyFirst) =>
      (await approvals()).some(({ id }) => id === verdict.id)
        ? admin.answer(verdict, isOnlyFirst)
        : { outcome: 'unknown' },
    budgetHistory: async () =>
      (await admin.budgetHistory()).filter(({ act }) => sees(context, namespaceOfBucket(act.bucket))),
    openJobs: async () =>
      (await admin.openJobs()).filter(({ namespace }) => reaches(context.shown, namespace)),
  };
  return { ...admin, ...narrowed };
}

/**
 * Whether a multi-namespace stop may be shown to this user. It must apply to a visible namespace. It must not name an
 * agent, user or key, because that name could belong to another tenant.
 */
function isGeneral({ target }: StopAction, { shown }: Visibility): boolean {
  const { namespace = '*', agent, user, session, key, runaway } = target;
  if ((agent ?? user ?? session ?? key ?? runaway) !== undefined) return false;
  return shown === 'all' || [...shown].some((name) => matchesGlob(namespace, name));
}
