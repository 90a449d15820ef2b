// Lowers the output cap of a call (`max_tokens`) to what its strict limits have left.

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

/** A call's cost, and its output cap if that may be lowered. */
export type CappedCall = { readonly cost: CallCost; readonly output?: OutputCap | undefined };

/** The output cap that must be sent with a call, and the cost that it guarantees. */
export type SentCap = { readonly tokens: number; readonly cost: CallCost };

/**
 * The output cap that must be sent with the call under these limits; undefined if the request can be forwarded
 * unchanged.
 */
export function sentCapOf({ cost, output }: CappedCall, { whole, capped }: Chain): SentCap | undefined {
  if (output === undefined || output.isKept || (whole?.capped ?? capped).length === 0) return undefined;
  return { tokens: output.tokens, cost };
}

/**
 * Returns the call with the largest output cap that currently fits its strict limits. If no useful cap fits, returns it
 * with the smallest useful cap, which still exceeds the limits.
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

/** The call with the largest cap whose cost `fits`, but at least `least`. */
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

/** The call with a cap of at most `tokens`. */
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

/** The cost with a cap of `tokens`. Strict amounts are rounded up, known amounts down. */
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

/** Binary search for the largest whole number that fits. `fitting` fits and `tooLarge` does not. */
function largest(fitting: number, tooLarge: number, fits: (tokens: number) => boolean): number {
  let [low, high] = [fitting, tooLarge];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}
