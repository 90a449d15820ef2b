// What became of a call: admitted, held for now, or refused.

import type { Chain } from '../chain/chain.ts';
import type { ReservationId } from '../chain/engine.ts';
import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Woken as WokenCall } from '../queue/admission-queue.ts';
import type { HeldCall } from '../queue/hold-queue.ts';
import type { SentCap } from './output-cap.ts';

export type Decision =
  /**
   * `cap`: it must be sent with this cap; undefined where it goes out as it came. `shadow`: what Shadow policies would have refused it
   * with; undefined when they would not.
   */
  | {
      readonly kind: 'allow';
      readonly reservation: ReservationId;
      readonly chain: Chain;
      readonly cap: SentCap | undefined;
      readonly shadow: Denial | undefined;
    }
  /** Owners must grant these rules first: decide again with that. Nothing was charged, and nobody waits. */
  | { readonly kind: 'ask'; readonly rules: readonly LimitRule[] }
  /** Decided later by `wake`, or given up by `giveUp`. */
  | { readonly kind: 'hold'; readonly held: HeldCall }
  | { readonly kind: 'deny'; readonly denial: Denial };

/** A decision that needs no more waiting. */
export type FinalDecision = Exclude<Decision, { kind: 'hold' | 'ask' }>;

/** What a decision would be. `chain` is undefined before the first policies. */
export type Preview =
  | { readonly kind: 'allow'; readonly chain: Chain }
  | { readonly kind: 'hold'; readonly chain: Chain; readonly waitMs: number }
  | { readonly kind: 'deny'; readonly chain: Chain | undefined; readonly denial: Denial };

/** A held call and what became of it. */
export type Woken = WokenCall<Exclude<Decision, { kind: 'hold' }>>;
