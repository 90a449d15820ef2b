// The models that a request can run in addition to the requested one, and the usage of each.

import type { CountedTokens } from './counted-tokens.ts';
import type { Usage } from './usage.ts';

/**
 * The role of an additional model in a request.
 *
 * - fallback: it may generate the response instead of the requested model, in which case the response names it.
 * - helper: it may run as a tool, such as an advisor. The response reports its usage separately.
 * - unreported-helper: like a helper, but the response does not report whether it ran.
 */
export type ModelRole = 'fallback' | 'helper' | 'unreported-helper';

/** `model` is UNREADABLE_MODEL if the provider chooses it, or if its name cannot be read. */
export type OtherModel = { readonly model: string; readonly role: ModelRole };

/** One model's portion of a call's usage. The portions add up to the call's total cost. */
export type ModelUsage = {
  /** The model's name in the request; undefined if the response names none of the request's models. */
  readonly requested: string | undefined;
  /** The model's name in the response, if it has one. */
  readonly served: string | undefined;
  /** Whether this is an auxiliary model rather than the one that generated the response. */
  readonly isBeside: boolean;
  readonly usage: Usage;
  readonly tokens: CountedTokens;
  readonly spendMicros: number | undefined;
};
