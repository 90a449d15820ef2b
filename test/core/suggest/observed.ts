// Logged calls with default values.

import type { ObservedCall } from '../../../core/suggest/observed-call.ts';

/** A model call of agent `a` at this time. */
export function observed(atMs: number, given: Partial<ObservedCall> = {}): ObservedCall {
  return {
    atMs,
    kind: 'LLM',
    tenant: 't',
    agent: 'a',
    user: 'u',
    session: undefined,
    tool: 'unknown',
    model: 'm',
    ...given,
  };
}
