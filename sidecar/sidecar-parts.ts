// What a sidecar is given, and what its parts share.

import type { Approval, Question } from '../core/approval/approval.ts';
import type { BudgetAct, BudgetDone } from '../core/extra/budget-act.ts';
import type { PolicyLoad, PolicySource } from '../core/policy/policy-source.ts';
import type { StopAct } from '../core/stop/stop-act.ts';
import type { Warning } from '../core/view/standing.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Lifecycle } from '../runtime/lifecycle.ts';
import type { Log } from '../runtime/log.ts';
import type { Confirmation } from './identity/confirmation.ts';
import type { Workload } from './identity/identity.ts';
import type { Provider } from './protocol/providers.ts';
import type { LimitedCall } from './records/call-recorder.ts';
import type { BudgetFolder } from './usage-store/kept-use.ts';

/** What a sidecar is made of beside its settings. */
export type SidecarParts = {
  /** Of this build. */
  readonly version: string;
  /** Of a sidecar that follows no control plane. */
  readonly source: PolicySource | undefined;
  readonly workload: Workload;
  readonly log: Log;
  readonly providers: readonly Provider[];
  /** Where the built-in upstreams are, by name; settings may replace them. */
  readonly upstreams: ReadonlyMap<string, URL>;
  /** Where budgets are kept that every `flyball run` of this user spends, unless settings have a `state`; undefined = nowhere. */
  readonly budgets?: BudgetFolder | undefined;
  /** Told when a bucket reaches a band of `warnAt`, once per band. */
  limitWarned(warning: Warning): void;
  /** Told of each call that was not allowed at once, or by a Shadow policy would not have been. */
  callLimited?(call: LimitedCall): void;
  /** The state folder of this user, where `flyball stop` writes; undefined = none is read. */
  readonly stopFolder?: string | undefined;
  /** What a person shows to lift a stop or to allow more here; undefined = there are no routes for that. */
  readonly confirmation?: Confirmation | undefined;
  /** Told of each stop that a command has made or lifted, and at the start of those that are active. */
  stopChanged?(stop: StopAct, isLifted: boolean): void;
  /** Told of each extra amount, reset and undo that was done here. */
  budgetChanged?(act: BudgetAct, done: BudgetDone): void;
  /** Told once of each runaway, and again when it is stopped: sentences for people. */
  runawayNoticed?(sentences: string): void;
  /** Told once of each approval request that a call waits for, without its arguments. */
  approvalAsked?(asked: Question & { readonly id: string }): void;
  /** Told of each answer that is given here. */
  approvalAnswered?(approval: Approval): void;
  /** Told after every change of policies, and when one was refused. */
  policiesChanged(load: PolicyLoad, revision: number): void;
};

/** What every part is opened on. Parts are stopped in the reverse of the order in which they were opened. */
export type Foundation = { readonly clock: Clock; readonly lifecycle: Lifecycle };

/** Extra time for parts that only write down what is left. */
export const CLOSE_GRACE_MS = 2_000;
