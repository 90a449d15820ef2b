// The state of a share that persists across restarts. Invariant: it is written ahead of spending, and never records
// more units than the sidecar has. It includes a margin, so that most calls and replies need no write.

import { type Call, CLEAN_ID, UNKNOWN } from '../../call/call.ts';
import { isFixedPart } from '../../call/custom-parts.ts';
import { keyOf } from '../../key/key.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { type SharedCall, toFullCall } from '../protocol/shared-call.ts';
import type { SharedLimit } from '../protocol/shared-limit.ts';
import type { SavedAllowance } from './fallback-allowance.ts';
import type { SidecarTuning } from './tuning.ts';

/** A sidecar's state for one bucket. */
export type ShareState = SavedAllowance & {
  readonly level: number;
  /** For a slow limit, the unacknowledged units that were spent or refilled while disconnected. */
  readonly spent: number;
  /** For a budget: the end of the period that the units belong to. */
  readonly periodEndMs: number;
  /** The size of the whole bucket when the units were leased. Earlier versions did not save it. */
  readonly burst?: number;
};

export type SavedShare = ShareState & {
  /**
   * Identifies the bucket. The elements are the rule id, the key's trust level, the verified user (or ''), and the
   * values of `per`.
   */
  readonly bucket: readonly string[];
};

/** The fields of a call that identify the sidecar. */
export type SidecarFields = Pick<SharedCall, 'tenant' | 'agent' | 'pod'>;

/** The state to save for a share, with a safety margin. */
export function aheadOf(
  state: ShareState,
  { isSlow, fillMs }: SharedLimit,
  tuning: SidecarTuning,
): ShareState {
  const ofFast = state.isLightlyUsed && fillMs >= tuning.minSavedFillMs ? tuning.savedFast : 0;
  const level = Math.floor(Math.max(0, state.level) * (isSlow ? tuning.savedSlow : ofFast));
  return {
    ...state,
    allowance: tuning.savedAllowance * state.allowance,
    level,
    spent: spentAhead(state.spent, tuning),
  };
}

/** The amount to save for spent units, with a safety margin. */
export function spentAhead(units: number, tuning: SidecarTuning): number {
  return Math.floor(units / tuning.savedSlow);
}

/** Whether restarting from `saved` would restore more than the sidecar has. */
export function isTooMuch(saved: ShareState | undefined, state: ShareState): boolean {
  if (state.spent > (saved?.spent ?? 0)) return true;
  if (saved === undefined) return false;
  if (saved.level > 0 && (saved.burst ?? 0) < (state.burst ?? 0)) return true;
  return (
    saved.allowance > state.allowance ||
    saved.level > Math.max(0, state.level) ||
    saved.validityMs < state.validityMs
  );
}

/** Whether restarting from `saved` would restore much less than restarting from `ahead`. */
export function isTooLittle(
  saved: ShareState | undefined,
  ahead: ShareState,
  tuning: SidecarTuning,
): boolean {
  if (saved === undefined) return ahead.allowance + ahead.level > 0;
  const isOther =
    saved.spent > 2 * ahead.spent ||
    saved.validityMs > ahead.validityMs ||
    saved.periodEndMs !== ahead.periodEndMs;
  if (saved.burst !== ahead.burst) return true;
  return (
    isOther || 2 * saved.allowance < ahead.allowance || saved.level < tuning.savedAllowance * ahead.level
  );
}

/** The name under which a call's bucket is saved. */
export function bucketOf(rule: LimitRule, call: Call): readonly string[] {
  const { trust, verifiedUser = '', values } = keyOf(rule, call);
  return [rule.id, trust, verifiedUser, ...values];
}

/**
 * Builds a synthetic call from this sidecar that maps to the saved bucket. Returns undefined if no such call is
 * possible.
 */
export function callFor(
  bucket: readonly string[],
  rule: LimitRule,
  { tenant, agent, pod }: SidecarFields,
): Call | undefined {
  const [, , verifiedUser = '', ...values] = bucket;
  const named = rule.per.map((part, at) => [part, values[at] ?? UNKNOWN] as const);
  const custom = named.filter(([part]) => !isFixedPart(part));
  const call = {
    agent,
    user: verifiedUser || UNKNOWN,
    userVerified: verifiedUser !== '',
    session: pod,
    tool: UNKNOWN,
    model: UNKNOWN,
    upstream: UNKNOWN,
    ...Object.fromEntries(named.filter(([part]) => isFixedPart(part))),
    ...(custom.length > 0 && { keys: Object.fromEntries(custom) }),
    tenant,
    pod,
  };
  if (![call.user, ...values].every((value) => CLEAN_ID.test(value))) return undefined;
  return [true, false]
    .flatMap((agentListed) =>
      [false, true].map((podSession) => toFullCall({ ...call, agentListed, podSession })),
    )
    .find((each) => bucketOf(rule, each).join('\n') === bucket.join('\n'));
}
