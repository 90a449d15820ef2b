// The valid form of a RateLimitPolicy or a ClusterRateLimitPolicy: what `parsePolicy` returns and everything behind it consumes.
// After parsing no code meets the raw form.

import type { Action } from '../action/actions.ts';
import type { CallKind, KeyPart } from '../call/call.ts';
import type { Unit } from '../call/unit.ts';
import type { Calendar } from '../common/calendar.ts';
import type { Stop } from './stop-rule.ts';
import type { Selector } from './value/selector.ts';

/** Enforce refuses; Shadow decides and records, and never refuses. */
export type Mode = 'Enforce' | 'Shadow';

/** One token bucket of a limit. Amounts in the unit's smallest step (USD: micro-dollars). */
export type Rate = {
  readonly limit: number;
  readonly windowMs: number;
  /** Bucket size; defaults to `limit`. Of a strict rate that is logged: its limit. */
  readonly burst: number;
  /** Never more than `limit` in any window: see strict.ts. */
  readonly strict: boolean;
};

/** What bounds a limit: one to four token buckets that all must hold, an amount per period, or a number of calls at once. */
export type Bound =
  | { readonly kind: 'rates'; readonly rates: readonly Rate[] }
  | { readonly kind: 'budget'; readonly limit: number; readonly calendar: Calendar; readonly idleMs?: number }
  | { readonly kind: 'max'; readonly max: number };

/** Which calls a limit counts. What is absent matches everything; all that is given must match. Globs: * and ?. */
export type Match = {
  readonly kinds?: readonly CallKind[];
  readonly tools?: readonly string[];
  readonly models?: readonly string[];
  readonly upstreams?: readonly string[];
  /** An expression as written; it was checked and compiles (`when/when.ts`). */
  readonly when?: string;
};

/**
 * What the shared limits of a policy do while their owner cannot be reached. Closed: they refuse. Share: what is leased ends
 * in a reserved floor for 10 minutes, and the rest refuses. Open: each sidecar enforces them by itself, so that together they may
 * admit more.
 */
export type FailureMode = 'Closed' | 'Share' | 'Open';

export type OnLimit =
  | { readonly kind: 'Deny' }
  /** A person is asked where its budget is used up. Until then as Hold. */
  | { readonly kind: 'Ask' }
  /** `maxWaitMs`: undefined where the policy does not say. */
  | { readonly kind: 'Hold'; readonly maxWaitMs: number | undefined };

/** From this share of a budget on, calls for the models of the glob `replace` go to another one. */
export type CheaperModel = {
  readonly fromSpentPercent: number;
  readonly replace: string;
  readonly with: string;
};

export type Limit = {
  readonly name: string;
  readonly match: Match;
  /** In canonical order (the order of KEY_PARTS), without repeats. Empty: one bucket for all. */
  readonly per: readonly KeyPart[];
  readonly unit: Unit;
  /** Of unit ArgumentSum: which one, with dots between the names that lead to it. */
  readonly argument?: string;
  readonly bound: Bound;
  /** Of a budget with a pace: by how much of it spending may be ahead of the clock. */
  readonly headStartPercent?: number;
  /** Of a budget in dollars. */
  readonly cheaperModels?: readonly CheaperModel[];
  /** Whether token units have what the provider read from its cache. */
  readonly countsCacheReads: boolean;
  readonly reserve: 'Strict' | 'Learned';
  readonly onLimit: OnLimit;
  /** Percentages at which a warning is given, ascending. */
  readonly warnAt: readonly number[];
  /** The policy's mode unless the limit has its own. */
  readonly mode: Mode;
};

/** Which tools inside the agent a policy governs: those that it names, or all. */
export type AgentTools = 'Named' | 'All';

/** Calls of these tools are denied where the expression holds. */
export type RestrictedCall = { readonly tools: readonly string[]; readonly when: string };

/** Calls of these tools wait for a person where the expression holds; without one, all of them. */
export type RequiredApproval = { readonly tools: readonly string[]; readonly when?: string | undefined };

/** Calls of these tools become tasks. */
export type LongRunning = {
  readonly tools: readonly string[];
  readonly afterMs: number;
  readonly resultTtlMs: number;
};

/** Which agents go first when there is not enough for all. */
export type Priority = 'Critical' | 'High' | 'Normal' | 'Low' | 'Background';

/** Upstreams whose limits shrink while they are slow or fail. What is undefined has a default. */
export type AdaptiveTarget = {
  readonly upstreams: readonly string[];
  readonly latency: { readonly percentile: number; readonly objectiveMs: number } | undefined;
  readonly errorPercent: number | undefined;
};

export type Adaptive = {
  readonly targets: readonly AdaptiveTarget[];
  readonly minPercent: number;
  /** The policy's mode unless it has its own. */
  readonly mode: Mode;
};

/** What is done about an agent that runs away. */
export type AnomalyAction = 'None' | 'Alert' | 'Throttle' | 'Quarantine';

/** Bounds on each session. At least one is given. */
export type Sessions = {
  readonly maxSubagentDepth: number | undefined;
  readonly maxAgeMs: number | undefined;
};

export type Policy = {
  /** Undefined for a ClusterRateLimitPolicy. */
  readonly namespace: string | undefined;
  readonly name: string;
  /** Which agents it governs, by the labels of their pods. */
  readonly selector: Selector;
  /** In which namespaces. Everything for a RateLimitPolicy: only a cluster tells its namespace from others. */
  readonly namespaceSelector: Selector;
  readonly mode: Mode;
  readonly failureMode: FailureMode;
  readonly limits: readonly Limit[];
  /** Globs of tools that are always refused. */
  readonly restrictedTools: readonly string[];
  readonly restrictedCalls: readonly RestrictedCall[];
  readonly restrictedActions: readonly Action[];
  readonly requireApproval?: readonly RequiredApproval[] | undefined;
  /** Globs of tools that are allowed; undefined = all. */
  readonly allowedTools: readonly string[] | undefined;
  /** Undefined where the policy does not say: as Named, and its author is told what All would change. */
  readonly agentTools: AgentTools | undefined;
  readonly hideRestrictedTools: boolean;
  readonly longRunning: readonly LongRunning[];
  readonly sessions?: Sessions;
  readonly stops: readonly Omit<Stop, 'by'>[];
  readonly priority: Priority;
  readonly adaptive: Adaptive | undefined;
  readonly anomaly: AnomalyAction;
};

/** One thing that is wrong with a policy. */
export type PolicyProblem = {
  /** Where, as written by a person: `spec.limits[0].rates[1].window`; '' for the whole document. */
  readonly path: string;
  /** The offending value as short JSON (at most 80 characters); '' where something is missing. */
  readonly value: string;
  /** What is wrong and what to write instead: one sentence. */
  readonly message: string;
};

export type ParsedPolicy =
  | { readonly kind: 'valid'; readonly policy: Policy; readonly warnings: readonly string[] }
  | { readonly kind: 'invalid'; readonly problems: readonly PolicyProblem[] };
