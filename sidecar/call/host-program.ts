// The interface to the program that hosts a sidecar: the dependencies it provides and the events it receives.

import type { Approval, Question } from '../../core/approvals/approval.ts';
import type { BudgetNote } from '../../core/budget-notes/budget-note.ts';
import type { BudgetAction, BudgetDone } from '../../core/budgets/budget-action.ts';
import type { Call } from '../../core/call/call.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { PolicyName, Reason } from '../../core/denial/denial.ts';
import type { OpenJob } from '../../core/late/open-job.ts';
import type { Selectable } from '../../core/policy/plan.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import type { Warning } from '../../core/view/limit-status.ts';
import type { Log, LogLevel } from '../../lib/runtime/log.ts';
import type { Confirmation } from '../identity/confirmation.ts';
import type { Workload } from '../identity/identity.ts';
import type { Provider } from '../protocol/providers.ts';
import type { DecisionOutcome } from './outcomes.ts';

export type HostProgram = {
  /** The version of this build. */
  readonly version: string;
  readonly workload: Workload;
  readonly log: Log;
  readonly providers: readonly Provider[];
  /** The user's state folder, to which `flyball stop` writes. If undefined, no stops are read from disk. */
  readonly stopFolder?: string | undefined;
  /**
   * The state folder, if this process may write to it: quarantines, stops from the web UI, approval verdicts, budget
   * changes and sent notices. If undefined, these are lost when the process exits.
   */
  readonly recordFolder?: string | undefined;
  /**
   * Verifies that a human made a request to lift a stop or to allow more usage. If undefined, those routes are not
   * served.
   */
  readonly confirmation?: Confirmation | undefined;
  readonly onEvent: OnEvent;
};

/** The limit that decided a call, or only the policy if no limit did. */
export type Binding = { readonly policy: PolicyName; readonly limit?: string };

/**
 * A call that was held, denied, or given another model or a budget note, or that would have been under a Shadow policy.
 */
export type LimitedCall = {
  /** The id of the decision. */
  readonly id: string;
  readonly wallMs: number;
  readonly agent: string;
  readonly tool: string;
  readonly outcome: DecisionOutcome;
  /** The denial reason; undefined if the call was allowed. */
  readonly reason: Reason | undefined;
  /** The limit or policy that decided. Undefined if no policy did. */
  readonly binding: Binding | undefined;
  /** The denial's retry delay, or 0 if it has none. */
  readonly waitMs: number;
  readonly heldMs: number;
  readonly modelChange?: ModelChange | undefined;
  readonly budgetNote?: BudgetNote | undefined;
  /** The call's key values in the binding budget. Set only if a top-up would help. */
  readonly budgetKey?: Readonly<Record<string, string>> | undefined;
};

export type SidecarEvent =
  /**
   * Emitted after every policy change, including a rejected one. `agent` has the labels that selectors were matched
   * against.
   */
  | {
      readonly kind: 'policies-changed';
      readonly load: PolicyLoad;
      readonly revision: number;
      readonly agent: Selectable;
    }
  /** A bucket reached a `warnAt` threshold. Emitted once per threshold. */
  | { readonly kind: 'limit-warning'; readonly warning: Warning; readonly call: Call }
  /** A call was not allowed immediately, or a Shadow policy would have limited it. */
  | { readonly kind: 'call-limited'; readonly call: LimitedCall }
  /** Writing a file started to fail, or saving budgets recovered. */
  | { readonly kind: 'saving-changed'; readonly sentence: string; readonly level: LogLevel }
  /** A command created or lifted a stop. Also emitted at startup for each active stop. */
  | { readonly kind: 'stop-changed'; readonly stop: StopAction; readonly isLifted: boolean }
  /** This process has applied a top-up, a reset or an undo. */
  | { readonly kind: 'budget-changed'; readonly act: BudgetAction; readonly done: BudgetDone }
  /** Emitted at shutdown if the state folder still has open jobs that started during this process's lifetime. */
  | { readonly kind: 'jobs-left-open'; readonly jobs: readonly OpenJob[] }
  /** Emitted once for each runaway, and again when it is stopped. */
  | { readonly kind: 'runaway'; readonly sentences: string }
  /** Emitted once for each approval request that a call waits for. The call's arguments are omitted. */
  | { readonly kind: 'approval-asked'; readonly asked: Question & { readonly id: string } }
  | { readonly kind: 'approval-answered'; readonly approval: Approval };

/** Called on the request path, so it must not throw. */
export type OnEvent = (event: SidecarEvent) => void;
