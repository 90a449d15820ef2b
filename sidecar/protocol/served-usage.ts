// Merges an answer's usage with its other fields that affect the price.

import type { Usage } from '../../core/call/usage.ts';

/**
 * The answer's id, the model and tier that served it, and its searches. Each is undefined if the answer does not report
 * it.
 */
export type Served = Pick<Usage, 'id' | 'model' | 'tier' | 'webSearches' | 'fileSearches'>;

/** Adds these fields to the usage. A model, tier or web search count in the usage itself takes precedence. */
export function servedUsage(usage: Usage | undefined, served: Served): Usage | undefined {
  const { id, model, tier, webSearches = 0, fileSearches = 0 } = served;
  const whole = usage && { ...usage, id, model: usage.model ?? model, tier: usage.tier ?? tier };
  if (whole === undefined || (webSearches <= 0 && fileSearches === 0)) return whole;
  return { ...whole, webSearches: whole.webSearches ?? Math.max(0, webSearches), fileSearches };
}
