// Adds up the usage of two results of one call.

import type { MediaTokens, Usage } from '../../../../core/call/usage.ts';
import { NO_TOKENS } from '../../../../core/price/quote.ts';

/** The sum of the token counts, and of the image tokens among them. */
export function addUsage(a: Usage, b: Usage): Usage {
  return {
    ...addTokens(a, b),
    cacheWriteTokens: a.cacheWriteTokens + b.cacheWriteTokens,
    media: { image: addTokens(a.media?.image ?? NO_TOKENS, b.media?.image ?? NO_TOKENS) },
  };
}

function addTokens(a: MediaTokens, b: MediaTokens): MediaTokens {
  return {
    inputTokens: a.inputTokens + b.inputTokens,
    cacheReadTokens: a.cacheReadTokens + b.cacheReadTokens,
    outputTokens: a.outputTokens + b.outputTokens,
  };
}
