// A call as a front end submits it for a decision.

import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { MissingFacts } from '../../core/decide/missing-facts.ts';
import type { ModelGroup, ModelRequest } from '../../core/decide/model-groups.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { CostGap } from './cost-gap.ts';
import type { RepeatableCall } from './denied-callers.ts';

/** What is known about a request that Flyball forwards. Clients that make their calls themselves have none of it. */
type Sent = {
  /** `credential` is a digest of the request's API key or token, which is computed on first use. */
  readonly sender?: { readonly credential: string } | undefined;
  /** What Flyball could not read. The call is denied if a rule needs any of it. */
  readonly missing?: MissingFacts | undefined;
  readonly costGap?: CostGap | undefined;
};

type Declared = {
  /**
   * True if the call is estimated at $0, but may report a cost when it ends. Either its client has declared no cost, not
   * even 0, or it may add a fee to a free model.
   */
  readonly isCostUndeclared?: boolean | undefined;
};

/** A request that never enters the retry queue, so it needs no caller hash. */
export type UnqueuedRequest = Omit<DecideRequest, 'callerHash'> &
  Partial<Pick<DecideRequest, 'callerHash'>> &
  Sent &
  Declared;

/** A call that a front end submits for a decision. */
export type CallRequest = Omit<DecideRequest, 'callerHash' | 'terms'> &
  Sent &
  Declared & {
    /** Describes the call so that its retry can be recognized. Called only if the call exceeds a limit. */
    toRepeatable(): RepeatableCall;
    /** For a tool call in a model's response: returns `Question.turn`. Called only if the call needs approval. */
    readonly toTurn?: (() => number | undefined) | undefined;
    /** One variant of this request for each alternative model, if the call can run several. */
    readonly otherModels?: readonly ModelRequest[] | undefined;
    /**
     * The group of buckets that this request covers. Set only if the call has `otherModels` and its buckets are split
     * into groups.
     */
    readonly group?: ModelGroup | undefined;
    /** Set if the reservation is refunded when the call ends: see `OuterCharge`. */
    readonly isProvisional?: true;
    /** The path and query of a plain HTTP call. An approval of the call covers them too. */
    readonly target?: string | undefined;
    /** The denial of a Shadow rule that the front end has checked itself. */
    readonly shadow?: Denial | undefined;
    /** See `CallFacts.httpFallbackReason`. */
    readonly httpFallbackReason?: string | undefined;
  };
