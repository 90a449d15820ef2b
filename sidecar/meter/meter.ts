// From what a request says to what it costs: estimates before, usage after.

import type { CallCost, Metering, OutputCap } from '../../core/call/cost.ts';
import type { CountedTokens } from '../../core/call/counted-tokens.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { CallFacts, RequestFacts } from '../protocol/protocol.ts';

/** What a model call used in the end. */
export type MeteredUse = {
  readonly usage: Usage;
  /** Tokens as limits count them. */
  readonly tokens: CountedTokens;
  /** Undefined where the model has no price. */
  readonly spendMicros: number | undefined;
};

/** A model call that runs, in what limits count: what it has used for certain, and what it is to hold under learned ones. */
export type MeteredProgress = {
  readonly used: Pick<MeteredUse, 'tokens' | 'spendMicros'>;
  readonly held: Pick<MeteredUse, 'tokens' | 'spendMicros'>;
};

/** How far the estimate of a call was off, each as |estimated - reported| / reported. */
export type EstimateError = {
  /** What most of the input was; `unseen` where the body points to input that it does not show. */
  readonly text: 'prose' | 'code' | 'non_ascii' | 'unseen';
  readonly input: number;
  /** Undefined where the provider reported no output. */
  readonly output: number | undefined;
};

/** The cost of one model call, before and after. */
export interface MeteredCall {
  readonly cost: CallCost;
  readonly metering: Metering;
  /** Its cap, which may be lowered; undefined where its request cannot be changed. */
  readonly output?: OutputCap | undefined;
  /** No cap bounds what it costs, so strict limits must deny it. */
  readonly isUnbounded?: boolean | undefined;
  /**
   * From the provider's report. Teaches the estimator; `error` is undefined for a report that nobody can learn from. `isCut`: the answer
   * ended at a cap of ours, and would have been longer.
   */
  reported(
    usage: Usage,
    isCut?: boolean,
  ): { readonly use: MeteredUse; readonly error: EstimateError | undefined };
  /** How the call stands so long after it was allowed, with so much output seen. */
  progress(outputBytes: number, ranMs: number): MeteredProgress;
  /**
   * Without a whole report: the input that a cut one named, else all of the estimated input (p99, since whoever leaves
   * before the report must not save by it); the output that it named, or the output that was seen, whichever is more.
   * An answer that is no stream, or is made in the background, may not show all that was made, so at least the output
   * that was to be expected.
   */
  guessed(outputBytes: number, cut?: Usage): MeteredUse;
}

/** What of a request tells how much its answer will show, and what it will cost. */
export type MeteredRequest = Pick<RequestFacts, 'stream' | 'background' | 'output'> & {
  readonly body: { readonly length: number } | undefined;
  /** It goes to where calls are kept in one region, for a surcharge. */
  readonly isRegional: boolean;
};

/** Prices and estimates calls. */
export interface Meter {
  /** `request`: that makes the call. */
  open(call: CallFacts, request: MeteredRequest, agent: string): MeteredCall;
}
