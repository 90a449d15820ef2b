// The types for metering a model call: an estimate before it, and the usage after it.

import type { CallCost, Metering, OutputCap } from '../../../core/call/cost.ts';
import type { CountedTokens } from '../../../core/call/counted-tokens.ts';
import type { ModelUsage } from '../../../core/call/other-models.ts';
import type { Usage } from '../../../core/call/usage.ts';
import type { CallFacts, RequestFacts, Seller } from '../protocol.ts';

/** The final usage of a model call. */
export type MeteredUsage = {
  readonly usage: Usage;
  /** Tokens as limits count them. */
  readonly tokens: CountedTokens;
  /** The cost in micro-dollars; undefined if the model has no price. */
  readonly spendMicros: number | undefined;
  /** Whether the model or its service tier has no price of its own, so `spendMicros` is a guess. */
  readonly isPriceGuessed?: boolean;
  /** Usage per model that ran. Set if the call can run models other than the requested one. */
  readonly byModel?: readonly ModelUsage[] | undefined;
};

/**
 * The progress of a running model call. `used` is its confirmed usage; `held` is its reservation under learned limits.
 */
export type MeteredProgress = {
  readonly used: Pick<MeteredUsage, 'tokens' | 'spendMicros'>;
  readonly held: Pick<MeteredUsage, 'tokens' | 'spendMicros'>;
};

/** The relative errors of a call's estimates, each computed as |estimated - reported| / reported. */
export type EstimateError = {
  /** The main kind of input; `unseen` if the body refers to input that it does not contain. */
  readonly text: 'prose' | 'code' | 'non_ascii' | 'unseen';
  readonly input: number;
  /** The output error; undefined if the provider reported no output. */
  readonly output: number | undefined;
};

/** Describes a call whose response ended early. */
export type CutOff = {
  /** Whether the provider may keep generating after the connection closes. */
  readonly mayContinue: boolean;
  /** Whether a strict limit applies, so the charge must not be lower than the bill. */
  readonly isStrict: boolean;
  readonly ranMs: number;
};

/** The estimated and actual cost of one model call. */
export interface MeteredModelCall {
  readonly cost: CallCost;
  readonly metering: Metering;
  /** Whether the dollar amount in `cost` is based on a guessed price. */
  readonly isPriceGuessed?: boolean | undefined;
  /** The call's output cap, which may be lowered. Undefined if the request cannot be changed. */
  readonly output?: OutputCap | undefined;
  /** Whether the cost cannot be capped, so that strict limits must deny the call. */
  readonly isUnbounded?: boolean | undefined;
  /** Why the cost is unreadable or unbounded, and the fix. See `DecideRequest.why`. */
  readonly why?: string | undefined;
  readonly isWithoutTokens?: boolean;
  /**
   * Whether the cost is known from the request alone. If so, `guessed` is exact once the provider has accepted the
   * call.
   */
  readonly isExact?: boolean;
  /**
   * Meters the provider's report and trains the estimator. `error` is undefined if the estimator cannot learn from the
   * report. Set `isCut` if the response ended at an output cap that Flyball imposed.
   */
  reported(
    usage: Usage,
    isCut?: boolean,
  ): { readonly use: MeteredUsage; readonly error: EstimateError | undefined };
  /**
   * Returns the progress of the call. `ranMs` is the time since the call was allowed, and `outputBytes` is the output
   * seen so far. With `leastTokens`, only that much output counts as used, and the rest of the estimate is only reserved,
   * so that an estimate cannot exhaust a budget. See also `guessed`.
   */
  progress(outputBytes: number, ranMs: number, mostOutput?: number, leastTokens?: number): MeteredProgress;
  /**
   * Returns the usage of this much output alone, at the price of text. Absent if ending the call would save nothing,
   * because its output is not streamed as it is generated.
   */
  readonly produced?: ((outputTokens: number) => MeteredUsage) | undefined;
  /**
   * Estimates the usage of a call without a complete report; `cut` is the partial report, if any.
   * - Input: as in `cut`, or else the whole estimate (p99), so that a caller gains nothing by disconnecting early.
   * - Output: the larger of the output in `cut` and the output seen. For a non-streaming or background response it is
   *   at least the expected output, because such a response may not show everything that was generated. If such a
   *   response reports only some of its choices, each byte counts as a token. Only a report can exceed `mostOutput`.
   *
   * With `cutOff`, the output also includes what the provider may bill without having sent it:
   *
   * | | the provider stops | it may continue |
   * |---|---|---|
   * | learned limits | the thinking before the first output | the reservation of a call that has got this far |
   * | strict limits | the most that a model can generate in `ranMs` | the whole output cap |
   *
   * Under strict limits, unreported input counts as it was reserved.
   */
  guessed(outputBytes: number, cut?: Usage, mostOutput?: number, cutOff?: CutOff): MeteredUsage;
}

/** The request attributes that affect the cost, or how much of the output is visible in the response. */
export type MeterRequestFacts = Pick<RequestFacts, 'stream' | 'background' | 'output'> & {
  readonly body: { readonly length: number } | undefined;
  /** Whether the request goes to a regional endpoint, which has a surcharge. */
  readonly isRegional: boolean;
  readonly seller?: Seller | undefined;
  /** See `PricedCall.mayBeSelfHosted`. */
  readonly mayBeSelfHosted?: boolean | undefined;
};

/**
 * Prices and estimates calls.
 *
 * @example
 * const metered = meter.open(call, request, 'review');
 * // Reserve `metered.cost` and forward the call, then settle it with:
 * const charge = usage === undefined ? metered.guessed(outputBytes) : metered.reported(usage).use;
 */
export interface Meter {
  /** Starts to meter a call. `request` is the HTTP request that carries it. */
  open(call: CallFacts, request: MeterRequestFacts, agent: string): MeteredModelCall;
}
