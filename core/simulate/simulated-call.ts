// A call in a simulation, and its outcome.

import type { Call } from '../call/call.ts';
import type { Usage } from '../call/usage.ts';
import { type Denial, type PolicyName, policyLabel } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';

/** What a call uses if it is allowed as it is. */
export type SimulatedUse = {
  /** Undefined if the call uses no tokens. */
  readonly usage: Usage | undefined;
  readonly costMicros: number;
  readonly durationMs: number;
  /** False if the upstream is unreachable; the call is then not charged. */
  readonly isSent: boolean;
};

export type SimulatedCall = { readonly call: Call; readonly use: SimulatedUse };

/** What has held, denied or changed a call: a limit by its name, or another part of a policy in brackets. */
export type OutcomeCause = { readonly policy: string; readonly limit: string };

export type SimulatedOutcome = {
  /** The limits that count the call. */
  readonly rules: readonly LimitRule[];
  readonly heldMs: number;
  /** What first held the call. */
  readonly heldBy: OutcomeCause | undefined;
} & (
  | {
      readonly kind: 'allowed';
      readonly costMicros: number;
      /** What gave the call a cheaper model, or cut its response. */
      readonly changedBy: OutcomeCause | undefined;
    }
  | { readonly kind: 'denied'; readonly denial: Denial }
);

export function causeOfRule({ namespace, policy, limit }: LimitRule): OutcomeCause {
  return { policy: policyLabel({ namespace, name: policy }), limit };
}

/** The cause for a part of a policy that is no limit. */
export function causeOfField(policy: Pick<PolicyName, 'namespace' | 'name'>, field: string): OutcomeCause {
  return { policy: policyLabel(policy), limit: `(${field})` };
}

export function causeOfDenial({ violations: [binding], policy, reason }: Denial): OutcomeCause {
  if (binding !== undefined) return { policy: policyLabel(binding.policy), limit: binding.limit };
  if (policy === undefined) throw new Error('a call was denied by no policy');
  if (reason === 'TOOL_RESTRICTED') return causeOfField(policy, 'restricted tool');
  return causeOfField(policy, reason === 'STOPPED' ? 'stops' : 'sessions');
}
