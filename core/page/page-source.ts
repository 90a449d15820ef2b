// The port of the page: what it reads and does, the same in one process and on a control plane.

import type { Approval, PersonAnswer } from '../approval/approval.ts';
import type { AnswerOutcome } from '../approval/approval-book.ts';
import type { BudgetAct, BudgetRecord, BudgetResult } from '../extra/budget-act.ts';
import type { BudgetSearch, FoundBudgets } from '../extra/budget-search.ts';
import type { HistoryReader } from '../history/usage-history.ts';
import type { Stop } from '../policy/stop-rule.ts';
import type { StopAct } from '../stop/stop-act.ts';
import type { MostUsed } from '../view/limit-view.ts';
import type { AgentActivity } from './agent-activity.ts';

/** `silent`: they do not report. `behind`: connected, and not at the revision of the active policies. */
export type SidecarCounts = { readonly connected: number; readonly silent: number; readonly behind: number };

/** How everything stands, in all namespaces. */
export type PageState = MostUsed & {
  /** Of the active policies. */
  readonly revision: number;
  readonly sidecars: SidecarCounts;
  /** The same by namespace; left out by a sidecar that is alone. */
  readonly sidecarsIn?: ReadonlyMap<string, SidecarCounts>;
  /** Each agent once, whatever number of sidecars it has. */
  readonly agents: readonly AgentActivity[];
  /** Active ones: of people and of rules for runaways, which are `StopAct`s, and of policies. */
  readonly stops: readonly (Stop | StopAct)[];
  /** Open requests. */
  readonly approvals: readonly Approval[];
};

/** A change of one policy. `policy`: see `policyLabel`. */
export type PolicyEdit = {
  readonly atMs: number;
  readonly by: string;
  readonly policy: string;
  readonly change: 'created' | 'changed' | 'deleted';
  readonly revision: number;
};

/** What was done, as far as it is kept; each list has the oldest first. */
export type PastActs = {
  readonly stops: readonly StopAct[];
  readonly answers: readonly Approval[];
  readonly budgets: readonly BudgetRecord[];
  readonly policies: readonly PolicyEdit[];
};

/** It checks no rights: the page does. Each method rejects with a Problem where its store does not answer. */
export interface PageSource {
  readonly history: HistoryReader;
  state(): Promise<PageState>;
  acts(): Promise<PastActs>;
  /** unchanged: a resume found no stop with its target. full: there are too many others. */
  stop(act: StopAct): Promise<'done' | 'unchanged' | 'full'>;
  /** The first answer counts: a request that has one keeps it, and is `unchanged`. */
  answer(answer: PersonAnswer): Promise<AnswerOutcome>;
  findBudgets(search: BudgetSearch): Promise<FoundBudgets>;
  changeBudget(act: BudgetAct): Promise<BudgetResult>;
}
