// The interface to the program that hosts a sidecar: the dependencies it provides and the events it receives.

import type { Approval, AskedQuestion } from '../../core/approvals/approval.ts';
import type { BudgetNote } from '../../core/budget-notes/budget-note.ts';
import type { BudgetAction, BudgetDone } from '../../core/budgets/budget-action.ts';
import type { BudgetSearch } from '../../core/budgets/budget-search.ts';
import type { Call } from '../../core/call/call.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { Denial, PolicyName } from '../../core/denial/denial.ts';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import type { CauseFacts } from '../../core/page/denial-cause.ts';
import type { Selectable } from '../../core/policy/plan.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import type { Warning } from '../../core/view/limit-status.ts';
import type { Confirmation } from '../../lib/admin/confirmation.ts';
import type { Log, LogLevel } from '../../lib/runtime/log.ts';
import type { Workload } from '../identity/identity.ts';
import type { Provider } from '../protocol/providers.ts';
import type { DecisionOutcome } from './outcomes.ts';
import type { HoldCause } from './waited.ts';

export type HostProgram = {
  /** The version of this build. */
  readonly version: string;
  readonly workload: Workload;
  readonly log: Log;
  readonly providers: readonly Provider[];
  /** The user's default state folder, to which `flyball stop` writes. A pod has none. */
  readonly userFolder?: string | undefined;
  /**
   * Verifies that a request comes from a human. It guards the routes that lift a stop or allow more usage. If
   * undefined, those routes are not served.
   */
  readonly confirmation?: Confirmation | undefined;
  /** True if nobody can give a verdict. A call that needs approval is then denied instead of held. */
  readonly lacksApprover?: boolean | undefined;
  /** Returns the `remedy` of a denial, if the host has one. Called on the request path, so it must not throw. */
  readonly remedyOf?: ((denial: Denial, call: Call) => string | undefined) | undefined;
  readonly onEvent: OnEvent;
};

/** The policy that decided a call. `limit` is set if one of its limits made the decision. */
export type Binding = { readonly policy: PolicyName; readonly limit?: string };

/**
 * A call that a policy affected. It was held, denied, switched to another model, or given a budget note. This includes
 * calls that a Shadow policy would have affected. A call whose provider failed is reported in the same way.
 */
export type LimitedCall = {
  /** The id of the decision. */
  readonly id: string;
  readonly wallMs: number;
  readonly agent: string;
  readonly tool: string;
  readonly outcome: DecisionOutcome;
  /** Why the call was denied or, if it has a `host`, why its upstream failed. Absent for other calls. */
  readonly cause: CauseFacts | undefined;
  /** The limit or policy that decided. Undefined if no policy did. */
  readonly binding: Binding | undefined;
  /** The denial's retry delay, or 0 if it has none. */
  readonly waitMs: number;
  readonly heldMs: number;
  readonly heldFor?: HoldCause | undefined;
  readonly modelChange?: ModelChange | undefined;
  readonly budgetNote?: BudgetNote | undefined;
  /** The budget and key that caused the denial. Set only if a top-up would help. */
  readonly shortBudget?: BudgetSearch | undefined;
};

export type SidecarEvent =
  /**
   * Emitted after every policy change, including a rejected one. `agent` contains the labels used to match policy
   * selectors.
   */
  | {
      readonly kind: 'policies-changed';
      readonly load: PolicyLoad;
      readonly revision: number;
      readonly agent: Selectable;
    }
  /** A bucket reached a `warnAt` threshold. Emitted once per threshold. */
  | { readonly kind: 'limit-warning'; readonly warning: Warning; readonly call: Call }
  /** A window of a subscription plan is close to its ceiling, or the ceiling cannot be enforced. */
  | { readonly kind: 'plan-warning'; readonly sentence: string }
  /** A call was not allowed immediately, or a Shadow policy would have limited it. */
  | { readonly kind: 'call-limited'; readonly call: LimitedCall }
  /** Emitted when writing a file starts to fail, and when budgets can be saved again. */
  | {
      readonly kind: 'saving-changed';
      readonly sentence: string;
      readonly level: LogLevel;
      /** Whether usage is saved again. Absent if the event concerns another file. */
      readonly isUsageSaved?: boolean;
    }
  /** A command created or lifted a stop. Also emitted at startup for each active stop. */
  | { readonly kind: 'stop-changed'; readonly stop: StopAction; readonly isLifted: boolean }
  /** This process has applied a top-up, a reset or an undo. */
  | { readonly kind: 'budget-changed'; readonly act: BudgetAction; readonly done: BudgetDone }
  /** Emitted at shutdown if jobs that started during this process's lifetime are still open in the state folder. */
  | { readonly kind: 'jobs-left-open'; readonly jobs: readonly OpenJob[] }
  /** Emitted once for each runaway, and again when it is stopped. */
  | { readonly kind: 'runaway'; readonly sentences: string }
  /** Emitted once for each approval request that a call waits for. The call's arguments are omitted. */
  | { readonly kind: 'approval-asked'; readonly asked: AskedQuestion }
  | { readonly kind: 'approval-answered'; readonly approval: Approval };

/** Called on the request path, so it must not throw. */
export type OnEvent = (event: SidecarEvent) => void;
