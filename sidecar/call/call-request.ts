// A call as a front end hands it in.

import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { RepeatableCall } from './denied-callers.ts';
import type { Waited } from './waited.ts';

/** A call to decide. */
export type CallRequest = Omit<DecideRequest, 'callerHash' | 'countedBy' | 'terms'> & {
  /** By what its caller is known when it repeats the call. Asked for only where the call does not fit. */
  toRepeatable(): RepeatableCall;
  readonly review?: ModelReview;
  /** Path and query of a plain HTTP call: a person's approval is for them too. */
  readonly target?: string | undefined;
  /** How long it may wait for a person and its limits together, in milliseconds. Left out: nobody knows when its client gives up. */
  readonly personWaitMs?: number | undefined;
};

/** Of a call that may get a cheaper model. */
export interface ModelReview {
  /** Undefined while it has its own, and would without Shadow too. */
  readonly change: ModelChange | undefined;
  /** Another model would be tried after this denial. */
  hasOtherFor(denial: Denial): boolean;
  /** Hears a decision first. True: it is void, and a call for another model has taken the place of this one. */
  isReplaced(decision: FinalDecision, waited: Waited): boolean;
}
