// What persists of one share across restarts. It is written ahead: never more than the sidecar has, and so much less that most calls and
// answers need no write.

import { type Call, CLEAN_ID, UNKNOWN } from '../../call/call.ts';
import { keyOf } from '../../key/key.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { type SharedCall, toWholeCall } from '../protocol/shared-call.ts';
import type { SharedLimit } from '../protocol/shared-limit.ts';
import type { KeptPart } from './held-part.ts';

/** So much is kept of a part, of the units of a slow limit, and of those of a lightly used other one. */
const KEPT_PART = 0.8;
const KEPT_SLOW = 15 / 16;
const KEPT_FAST = 0.5;
/** Of a limit that fills faster no units are kept. */
const LEAST_FILL_MS = 10_000;

/** What a sidecar has of one bucket. */
export type ShareState = KeptPart & {
  readonly level: number;
  /** Of a slow limit: what was spent or refilled while the sidecar was cut off, and no owner knows. */
  readonly spent: number;
  /** Of a budget: the period that the units are of. */
  readonly periodEndMs: number;
};

export type KeptShare = ShareState & {
  /** The id of the rule, how far the key is trusted, its verified user or '', and the values of `per`. */
  readonly bucket: readonly string[];
};

/** The sidecar as its calls name it. */
export type Self = Pick<SharedCall, 'tenant' | 'agent' | 'pod'>;

/** What to keep of a share that stands so. */
export function aheadOf(state: ShareState, { isSlow, fillMs }: SharedLimit): ShareState {
  const ofFast = state.isCalm && fillMs >= LEAST_FILL_MS ? KEPT_FAST : 0;
  const level = Math.floor(Math.max(0, state.level) * (isSlow ? KEPT_SLOW : ofFast));
  return { ...state, part: KEPT_PART * state.part, level, spent: spentAhead(state.spent) };
}

/** What to keep of units that are spent. */
export function spentAhead(units: number): number {
  return Math.floor(units / KEPT_SLOW);
}

/** Would a restart with `kept` take more than there is? */
export function isTooMuch(kept: ShareState | undefined, state: ShareState): boolean {
  if (state.spent > (kept?.spent ?? 0)) return true;
  if (kept === undefined) return false;
  return kept.part > state.part || kept.level > Math.max(0, state.level) || kept.goodMs < state.goodMs;
}

/** Would it take much less than with `ahead`? */
export function isTooLittle(kept: ShareState | undefined, ahead: ShareState): boolean {
  if (kept === undefined) return ahead.part + ahead.level > 0;
  const isOther =
    kept.spent > 2 * ahead.spent || kept.goodMs > ahead.goodMs || kept.periodEndMs !== ahead.periodEndMs;
  return isOther || 2 * kept.part < ahead.part || kept.level < KEPT_PART * ahead.level;
}

/** Which bucket a call has under a rule, as it is kept. */
export function bucketOf(rule: LimitRule, call: Call): readonly string[] {
  const { trust, verifiedUser = '', values } = keyOf(rule, call);
  return [rule.id, trust, verifiedUser, ...values];
}

/** A call of this sidecar that has that bucket; undefined where it can make none. */
export function callFor(
  bucket: readonly string[],
  rule: LimitRule,
  { tenant, agent, pod }: Self,
): Call | undefined {
  const [, , verifiedUser = '', ...values] = bucket;
  const call = {
    ...{ agent, user: verifiedUser || UNKNOWN, userVerified: verifiedUser !== '' },
    ...{ session: pod, tool: UNKNOWN, model: UNKNOWN, upstream: UNKNOWN },
    ...Object.fromEntries(rule.per.map((part, at) => [part, values[at] ?? UNKNOWN])),
    ...{ tenant, pod },
  };
  if (![call.user, ...values].every((value) => CLEAN_ID.test(value))) return undefined;
  return [true, false]
    .map((agentListed) => toWholeCall({ ...call, agentListed }))
    .find((each) => bucketOf(rule, each).join('\n') === bucket.join('\n'));
}
