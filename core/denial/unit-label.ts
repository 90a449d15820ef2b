// The external names of each unit: in the machine-readable object, in a sentence, and in the RateLimit fields.

import type { Unit } from '../call/unit.ts';

/**
 * The three names of a unit. Amounts are shown in the unit's smallest denomination, except in human-readable sentences.
 */
export type UnitLabel = {
  /** The name in the Backpressure object. It includes the denomination: `cost_micros`, `compute_ms`. */
  readonly wire: string;
  /** The plural name used in sentences. */
  readonly words: string;
  /**
   * The `qu` parameter of RateLimit-Policy. Only `requests` and `concurrent-requests` are registered
   * (draft-ietf-httpapi-ratelimit-headers). Other units have our vendor prefix, so that no client mistakes tokens for
   * requests.
   */
  readonly quotaUnit: string;
};

/** Names of every unit. */
export const UNIT_LABELS: Readonly<Record<Unit, UnitLabel>> = {
  Requests: { wire: 'requests', words: 'requests', quotaUnit: 'requests' },
  ToolCalls: { wire: 'tool_calls', words: 'tool calls', quotaUnit: 'flyball:tool_calls' },
  InputTokens: { wire: 'input_tokens', words: 'input tokens', quotaUnit: 'flyball:input_tokens' },
  OutputTokens: { wire: 'output_tokens', words: 'output tokens', quotaUnit: 'flyball:output_tokens' },
  TotalTokens: { wire: 'total_tokens', words: 'total tokens', quotaUnit: 'flyball:total_tokens' },
  ComputeSeconds: { wire: 'compute_ms', words: 'compute seconds', quotaUnit: 'flyball:compute_ms' },
  Concurrency: { wire: 'concurrency', words: 'concurrent calls', quotaUnit: 'concurrent-requests' },
  Sessions: { wire: 'sessions', words: 'active sessions', quotaUnit: 'flyball:sessions' },
  USD: { wire: 'cost_micros', words: 'dollars', quotaUnit: 'flyball:cost_micros' },
  ArgumentSum: { wire: 'argument_micros', words: 'sum of an argument', quotaUnit: 'flyball:argument_micros' },
};
