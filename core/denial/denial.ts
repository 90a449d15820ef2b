// A denial: why a call was not allowed, independent of any protocol. message.ts and backpressure.ts render it.

import type { CustomValues, KeyPart } from '../call/call.ts';
import type { Unit } from '../call/unit.ts';
import type { PeriodName } from '../common/calendar.ts';

/**
 * The closed list of deny classes (docs/reference/errors.md). Each maps to one HTTP status and one rule for Retry-After.
 *
 * - THROTTLED: the announced wait is at most 59 s.
 * - DEFERRED: the announced wait is longer.
 * - EXHAUSTED: the limit is used up, and has no time at which it resets.
 * - TOO_LARGE: the call can never fit.
 * - FORBIDDEN: the call is not allowed at any rate.
 * - INVALID: the input cannot be governed.
 * - UNAUTHENTICATED: a required identity is missing or contradictory.
 * - UPSTREAM_FAILED: the upstream was unreachable, or failed before its first byte.
 * - UNAVAILABLE: the sidecar has no policies, no lease or no storage, so it cannot allow the call.
 */
export const DENY_CLASSES = [
  'THROTTLED',
  'DEFERRED',
  'EXHAUSTED',
  'TOO_LARGE',
  'FORBIDDEN',
  'INVALID',
  'UNAUTHENTICATED',
  'UPSTREAM_FAILED',
  'UNAVAILABLE',
] as const;
export type DenyClass = (typeof DENY_CLASSES)[number];

/** Machine-readable cause. Several reasons may share a class. */
export const REASONS = [
  'REQUEST_RATE_EXCEEDED',
  'TOOL_RATE_EXCEEDED',
  'TOKEN_RATE_EXCEEDED',
  'SPEND_RATE_EXCEEDED',
  'COMPUTE_RATE_EXCEEDED',
  'CONCURRENCY_EXCEEDED',
  'SESSIONS_EXCEEDED',
  'SUM_RATE_EXCEEDED',
  'PROVIDER_REFUSES',
  'LOOPING',
  'BUDGET_EXHAUSTED',
  'BUDGET_OVERRUN',
  'PACE_EXCEEDED',
  'APPROVAL_PENDING',
  'APPROVAL_DENIED',
  'APPROVAL_USED',
  'APPROVAL_UNAVAILABLE',
  'REQUEST_EXCEEDS_LIMIT',
  'BODY_TOO_LARGE',
  'LIMIT_IS_ZERO',
  'TOOL_RESTRICTED',
  'STOPPED',
  'INTERRUPTED',
  'ROUTE_NOT_METERED',
  'CALL_NOT_READABLE',
  'MODEL_WITHOUT_PRICE',
  'COST_NOT_BOUNDED',
  'ARGUMENT_NOT_SUMMED',
  'SUBAGENT_TOO_DEEP',
  'SESSION_TOO_OLD',
  'MALFORMED_REQUEST',
  'UPGRADE_NOT_FORWARDED',
  'UNKNOWN_ROUTE',
  'IDENTITY_INVALID',
  'UPSTREAM_UNREACHABLE',
  'UPSTREAM_TIMEOUT',
  'UPSTREAM_BROKEN',
  'POLICIES_MISSING',
  'STATE_NOT_SAVED',
  'OWNER_MISSING',
  'SHUTTING_DOWN',
  'TOO_MUCH_HELD',
  'PLAN_CEILING_REACHED',
  'TOO_MANY_CALLS',
  'TOO_MANY_RESERVATIONS',
  'TOO_MANY_WATCHERS',
  'TOO_MANY_TASKS',
  'TASKS_UNAVAILABLE',
  'ROUTE_NOT_ALLOWED',
  'OBJECT_NOT_OWNED',
  'OWNERS_UNAVAILABLE',
  'UPSTREAM_KEY_REJECTED',
  'ACCOUNT_NOT_ALLOWED',
  'TABLE_FULL',
] as const;
export type Reason = (typeof REASONS)[number];

/** Identifies a policy and the revision that was active. */
export type PolicyName = {
  /** The policy's namespace, or undefined for a ClusterRateLimitPolicy. */
  readonly namespace: string | undefined;
  readonly name: string;
  readonly revision: number;
};

