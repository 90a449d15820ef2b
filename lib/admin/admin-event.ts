// What has happened to a stop, an approval request or a budget. One replica reports each, once it is applied.

import type { Approval } from '../../core/approvals/approval.ts';
import type { BudgetAction } from '../../core/budgets/budget-action.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';

export type AdminEvent =
  | { readonly kind: 'stop'; readonly action: StopAction }
  /** A request was opened or answered. */
  | { readonly kind: 'approval'; readonly approval: Approval }
  /** `units` is the amount that was added or taken back. */
  | { readonly kind: 'budget'; readonly action: BudgetAction; readonly units: number };

export type AdminListener = { readonly onAdminEvent?: ((event: AdminEvent) => void) | undefined };
