// The events of a call, for the decision log, the metrics and the usage totals.

import type { BudgetNote } from '../../core/budget-notes/budget-note.ts';
import type { Call } from '../../core/call/call.ts';
import type { CallCost } from '../../core/call/cost.ts';
import type { ModelUsage } from '../../core/call/other-models.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { Denial, Reason } from '../../core/denial/denial.ts';
import type { EstimateError } from '../protocol/meter/meter.ts';
import type { Waited } from './waited.ts';

/** One decision, reported once per call. */
export type DecidedCall = {
  readonly id: string;
  readonly call: Call;
  readonly revision: number;
  /** The denial, or undefined if the call is allowed. */
  readonly denial: Denial | undefined;
  /** The limits that an allowed call was charged to, and its cost; undefined for a denial. */
  readonly charged: { readonly chain: Chain; readonly cost: CallCost } | undefined;
  /** The denial that Shadow policies would have caused for an allowed call, if any. */
  readonly shadow: Denial | undefined;
  readonly waited: Waited;
  /** The output cap in tokens, if a strict limit imposed one. Undefined if the call keeps its own cap, or is denied. */
  readonly outputCap?: number | undefined;
  /** The model substitution; undefined if no policy, enforced or Shadow, changes the model. */
  readonly modelChange?: ModelChange | undefined;
  readonly budgetNote?: BudgetNote | undefined;
  /**
   * How long the decision took, in fractional milliseconds. It is measured from the arrival of the last request byte
   * needed to decide, and excludes holds.
   */
  readonly decidingMs: number;
};

/**
 * A call that was never decided, because its caller disconnected while it was held. It is reported instead of a
 * decision.
 */
export type AbandonedCall = Pick<DecidedCall, 'id' | 'call' | 'revision' | 'waited'>;

/** A decided call or an abandoned call. An abandoned call lacks the decision fields. */
export type ConcludedCall = AbandonedCall & Partial<DecidedCall>;

/** How an allowed call ended. */
export type CallOutcome =
  | 'complete'
  | 'client-abort'
  /** The upstream failed after its first byte. */
  | 'upstream-broken'
  /** The upstream was unreachable, or failed before its first byte. */
  | 'upstream-failed'
  /** The sidecar ended the call, because of a shutdown, a stop or an overrun of a budget. */
  | 'shutdown';

/** The end of an allowed call, reported once. */
export type SettledCall = {
  readonly id: string;
  readonly call: Call;
  readonly chain: Chain;
  readonly outcome: CallOutcome;
  /**
   * The HTTP status sent to the caller, or 0 if none was sent. It comes from the upstream, or from the sidecar if the
   * upstream failed before responding.
   */
  readonly status: number;
  /** Why the upstream failed, or why the sidecar ended the call. */
  readonly failure: Reason | undefined;
  /** The upstream's host and what went wrong there, if it failed before its response began. */
  readonly failedAt?: { readonly host: string; readonly detail: string } | undefined;
  /** Tokens charged; undefined for calls that were charged none. */
  readonly usage: Usage | undefined;
  /** The cost in millionths of a dollar; undefined if the model has no price. */
  readonly spendMicros: number | undefined;
  /**
   * Whether `spendMicros` is based on a guessed price. This depends on the response, so it may differ from the flag on
   * `call`.
   */
  readonly isPriceGuessed?: boolean | undefined;
  /** Whether the call may have cost more than `spendMicros`, by an amount that Flyball cannot price. */
  readonly isCostUnknown?: boolean | undefined;
  /**
   * `usage` and `spendMicros`, broken down by model. Set if the call could run several models and the response reports
   * which ones ran.
   */
  readonly byModel?: readonly ModelUsage[] | undefined;
  /** True when the tokens are our estimate, not the provider's report. */
  readonly estimated: boolean;
  /** The error of the token estimate; undefined if the provider reported no usage. */
  readonly estimateError: EstimateError | undefined;
  /** Whether the response was truncated at the output cap set by a strict limit. */
  readonly isCut?: boolean;
  /** True if the usage is not known yet. It is reported later with `isAddition` set, perhaps by another process. */
  readonly isDeferred?: boolean;
  /** True if this is additional usage for a call that was already reported as finished. */
  readonly isAddition?: boolean;
  /** The time from the decision to the end of the call. */
  readonly durationMs: number;
};

/** Returns the call's entire spend if its price was guessed, and 0 otherwise. */
export function guessedMicrosOf({ isPriceGuessed, spendMicros = 0 }: SettledCall): number {
  return isPriceGuessed ? spendMicros : 0;
}

/**
 * Observes calls. Methods run synchronously on the request path, so they must not throw and should defer any work that
 * can wait.
 *
 * @example Add up the spend of settled calls.
 * ```ts
 * let totalMicros = 0;
 * const observer: CallObserver = {
 *   decided: () => {},
 *   abandoned: () => {},
 *   settled: ({ spendMicros = 0 }) => {
 *     totalMicros += spendMicros;
 *   },
 * };
 * ```
 */
export interface CallObserver {
  decided(call: DecidedCall): void;
  abandoned(call: AbandonedCall): void;
  settled(call: SettledCall): void;
}
