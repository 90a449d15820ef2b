// An event about a stop, an approval request or a budget. Each event is reported by one replica, after the change has
// been applied.

import type { Approval } from '../../core/approvals/approval.ts';
import type { BudgetAction, BudgetRecord } from '../../core/budgets/budget-action.ts';
import type { BudgetTotal } from '../../core/budgets/incident.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';

export type AdminEvent =
  | { readonly kind: 'stop'; readonly action: StopAction }
  /** An approval request was opened or decided. */
  | { readonly kind: 'approval'; readonly approval: Approval }
  /** `units` is the amount that was added or revoked. */
  | { readonly kind: 'budget'; readonly action: BudgetAction; readonly units: number }
  /** The write-offs of an incident were refunded in one budget. */
  | { readonly kind: 'refund'; readonly total: BudgetTotal<BudgetRecord> };

export type AdminListener = { readonly onAdminEvent?: ((event: AdminEvent) => void) | undefined };
