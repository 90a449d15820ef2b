// A call as a front end submits it for a decision.

import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ModelGroup, ModelRequest } from '../../core/decide/model-groups.ts';
import type { RepeatableCall } from './denied-callers.ts';

/** A request that never enters the retry queue, so it needs no caller hash. */
export type UnqueuedRequest = Omit<DecideRequest, 'callerHash'> & Partial<Pick<DecideRequest, 'callerHash'>>;

/** A call to decide. */
export type CallRequest = Omit<DecideRequest, 'callerHash' | 'terms'> & {
  /** Describes the call so that its retry can be recognized. Called only if the call does not fit. */
  toRepeatable(): RepeatableCall;
  /** The same call for each other model that it can run; undefined if there is none. */
  readonly otherModels?: readonly ModelRequest[] | undefined;
  /** Set if this request is for one group of the buckets of a call with `otherModels`. */
  readonly group?: ModelGroup | undefined;
  /** Path and query of a plain HTTP call. A person's approval covers them too. */
  readonly target?: string | undefined;
  /** See `CallFacts.whyAlsoPlain`. */
  readonly whyAlsoPlain?: string | undefined;
};
