// An event for a stop, approval request or budget. One replica reports each event after it is applied.

import type { Approval } from '../../core/approvals/approval.ts';
import type { BudgetAction } from '../../core/budgets/budget-action.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';

export type AdminEvent =
  | { readonly kind: 'stop'; readonly action: StopAction }
  /** An approval request was opened or decided. */
  | { readonly kind: 'approval'; readonly approval: Approval }
  /** `units` is the amount that was added or revoked. */
  | { readonly kind: 'budget'; readonly action: BudgetAction; readonly units: number };

export type AdminListener = { readonly onAdminEvent?: ((event: AdminEvent) => void) | undefined };
