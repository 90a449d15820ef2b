// Lowers a call's output cap (`max_tokens`) so that the call fits the remaining capacity of its strict limits.

import {
  type CallCost,
  KNOWN_LEARNED,
  KNOWN_STRICT,
  type OutputCap,
  type OutputPrice,
  STRICT,
} from '../call/cost.ts';
import { UNIT_INDEX, WITH_CACHE_READS } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import type { RoomTime } from '../chain/demand-calculator.ts';
import type { Engine } from '../chain/engine.ts';

/** A call's cost and its output cap. The cap is present only if it may be lowered. */
export type CappedCall = { readonly cost: CallCost; readonly output?: OutputCap | undefined };

/** The output cap to send with a call, and the cost that the call cannot exceed under that cap. */
export type SentCap = { readonly tokens: number; readonly cost: CallCost };

/**
 * Returns the output cap to send with the call under these limits, or undefined if the request can be forwarded
 * unchanged.
 */
export function sentCapOf({ cost, output }: CappedCall, { whole, capped }: Chain): SentCap | undefined {
  if (output === undefined || output.isKept || (whole?.capped ?? capped).length === 0) return undefined;
  return { tokens: output.tokens, cost };
}

/**
 * Returns the call with the largest output cap that currently fits its strict limits. If no useful cap fits, the
 * returned call has the smallest useful cap and still exceeds the limits.
 */
export function fitOutput<T extends CappedCall>(call: T, engine: Engine, chain: Chain, nowMs: number): T {
  const { cost } = call;
  if (call.output === undefined || engine.hasRoom(chain, cost, 'now', nowMs)) return call;
  // These fields may be computed on access, so read them once.
  const { tokens: most, leastBeside, price } = call.output;
  const fits = (tokens: number, room: RoomTime = 'now'): boolean =>
    engine.hasRoom(chain, costWith(cost, price, tokens), room, nowMs);
  const least = fits(leastBeside, 'later') ? leastBeside : call.output.least;
  return lowerOutput(call, fits(least) ? largest(least, most, fits) : least);
}

/**
 * Returns the call with the largest output cap for which `fits` accepts the cost. The cap is never lower than `least`.
 */
export function largestCap<T extends CappedCall>(
  call: T,
  least: number,
  fits: (cost: CallCost) => boolean,
): T {
  const { cost, output } = call;
  if (output === undefined || fits(cost)) return call;
  const { tokens: most, price } = output;
  return lowerOutput(
    call,
    largest(least, most, (tokens) => fits(costWith(cost, price, tokens))),
  );
}

/** Returns the call with its output cap lowered to at most `tokens`. */
export function lowerOutput<T extends CappedCall>(call: T, tokens: number): T {
  const { cost, output } = call;
  if (output === undefined || tokens >= output.tokens) return call;
  const { least, leastBeside, price } = output;
  return {
    ...call,
    cost: costWith(cost, price, tokens),
    output: {
      tokens,
      least: Math.min(least, tokens),
      leastBeside: Math.min(leastBeside, tokens),
      isKept: false,
      price,
    },
  };
}

/**
 * Returns the call's cost if its output is capped at `tokens`. Strict amounts are rounded up, and known amounts are
 * rounded down.
 */
function costWith(
  cost: CallCost,
  { inputMicros, outputMicrosPerMTok }: OutputPrice,
  tokens: number,
): CallCost {
  const capped = Array.from(cost);
  const at = (unit: keyof typeof UNIT_INDEX, block: number): number => cost[block + UNIT_INDEX[unit]] ?? 0;
  const outputMicros = (tokens * outputMicrosPerMTok) / 1e6;
  const micros = Math.ceil(inputMicros + outputMicros);
  capped[STRICT + UNIT_INDEX.OutputTokens] = tokens;
  capped[STRICT + UNIT_INDEX.USD] = micros;
  capped[KNOWN_STRICT + UNIT_INDEX.OutputTokens] = tokens;
  for (const { InputTokens, TotalTokens } of [UNIT_INDEX, WITH_CACHE_READS]) {
    capped[STRICT + TotalTokens] = (cost[STRICT + InputTokens] ?? 0) + tokens;
    capped[KNOWN_STRICT + TotalTokens] = (cost[KNOWN_LEARNED + TotalTokens] ?? 0) + tokens;
  }
  capped[KNOWN_STRICT + UNIT_INDEX.USD] = Math.min(
    micros,
    at('USD', KNOWN_LEARNED) + Math.floor(outputMicros),
  );
  return capped;
}

/**
 * Finds the largest integer that `fits` accepts, by binary search. `fitting` must be accepted, and `tooLarge` must not.
 */
function largest(fitting: number, tooLarge: number, fits: (tokens: number) => boolean): number {
  let [low, high] = [fitting, tooLarge];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}
