// The interface that the governor uses to reserve shared limits at their owners in the control plane.

import type { CostVector } from '../../core/call/unit.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

/** The reservations that owners granted for one call. */
export interface SharedGrant {
  /**
   * Reports the actual usage when the call ends or is not sent. If `actual` is undefined, the reserved amount is
   * charged. Call it exactly once.
   */
  settle(actual: CostVector | undefined): void;
  /**
   * Reports the usage so far. `toReserve` is the amount to reserve under limits that use learned estimates. Both values
   * are cumulative.
   */
  reportProgress(usedSoFar: CostVector, toReserve: CostVector): void;
}

/** The owners' combined reply. Either every owner has granted the call, or nothing is reserved anywhere. */
export type SharedReply = {
  /** How long owners held the call while waiting for capacity, in milliseconds. */
  readonly heldMs: number;
} & (
  | {
      readonly kind: 'granted';
      readonly grant: SharedGrant;
      /** The remaining units that owners reported, keyed by `memberIdOf`. */
      readonly remaining: ReadonlyMap<string, number>;
      /** The output cap in tokens that the owners set; Infinity if they did not lower it. */
      readonly outputCap: number;
      /** The denial that Shadow rules would have caused at an owner, if any. */
      readonly shadow?: Denial | undefined;
      /** The rules whose owner is currently unavailable. They are enforced locally. */
      readonly alone: readonly LimitRule[];
      /**
       * The subset of `alone` for which this process may use the full limit. For the other rules in `alone`, it may use
       * only its share.
       */
      readonly whole: readonly LimitRule[];
    }
  | { readonly kind: 'denied'; readonly denial: Denial }
);

/**
 * Sends reserve requests to owners.
 *
 * @example
 * ```ts
 * const cancel = shared.reserve(request, rules, (reply) => {
 *   if (reply.kind === 'denied') reject(reply.denial);
 *   else sendUpstream().finally(() => reply.grant.settle(undefined));
 * });
 * ```
 */
export interface SharedLimits {
  /**
   * Reserves the call's cost at the owners of these rules, all or nothing. Owners may hold the call as long as the
   * request allows. Returns a cancel function. `onReply` is called once, never synchronously, and never after a
   * cancellation.
   */
  reserve(
    request: DecideRequest,
    rules: readonly LimitRule[],
    onReply: (reply: SharedReply) => void,
  ): () => void;
}
