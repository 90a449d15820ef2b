// The result of deciding a call. The call is allowed, held or denied, or it first needs a reservation from the owners
// of its shared limits.

import type { Chain } from '../chain/chain.ts';
import type { ReservationId } from '../chain/engine.ts';
import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { WokenCall } from '../queue/admission-queue.ts';
import type { HeldCall } from '../queue/hold-queue.ts';
import type { SentCap } from './output-cap.ts';

export type Decision =
  /**
   * `cap` is the output cap to send with the call, or undefined if the request is forwarded unchanged. `shadow` is the
   * denial that Shadow policies would have caused, if any.
   */
  | {
      readonly kind: 'allow';
      /**
       * The reservation id. It is NOT_RESERVED if the call is a tool call in a model's response and no limit counts it.
       * Settling NOT_RESERVED does nothing.
       */
      readonly reservation: ReservationId;
      readonly chain: Chain;
      readonly cap: SentCap | undefined;
      readonly shadow: Denial | undefined;
    }
  /**
   * The caller must send reserve requests to the owners of these rules, and then decide again with their grant. Nothing
   * was charged or queued.
   */
  | { readonly kind: 'needs-owner'; readonly rules: readonly LimitRule[] }
  /** The call is held until `wake` decides it or `cancelHeld` cancels it. */
  | { readonly kind: 'hold'; readonly held: HeldCall }
  | { readonly kind: 'deny'; readonly denial: Denial };

/** A decision that needs no more waiting. */
export type FinalDecision = Exclude<Decision, { kind: 'hold' | 'needs-owner' }>;

/** True if the call is allowed or denied. */
export function isFinal(decision: Decision): decision is FinalDecision {
  return decision.kind === 'allow' || decision.kind === 'deny';
}

/** The result of a dry run. `chain` is undefined if no policies have been applied yet. */
export type Preview =
  | { readonly kind: 'allow'; readonly chain: Chain }
  | { readonly kind: 'hold'; readonly chain: Chain; readonly waitMs: number }
  | { readonly kind: 'deny'; readonly chain: Chain | undefined; readonly denial: Denial };

/** A call released from the hold queue, and its decision. */
export type Woken = WokenCall<Exclude<Decision, { kind: 'hold' }>>;
