// The data source of the web UI, which is the same for a single process and a control plane.

import type { Approval } from '../approvals/approval.ts';
import type { HistoryRecord } from '../budgets/write-off.ts';
import type { Policy } from '../policy/policy.ts';
import type { Stop } from '../policy/stop-rule.ts';
import type { StopAction } from '../stops/stop-action.ts';
import type { KeyView } from '../view/limit-view.ts';
import type { AgentActivity } from './agent-activity.ts';
import type { Overview, ToolRuleRow } from './page-api.ts';

/**
 * Sidecar counts. `silent` counts sidecars that are not reporting. `behind` counts connected sidecars that have not
 * applied the active policy revision.
 */
export type SidecarCounts = { readonly connected: number; readonly silent: number; readonly behind: number };

/** One limit for one key. */
export type PageLimit = KeyView & {
  /** See `AgentCaller.scopes`. It defaults to the label of the policy. */
  readonly scopes?: readonly string[];
  /** For a budget: its recent spending per minute, in the unit's smallest denomination. See `UsageTrend`. */
  readonly stepsPerMinute?: number;
};

/** A `StopAction` of a user or a runaway rule, or a policy's `Stop`. A user's stop without `scopes` has every scope. */
export type PageStop = (Stop | StopAction) & Pick<PageLimit, 'scopes'>;

/** See `MostUsed`. */
export type PageLimits = { readonly limits: readonly PageLimit[]; readonly omittedKeys: number };

/** The current state of limits, agents, stops and approvals, in all namespaces. */
export type PageState = PageLimits & {
  /** A note for the user, set by `flyball page`. */
  readonly savedNote?: string;
  readonly gaps?: Overview['gaps'];
  readonly processes?: Overview['processes'];
  /** The revision of the active policies. */
  readonly revision: number;
  /** The custom key parts of the active policies. */
  readonly policies?: readonly Pick<Policy, 'namespace' | 'customParts'>[];
  /** The labels of the active policies that have a pod or namespace selector. Only a control plane has them. */
  readonly policiesWithSelectors?: ReadonlySet<string>;
  /** The pod name of a standalone sidecar, which all its agents share. */
  readonly pod?: string;
  readonly sidecars: SidecarCounts;
  /** The counts by namespace; absent for a standalone sidecar. */
  readonly sidecarsIn?: ReadonlyMap<string, SidecarCounts>;
  /** Each agent once, regardless of its number of sidecars. */
  readonly agents: readonly AgentActivity[];
  readonly toolRules?: readonly ToolRuleRow[];
  readonly stops: readonly PageStop[];
  /** They belong to no namespace. A control plane has none. */
  readonly plans?: Overview['plans'];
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

/** The retained history of actions. Each list is ordered oldest first. */
export type ActionHistory = {
  readonly stops: readonly StopAction[];
  readonly answers: readonly Approval[];
  readonly budgets: readonly HistoryRecord[];
  readonly policies: readonly PolicyEdit[];
};
