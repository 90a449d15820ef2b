// What the page reads. It is the same for one process and for a control plane.

import type { Approval } from '../approvals/approval.ts';
import type { HistoryRecord } from '../budgets/write-off.ts';
import type { Policy } from '../policy/policy.ts';
import type { Stop } from '../policy/stop-rule.ts';
import type { StopAction } from '../stops/stop-action.ts';
import type { KeyView } from '../view/limit-view.ts';
import type { AgentActivity } from './agent-activity.ts';

/** `silent`: sidecars that do not report. `behind`: connected, but not at the revision of the active policies. */
export type SidecarCounts = { readonly connected: number; readonly silent: number; readonly behind: number };

/** One limit for one key. Replicas of earlier versions send neither of the further fields. */
export type PageLimit = KeyView & {
  /** The key parts of the limit. Unlike `key`, an unused limit has them too. */
  readonly per?: readonly string[];
  /** For a budget: its recent spending, in the smallest steps of its unit. See `UseTrend`. */
  readonly stepsPerMinute?: number;
};

/** See `MostUsed`. */
export type PageLimits = { readonly limits: readonly PageLimit[]; readonly omittedKeys: number };

/** The current state of limits, agents, stops and approvals, in all namespaces. */
export type PageState = PageLimits & {
  /** Set if this is only what is saved in a state folder, and what agents do now is unknown. It says so, in sentences. */
  readonly savedNote?: string;
  /** The revision of the active policies. */
  readonly revision: number;
  /** The custom key parts of the active policies. */
  readonly policies?: readonly Pick<Policy, 'namespace' | 'customParts'>[];
  /** The labels of the active policies that apply only to some pods or namespaces; absent for a standalone sidecar. */
  readonly policiesWithSelectors?: ReadonlySet<string>;
  /** The pod name of a standalone sidecar, which all its agents share. */
  readonly pod?: string;
  readonly sidecars: SidecarCounts;
  /** The counts by namespace; absent for a standalone sidecar. */
  readonly sidecarsIn?: ReadonlyMap<string, SidecarCounts>;
  /** Each agent once, regardless of its number of sidecars. */
  readonly agents: readonly AgentActivity[];
  /** The active stops: `StopAction`s of people and runaway rules, and `Stop`s of policies. */
  readonly stops: readonly (Stop | StopAction)[];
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

/** Past acts, as far as they are kept. Each list has the oldest first. */
export type ActionHistory = {
  readonly stops: readonly StopAction[];
  readonly answers: readonly Approval[];
  readonly budgets: readonly HistoryRecord[];
  readonly policies: readonly PolicyEdit[];
};