/**
 * Formats a policy name for records, metrics and views: `namespace/name`, or `/name` for a ClusterRateLimitPolicy, as
 * in Kubernetes. A bare name could be confused with the labels `none` and `other`.
 */
export function policyLabel({ namespace = '', name }: Pick<PolicyName, 'namespace' | 'name'>): string {
  return `${namespace}/${name}`;
}

/** The display name of a policy: its `policyLabel`, without the namespace `default`. */
export function policyName(label: string): string {
  return label.replace(/^default\//, '');
}

/** The display name of a limit: `policy/limit`, as in denials. `policy` is a `policyLabel`. */
export function limitLabel(policy: string, limit: string): string {
  return `${policyName(policy)}/${limit}`;
}

/**
 * What explains a wait, beyond the remaining and requested amounts. Each field is absent or 0 if it does not
 * apply.
 */
export type WaitCauses = {
  /**
   * The number of calls ahead in the queue under this limit: held calls, and denied calls that are expected to retry.
   */
  readonly ahead?: number;
  /** The units by which earlier calls overdrew the limit. */
  readonly debt?: number;
  /** The units that running calls have reserved and may still refund. */
  readonly reserved?: number;
  /** The units that top-ups have added to a budget in this period. Its quota does not include them. */
  readonly extra?: number;
};

/**
 * One limit that the call would have exceeded. Amounts are in the unit's smallest denomination, such as micro-dollars
 * for USD.
 */
export type Violation = WaitCauses & {
  readonly policy: PolicyName;
  readonly limit: string;
  readonly unit: Unit;
  readonly per: readonly KeyPart[];
  /** The list members that identify the bucket, one for each list claim in `per`. */
  readonly members?: CustomValues;
  /** The limit per window, or the maximum of a concurrency limit. */
  readonly quota: number;
  /** The window length in seconds, or 0 for a concurrency limit. */
  readonly windowSeconds: number;
  /** For a budget: its calendar period. `windowSeconds` only approximates the period's length. */
  readonly period?: PeriodName;
  /** The remaining units, never below 0. */
  readonly remaining: number;
  readonly requested: number;
  /** The most that one call may cost: the bucket's capacity. If absent, it equals `quota`. */
  readonly maxPerCall?: number;
};

/** A call that was not allowed. A normal result, never thrown. */
export type Denial = {
  readonly class: DenyClass;
  readonly reason: Reason;
  /** The wait to announce in milliseconds, jitter included; 0 if waiting does not help. */
  readonly waitMs: number;
  /** All violated limits, the binding one first; empty if no limit was the cause. */
  readonly violations: readonly Violation[];
  /**
   * The policy that caused the denial if no limit was involved. The cause is then a tool restriction, a stop or a
   * runaway rule.
   */
  readonly policy?: PolicyName;
  /** Additional explanation for the caller: one plain sentence, with no caller-supplied text. */
  readonly detail: string;
  /**
   * How the person who set the rule can allow the call: plain sentences, with no caller-supplied text. If set, the
   * message ends with it instead of referring the caller to the owner of the policy.
   */
  readonly remedy?: string | undefined;
  /** The approval request that the call waits for, or whose verdict denies it. */
  readonly approvalId?: string | undefined;
  /** True if a budget ended the call because its owner could not say whether it is spent. */
  readonly isUnconfirmed?: boolean | undefined;
  /** True if the request had reached its upstream, although the reason usually means that it has not. */
  readonly wasSent?: boolean | undefined;
  /** A plain sentence for a person, with which the message then begins. See core/page/denial-lead.ts. */
  readonly lead?: string | undefined;
  /**
   * The policy's `denialMessage`, in any script. If set, it is the only text that the caller gets: no name, id, detail
   * or advice may be added to it. See policy-message.ts.
   */
  readonly message?: string | undefined;
  /** The upstream's host, if its connection failed. It is recorded, but not sent to the caller. */
  readonly host?: string | undefined;
};

/** Whether this reports a failed upstream. That has the format of a denial, but Flyball did not deny the call. */
export function isUpstreamFailure(denial: { readonly class: string } & Pick<Denial, 'host'>): boolean {
  return denial.class === 'UPSTREAM_FAILED' || denial.host !== undefined;
}
