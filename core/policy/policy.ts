// A valid RateLimitPolicy or ClusterRateLimitPolicy, as `parsePolicy` returns it. All later code uses this form, never
// the raw document.

import type { ToolAction } from '../action/actions.ts';
import type { CallKind, CustomPart, KeyPart } from '../call/call.ts';
import type { Unit } from '../call/unit.ts';
import type { Calendar } from '../common/calendar.ts';
import type { Stop } from './stop-rule.ts';
import type { Selector } from './value/selector.ts';

/** Enforce denies calls. Shadow decides and records, but never denies. */
export type Mode = 'Enforce' | 'Shadow';

/** One token bucket of a limit. Amounts in the unit's smallest step (USD: micro-dollars). */
export type Rate = {
  readonly limit: number;
  readonly windowMs: number;
  /** The bucket size, which defaults to `limit`. It equals `limit` for a strict rate that uses a sliding window log. */
  readonly burst: number;
  /** If true, no window ever allows more than `limit`. See strict.ts. */
  readonly strict: boolean;
  /** Set if no window allows more than `limit` although the rate is not strict. See tool-rates.ts. */
  readonly impliedCap?: 'Log' | 'Bucket';
};

/**
 * What a limit enforces. It is one of: a list of one to four token buckets, an amount per period, or a maximum number
 * of concurrent calls. With several token buckets, a call must fit into all of them.
 */
export type Bound =
  | { readonly kind: 'rates'; readonly rates: readonly Rate[] }
  | { readonly kind: 'budget'; readonly limit: number; readonly calendar: Calendar; readonly idleMs?: number }
  | { readonly kind: 'max'; readonly max: number };

/** The largest `max` of a limit. */
export const MOST_CONCURRENT = 1_000_000;

/** Which calls a limit counts. All given fields must match; an absent field matches every call. Globs: * and ?. */
export type Match = {
  readonly agents?: readonly string[];
  readonly kinds?: readonly CallKind[];
  readonly tools?: readonly string[];
  readonly models?: readonly string[];
  readonly upstreams?: readonly string[];
  readonly keys?: Readonly<Record<CustomPart, readonly string[]>>;
  /** The expression as the user wrote it. It has been validated and is known to compile (see `when/when.ts`). */
  readonly when?: string;
};

/**
 * What a policy's shared limits do while their owner is unavailable.
 * - Closed: each sidecar uses its fallback allowance of a rate and its share of a budget. Other limits deny.
 * - Share: the same, but if little was used, a sidecar may go into debt for one call.
 * - Open: each sidecar enforces the whole limit by itself, so together they may allow more than the limit.
 */
export type FailureMode = 'Closed' | 'Share' | 'Open';

export type OnLimit =
  | { readonly kind: 'Deny' }
  /** Requests approval when the budget is exhausted. Until then it behaves like Hold. */
  | { readonly kind: 'Ask' }
  /** `maxWaitMs` is undefined if the policy sets no `maxWait`. */
  | { readonly kind: 'Hold'; readonly maxWaitMs: number | undefined };

/**
 * A model substitution. Once this percentage of the budget is spent, calls to models matching the `replace` glob are
 * sent to the `with` model instead.
 */
export type CheaperModel = {
  readonly fromSpentPercent: number;
  readonly replace: string;
  readonly with: string;
};

/** A different amount for the keys that match all of these globs. */
export type Override = {
  readonly key: Readonly<Partial<Record<KeyPart, string>>>;
  /** The limit's bound with the overriding amount. */
  readonly bound: Bound;
  /** The wall-clock expiry time; Infinity if it has no end. */
  readonly untilMs: number;
};

export type Limit = {
  readonly name: string;
  readonly match: Match;
  /** In canonical order (that of KEY_PARTS, then custom parts by name), without repeats. Empty: one bucket for all. */
  readonly per: readonly KeyPart[];
  readonly unit: Unit;
  /** For unit ArgumentSum: the path of the summed argument, with dots between nested names. */
  readonly argument?: string;
  readonly bound: Bound;
  /** Per-key overrides; the first match applies. Valid only with a budget, `max` or a single rate. */
  readonly overrides?: readonly Override[];
  /**
   * Set if each override names one user literally, and the limit applies to no other user. It is not a field of the
   * document: see core/gateway/cap-policy.ts.
   */
  readonly listsUsers?: true;
  /** For a paced budget: how far spending may run ahead of an even pace, in percent. */
  readonly headStartPercent?: number;
  /** For a budget, the model is warned that it is nearly exhausted once this percentage is spent. */
  readonly tellModelAtPercent?: number;
  /** `budget.assumeMaxCost`, if the policy sets it. */
  readonly assumeMaxCost?: 'Always' | 'WhenUncertain' | 'Never';
  /** Set for a budget with scope AllClusters. */
  readonly spansClusters?: true;
  /** Cheaper models to switch to as the budget is spent. Valid only for a budget in dollars. */
  readonly cheaperModels?: readonly CheaperModel[];
  /** Whether token units include tokens that the provider read from its cache. */
  readonly countsCacheReads: boolean;
  readonly reserve: 'Strict' | 'Learned';
  readonly onLimit: OnLimit;
  /** Percentages at which a warning is given, ascending. */
  readonly warnAt: readonly number[];
  /** The limit's own mode, defaulting to the policy's. */
  readonly mode: Mode;
};

