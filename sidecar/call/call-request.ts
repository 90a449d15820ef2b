// A call as a front end submits it for a decision.

import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { RepeatableCall } from './denied-callers.ts';
import type { Waited } from './waited.ts';

/** A call to decide. */
export type CallRequest = Omit<DecideRequest, 'callerHash' | 'countedBy' | 'terms'> & {
  /** Describes the call so that its retry can be recognized. Called only if the call does not fit. */
  toRepeatable(): RepeatableCall;
  readonly review?: ModelReview;
  /** Path and query of a plain HTTP call. A person's approval covers them too. */
  readonly target?: string | undefined;
  /** See `CallFacts.whyAlsoPlain`. */
  readonly whyAlsoPlain?: string | undefined;
  /**
   * The longest total wait for a person and for limits, in milliseconds. Omitted if the client's timeout is unknown.
   */
  readonly personWaitMs?: number | undefined;
};

/** Lets a front end switch a call to a cheaper model. */
export interface ModelReview {
  /** Undefined while no policy, enforced or Shadow, changes the model. */
  readonly change: ModelChange | undefined;
  /** True if another model would be tried after this denial. */
  hasOtherFor(denial: Denial): boolean;
  /** Receives each decision first. True: the decision is void, because a call for another model replaces this call. */
  isReplaced(decision: FinalDecision, waited: Waited): boolean;
}
