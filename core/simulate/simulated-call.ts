// A call in a simulation, and its outcome.

import type { Call } from '../call/call.ts';
import type { Usage } from '../call/usage.ts';
import { type Denial, type PolicyName, policyLabel, type Reason } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';

/** A call's usage if it is allowed unchanged. */
export type SimulatedUsage = {
  /** The token usage, or undefined if the call uses no tokens. */
  readonly usage: Usage | undefined;
  readonly costMicros: number;
  readonly durationMs: number;
  /** Whether the call reaches the upstream. If not, it is not charged. */
  readonly isSent: boolean;
};

export type SimulatedCall = { readonly call: Call; readonly use: SimulatedUsage };

/**
 * The rule that held, denied or changed a call. `limit` is either a limit's name, or the name of another policy field
 * in brackets.
 */
export type OutcomeCause = { readonly policy: string; readonly limit: string };

export type SimulatedOutcome = {
  /** The limits that count the call. */
  readonly rules: readonly LimitRule[];
  readonly heldMs: number;
  /** The rule that first held the call. */
  readonly heldBy: OutcomeCause | undefined;
} & (
  | {
      readonly kind: 'allowed';
      readonly costMicros: number;
      /** The rule that switched the call to a cheaper model, or truncated its response. */
      readonly changedBy: OutcomeCause | undefined;
    }
  | { readonly kind: 'denied'; readonly denial: Denial }
);

export function causeOfRule({ namespace, policy, limit }: LimitRule): OutcomeCause {
  return { policy: policyLabel({ namespace, name: policy }), limit };
}

/** Builds the cause for a policy field other than a limit. */
export function causeOfField(policy: Pick<PolicyName, 'namespace' | 'name'>, field: string): OutcomeCause {
  return { policy: policyLabel(policy), limit: `(${field})` };
}

/** Maps a denial reason to the policy field that causes it. */
const FIELDS: Readonly<Partial<Record<Reason, string>>> = {
  TOOL_RESTRICTED: 'restricted tool',
  STOPPED: 'stops',
  SESSION_TOO_OLD: 'sessions',
  SUBAGENT_TOO_DEEP: 'sessions',
};

/**
 * Returns the cause of a denial. This is the binding limit if there is one, and otherwise the policy field or the
 * reason. `policy` is '' if the denial names no policy.
 */
export function causeOfDenial({ violations: [binding], policy, reason }: Denial): OutcomeCause {
  if (binding !== undefined) return { policy: policyLabel(binding.policy), limit: binding.limit };
  return { policy: policy === undefined ? '' : policyLabel(policy), limit: `(${FIELDS[reason] ?? reason})` };
}