/** Which tools inside the agent a policy governs: those that it names, or all. */
export type AgentTools = 'Named' | 'All';

/** Calls of these tools are denied if the expression is true. */
export type RestrictedCall = { readonly tools: readonly string[]; readonly when: string };

/** Calls of these tools need a person's approval if the expression is true, or always if there is none. */
export type RequiredApproval = {
  readonly tools: readonly string[];
  readonly when?: string | undefined;
  readonly defer?: boolean | undefined;
};

/** Calls of these tools become tasks. */
export type LongRunning = {
  readonly tools: readonly string[];
  readonly afterMs: number;
  readonly resultTtlMs: number;
};

/** An agent's weight when a shared limit does not have enough for all. */
export type Priority = 'Critical' | 'High' | 'Normal' | 'Low' | 'Background';

/** Upstreams whose limits shrink while they are slow or failing. Undefined objectives have defaults. */
export type AdaptiveTarget = {
  readonly upstreams: readonly string[];
  readonly latency: { readonly percentile: number; readonly objectiveMs: number } | undefined;
  readonly errorPercent: number | undefined;
};

export type Adaptive = {
  readonly targets: readonly AdaptiveTarget[];
  readonly minPercent: number;
  /** The mode for adaptive limiting, defaulting to the policy's. */
  readonly mode: Mode;
};

/** The action taken on a runaway agent. */
export type AnomalyAction = 'None' | 'Alert' | 'Throttle' | 'Quarantine';

/** Bounds on each session. At least one is given. */
export type Sessions = {
  readonly maxSubagentDepth: number | undefined;
  readonly maxAgeMs: number | undefined;
};

export type Policy = {
  /** The policy's namespace, or undefined for a ClusterRateLimitPolicy. */
  readonly namespace: string | undefined;
  readonly name: string;
  /** Which agents it governs, by the labels of their pods. */
  readonly selector: Selector;
  /**
   * Selects the namespaces that the policy governs. For a RateLimitPolicy it matches all namespaces, because `selects`
   * checks the policy's namespace separately.
   */
  readonly namespaceSelector: Selector;
  readonly mode: Mode;
  readonly failureMode: FailureMode;
  readonly limits: readonly Limit[];
  /** The custom parts used in `per`, `match` or an expression; undefined if there are none. */
  readonly customParts?: readonly CustomPart[];
  /** Globs of tools that are always denied. */
  readonly restrictedTools: readonly string[];
  readonly restrictedCalls: readonly RestrictedCall[];
  readonly restrictedActions: readonly ToolAction[];
  readonly knownDomains?: readonly string[] | undefined;
  readonly requireApproval?: readonly RequiredApproval[] | undefined;
  /** Globs of tools that are allowed; undefined = all. */
  readonly allowedTools: readonly string[] | undefined;
  /** The `governAgentTools` setting as written. `agentToolsOf` applies the default. */
  readonly agentTools: AgentTools | undefined;
  readonly hideRestrictedTools: boolean;
  /** Undefined means `Deny`. */
  readonly uncountedToolCalls?: 'Deny' | 'Allow' | undefined;
  readonly longRunning: readonly LongRunning[];
  readonly sessions?: Sessions;
  readonly planCeilingPercent?: number;
  /** One line that is not blank, without spaces at its ends. */
  readonly denialMessage?: string;
  readonly stops: readonly Omit<Stop, 'by'>[];
  readonly priority: Priority;
  readonly adaptive: Adaptive | undefined;
  readonly anomaly: AnomalyAction;
  /** Set for the user's always-on policies. It comes from the file's location, and is not a field of the document. */
  readonly isAlwaysOn?: true;
  /** The absolute path of the file that defines it, if there is one. */
  readonly file?: string;
  /** Separates its saved usage from that of equally named policies in other files. Absent for the first of them. */
  readonly project?: string;
};

/** A validation error in a policy. */
export type PolicyProblem = {
  /** The field path, such as `spec.limits[0].rates[1].window`; '' for the whole document. */
  readonly path: string;
  /** The offending value as short JSON (at most 80 characters); '' if the value is missing. */
  readonly value: string;
  /** What is wrong and what to write instead: one sentence. */
  readonly message: string;
};

/**
 * A value in a stored policy that only earlier versions accepted. `meanwhile` describes its behavior until it is fixed.
 */
export type OutdatedProblem = PolicyProblem & { readonly meanwhile: string };

export type ParsedPolicy =
  | {
      readonly kind: 'valid';
      readonly policy: Policy;
      readonly warnings: readonly string[];
      /** The warnings that would be errors in a new policy. */
      readonly outdated?: readonly OutdatedProblem[];
    }
  | { readonly kind: 'invalid'; readonly problems: readonly PolicyProblem[] };

/** The policy's `governAgentTools`, or its default. */
export function agentToolsOf({ agentTools = 'All' }: Policy): AgentTools {
  return agentTools;
}
