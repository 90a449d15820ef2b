// The result of deciding a call: allow, hold or deny, or reserve at owners first.

import type { Chain } from '../chain/chain.ts';
import type { ReservationId } from '../chain/engine.ts';
import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { WokenCall } from '../queue/admission-queue.ts';
import type { HeldCall } from '../queue/hold-queue.ts';
import type { SentCap } from './output-cap.ts';

export type Decision =
  /**
   * `cap`: the output cap that must be sent with the call; undefined if the request is forwarded unchanged. `shadow`:
   * the denial that Shadow policies would have caused, if any.
   */
  | {
      readonly kind: 'allow';
      /** NOT_RESERVED for a tool call in a model's response that no limit counts. Settling that does nothing. */
      readonly reservation: ReservationId;
      readonly chain: Chain;
      readonly cap: SentCap | undefined;
      readonly shadow: Denial | undefined;
    }
  /** Reserve at the owners of these rules, then decide again with their grant. Nothing was charged or queued. */
  | { readonly kind: 'needs-owner'; readonly rules: readonly LimitRule[] }
  /** Decided later by `wake`, or cancelled by `giveUp`. */
  | { readonly kind: 'hold'; readonly held: HeldCall }
  | { readonly kind: 'deny'; readonly denial: Denial };

/** A decision that needs no more waiting. */
export type FinalDecision = Exclude<Decision, { kind: 'hold' | 'needs-owner' }>;

/** True if the call is allowed or denied. */
export function isFinal(decision: Decision): decision is FinalDecision {
  return decision.kind === 'allow' || decision.kind === 'deny';
}

/** The result of a dry run. `chain` is undefined before the first policies. */
export type Preview =
  | { readonly kind: 'allow'; readonly chain: Chain }
  | { readonly kind: 'hold'; readonly chain: Chain; readonly waitMs: number }
  | { readonly kind: 'deny'; readonly chain: Chain | undefined; readonly denial: Denial };

/** A call released from the hold queue, and its decision. */
export type Woken = WokenCall<Exclude<Decision, { kind: 'hold' }>>;
