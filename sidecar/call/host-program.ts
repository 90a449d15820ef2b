// The program that starts a sidecar: what it gives to every part, and the events that it receives.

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
import type { Warning } from '../../core/view/standing.ts';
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
  /** The user's state folder, to which `flyball stop` writes. Undefined: no stops are read from disk. */
  readonly stopFolder?: string | undefined;
  /**
   * The same folder, if this process may add to it: quarantines, stops from its page, answers to approval requests,
   * changes of budgets, and which notices were sent. Undefined: these end with the process.
   */
  readonly recordFolder?: string | undefined;
  /** How a person proves their presence to lift a stop or allow more. Undefined: those routes are not served. */
  readonly confirmation?: Confirmation | undefined;
  readonly onEvent: OnEvent;
};

/** The limit that decided a call, or only the policy if no limit did. */
export type Binding = { readonly policy: PolicyName; readonly limit?: string };

/** A call that was held, denied, or given another model or a budget note, or that a Shadow policy would have treated so. */
export type LimitedCall = {
  /** The id of the decision. */
  readonly id: string;
  readonly wallMs: number;
  readonly agent: string;
  readonly tool: string;
  readonly outcome: DecisionOutcome;
  /** Undefined if the call was allowed. */
  readonly reason: Reason | undefined;
  /** The limit or policy that decided. Undefined if no policy did. */
  readonly binding: Binding | undefined;
  /** The wait that the denial asked of the caller; 0 = none. */
  readonly waitMs: number;
  readonly heldMs: number;
  readonly modelChange?: ModelChange | undefined;
  readonly budgetNote?: BudgetNote | undefined;
  /** Set if a top-up of the binding budget would help: the values of the call's key in it. */
  readonly budgetKey?: Readonly<Record<string, string>> | undefined;
};

export type SidecarEvent =
  /** After every change of policies, including a rejected one. `agent` has the labels that selectors tested. */
  | {
      readonly kind: 'policies-changed';
      readonly load: PolicyLoad;
      readonly revision: number;
      readonly agent: Selectable;
    }
  /** A bucket has reached a band of `warnAt`. Once per band. */
  | { readonly kind: 'limit-warning'; readonly warning: Warning; readonly call: Call }
  /** A call was not allowed at once, or a Shadow policy would have limited it. */
  | { readonly kind: 'call-limited'; readonly call: LimitedCall }
  /** A file cannot be written any more, or budgets are saved again. */
  | { readonly kind: 'saving-changed'; readonly sentence: string; readonly level: LogLevel }
  /** A command has made or lifted a stop. Also at startup, for each active stop. */
  | { readonly kind: 'stop-changed'; readonly stop: StopAction; readonly isLifted: boolean }
  /** This process has applied a top-up, a reset or an undo. */
  | { readonly kind: 'budget-changed'; readonly act: BudgetAction; readonly done: BudgetDone }
  /** At shutdown, if jobs that have started since this process did are still open in its state folder. */
  | { readonly kind: 'jobs-left-open'; readonly jobs: readonly OpenJob[] }
  /** Once for each runaway, and again when it is stopped. */
  | { readonly kind: 'runaway'; readonly sentences: string }
  /** Once for each approval request that a call waits for. The call's arguments are left out. */
  | { readonly kind: 'approval-asked'; readonly asked: Question & { readonly id: string } }
  | { readonly kind: 'approval-answered'; readonly approval: Approval };

/** Called on the request path, so it must not throw. */
export type OnEvent = (event: SidecarEvent) => void;
