// Estimates the usage of a model call that ended without a complete report. `MeteredModelCall.guessed` has the rules.

import { totalInputTokens } from '../../../core/call/counted-tokens.ts';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import type { Usage } from '../../../core/call/usage.ts';
import type { EstimateInput, Estimator } from '../../../core/estimate/estimator.ts';
import { seenOutputTokens } from '../../../core/estimate/seen-output.ts';
import { atHighestRates } from '../../../core/prices/media-bill.ts';
import type { Price } from '../../../core/prices/price.ts';
import { type ServiceClass, strictUsageOf } from '../../../core/prices/spend.ts';
import type { CutOff } from './meter.ts';

/** The attributes of the call that do not depend on how it ended. */
type GuessedCall = {
  readonly estimator: Estimator;
  readonly input: EstimateInput;
  readonly estimate: TokenEstimate;
  readonly price: Price | undefined;
  readonly service: ServiceClass;
  /** Whether the response streams the output as it is generated. */
  readonly showsOutput: boolean;
  /** The time until the first output. */
  readonly silentMs: number;
};

/** The arguments of `MeteredModelCall.guessed`. */
type Observed = {
  readonly outputBytes: number;
  readonly cut: Usage | undefined;
  readonly mostOutput: number | undefined;
  readonly cutOff: CutOff | undefined;
};

/** The minimum delay before the first output that counts as thinking. A shorter delay is the provider's latency. */
const MIN_THINKING_MS = 5_000;

/** The assumed upper bound of a model's speed: 1,000 tokens a second. */
const MAX_TOKENS_PER_MS = 1;

/** Returns the usage to charge. */
export function guessUsage(call: GuessedCall, { outputBytes, cut, mostOutput, cutOff }: Observed): Usage {
  const { estimator, input, estimate, price, service } = call;
  const seen = seenOutputTokens(outputBytes);
  const shown = call.showsOutput ? seen : guessPlainOutput(outputBytes, estimator.expectedOutput(input), cut);
  const output = Math.max(shown, cutOff === undefined ? 0 : guessBilledOutput(call, seen, cutOff));
  const usage = {
    ...cut,
    ...guessInput(estimate, cutOff?.isStrict ? cut : withUnreportedCacheReads(call, cut)),
    parts: undefined,
    tier: cut === undefined ? service.tier : cut.tier,
    outputTokens: Math.max(cut?.outputTokens ?? 0, Math.min(output, obeyedCap(mostOutput, outputBytes))),
  };
  if (cutOff?.isStrict && !hasInput(cut))
    return { ...usage, ...strictUsageOf(price, estimate.strict.input, usage.outputTokens, service) };
  return price ? atHighestRates(price, usage, false) : usage;
}

/**
 * Estimates the billed output of a call that was cut off after `seen` tokens. The estimate includes output that the
 * provider generated but did not send.
 */
function guessBilledOutput(
  call: GuessedCall,
  seen: number,
  { mayContinue, isStrict, ranMs }: CutOff,
): number {
  const { estimator, input, estimate, silentMs } = call;
  const { choices = 1 } = input;
  const cap = estimate.strict.output;
  // A stream shows only part of the model's thinking, or none of it. The elapsed time is therefore the only upper
  // bound.
  if (isStrict)
    return mayContinue ? cap : Math.min(cap, seen + Math.ceil(ranMs * MAX_TOKENS_PER_MS * choices));
  const thinking = silentMs < MIN_THINKING_MS ? 0 : estimator.unseenOutput(input, silentMs);
  const written = Math.max(seen, Math.min(cap, seen + thinking));
  return mayContinue ? estimator.outputToReserve(input, written) : written;
}

/** The assumed maximum size of a token, in bytes. This is four times the size of a typical token in prose. */
const MAX_BYTES_PER_TOKEN = 16;

/**
 * Returns the output cap, as an upper bound for the output estimate. Returns Infinity if there is no cap, or if the
 * response is so long that the server must have ignored the cap.
 */
export function obeyedCap(cap: number | undefined, outputBytes: number): number {
  return cap !== undefined && outputBytes <= cap * MAX_BYTES_PER_TOKEN ? cap : Number.POSITIVE_INFINITY;
}

/**
 * Estimates the output tokens of a response that may not show everything the model generated. Nothing is hidden if the
 * response merely lacks usage reports for some choices.
 */
function guessPlainOutput(outputBytes: number, expected: number, cut: Usage | undefined): number {
  return cut?.summedChoices === 'some' ? outputBytes : Math.max(seenOutputTokens(outputBytes), expected);
}

/** Corrects a partial report from a provider that reports cache reads only at the end of a stream. */
function withUnreportedCacheReads(
  { estimator, input }: GuessedCall,
  cut: Usage | undefined,
): Usage | undefined {
  if (cut === undefined || cut.cacheReadTokens + cut.cacheWriteTokens > 0) return cut;
  const cacheReadTokens = estimator.unreportedCacheReads(input, cut.inputTokens);
  return { ...cut, inputTokens: cut.inputTokens - cacheReadTokens, cacheReadTokens };
}

/** Estimates a call's input, using the partial report `cut` if there is one. */
function guessInput(
  { typical }: TokenEstimate,
  cut: Usage | undefined,
): Pick<Usage, 'inputTokens' | 'cacheReadTokens' | 'cacheWriteTokens'> {
  if (!hasInput(cut))
    return { inputTokens: typical.input, cacheReadTokens: typical.cacheReads, cacheWriteTokens: 0 };
  const { inputTokens, cacheReadTokens, cacheWriteTokens } = cut;
  // If only some choices reported usage, the unreported prompts may be longer than the reported ones.
  const least = cut.summedChoices === 'some' ? typical.input - cacheReadTokens : 0;
  return { inputTokens: Math.max(inputTokens, least), cacheReadTokens, cacheWriteTokens };
}

/** Whether a partial report has an input count. Gateways report an input of 0 until the response ends. */
function hasInput(cut: Usage | undefined): cut is Usage {
  return cut !== undefined && totalInputTokens(cut) > 0;
}
