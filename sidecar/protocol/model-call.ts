// The facts of a call to a model.

import type { CallFacts } from './protocol.ts';

/** Completes the facts parsed from a body with the fields that all model calls share. */
export function toModelCall(parsed: Omit<CallFacts, 'kind' | 'tools' | 'args'>): CallFacts {
  return { ...parsed, kind: 'LLM', tools: NO_TOOLS, args: undefined };
}

const NO_TOOLS: readonly string[] = [];
