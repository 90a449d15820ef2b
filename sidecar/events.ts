// What a sidecar reports to the program that has started it.

import type { Approval, Question } from '../core/approval/approval.ts';
import type { BudgetAct, BudgetDone } from '../core/extra/budget-act.ts';
import type { PolicyLoad } from '../core/policy/policy-source.ts';
import type { StopAct } from '../core/stop/stop-act.ts';
import type { RecordsEvent } from './records/call-records.ts';

export type SidecarEvent =
  /** After every change of policies, including a rejected one. */
  | { readonly kind: 'policies-changed'; readonly load: PolicyLoad; readonly revision: number }
  | RecordsEvent
  /** A command has made or lifted a stop. Also at startup, for each active stop. */
  | { readonly kind: 'stop-changed'; readonly stop: StopAct; readonly isLifted: boolean }
  /** This process has applied a top-up, a reset or an undo. */
  | { readonly kind: 'budget-changed'; readonly act: BudgetAct; readonly done: BudgetDone }
  /** Once for each runaway, and again when it is stopped. */
  | { readonly kind: 'runaway'; readonly sentences: string }
  /** Once for each approval request that a call waits for. The call's arguments are left out. */
  | { readonly kind: 'approval-asked'; readonly asked: Question & { readonly id: string } }
  | { readonly kind: 'approval-answered'; readonly approval: Approval };

/** Called on the request path, so it must not throw. */
export type OnEvent = (event: SidecarEvent) => void;
