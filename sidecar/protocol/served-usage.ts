// What an answer says beside its usage, and what decides the price of it.

import type { Usage } from '../../core/call/usage.ts';

/** Who served a call and how, the id of the answer and the searches that it shows; undefined where the answer does not say it. */
export type Served = Pick<Usage, 'id' | 'model' | 'tier' | 'webSearches' | 'fileSearches'>;

/** The usage with what is said of it elsewhere in the answer. What the usage says itself stays. */
export function servedUsage(usage: Usage | undefined, served: Served): Usage | undefined {
  const { id, model, tier, webSearches = 0, fileSearches = 0 } = served;
  const whole = usage && { ...usage, id, model: usage.model ?? model, tier: usage.tier ?? tier };
  if (whole === undefined || (webSearches <= 0 && fileSearches === 0)) return whole;
  return { ...whole, webSearches: whole.webSearches ?? Math.max(0, webSearches), fileSearches };
}
