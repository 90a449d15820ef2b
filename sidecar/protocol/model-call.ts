// Builds the `CallFacts` of a model call.

import type { CallFacts } from './protocol.ts';
import { toTier } from './tier.ts';

/**
 * Builds a model call from the attributes parsed from its body. Adds the fields that all model calls share, and
 * normalizes the tier.
 */
export function toModelCall(parsed: Omit<CallFacts, 'kind' | 'tools' | 'args'>): CallFacts {
  return { ...parsed, tier: toTier(parsed.tier), kind: 'LLM', tools: NO_TOOLS, args: undefined };
}

const NO_TOOLS: readonly string[] = [];
