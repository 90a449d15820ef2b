// A call as a front end submits it for a decision.

import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ModelGroup, ModelRequest } from '../../core/decide/model-groups.ts';
import type { RepeatableCall } from './denied-callers.ts';

/** A request that never enters the retry queue, so it needs no caller hash. */
export type UnqueuedRequest = Omit<DecideRequest, 'callerHash'> & Partial<Pick<DecideRequest, 'callerHash'>>;

/** A call that a front end submits for a decision. */
export type CallRequest = Omit<DecideRequest, 'callerHash' | 'terms'> & {
  /** Describes the call so that its retry can be recognized. Called only if the call exceeds a limit. */
  toRepeatable(): RepeatableCall;
  /** A variant of this request for each other model that the call can run; undefined if there are none. */
  readonly otherModels?: readonly ModelRequest[] | undefined;
  /** Set if the call has `otherModels` and this request covers only one group of its buckets. */
  readonly group?: ModelGroup | undefined;
  /** The path and query of a plain HTTP call. They are part of what a person approves. */
  readonly target?: string | undefined;
  /** See `CallFacts.httpFallbackReason`. */
  readonly httpFallbackReason?: string | undefined;
};
