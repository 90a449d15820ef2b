// The limits of a call as response headers: RateLimit-Policy, RateLimit, flyball-warning.

import { windowSecondsOf } from '../../../core/bucket/bucket-shape.ts';
import {
  type LimitText,
  type RateLimitState,
  toLimitText,
  toRateLimitFields,
} from '../../../core/denial/rate-limit-fields.ts';
import { limitName } from '../../../core/denial/violation.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { LimitStatus } from '../../../core/view/limit-status.ts';

/** Maximum number of limits listed in one response, tightest first. */
const MAX_LIMITS = 4;

const texts = new WeakMap<LimitRule, LimitText>();

/** Appends the headers for these limits. Limits of Shadow policies are omitted. */
export function appendLimitHeaders(headers: string[], limitStatuses: readonly LimitStatus[]): void {
  const enforced = limitStatuses.filter(({ rule }) => !rule.shadow);
  if (enforced.length === 0) return;
  const fields = toRateLimitFields(tightest(enforced).map(toState));
  headers.push('ratelimit-policy', fields.policy, 'ratelimit', fields.rateLimit);
  if (fields.warning !== '') headers.push('flyball-warning', fields.warning);
}

/** Picks the tightest window of each limit, and sorts the tightest limits first. */
function tightest(limitStatuses: readonly LimitStatus[]): readonly LimitStatus[] {
  if (limitStatuses.length === 1) return limitStatuses;
  const picked: LimitStatus[] = [];
  for (const limitStatus of limitStatuses) insert(picked, limitStatus);
  return picked;
}

/** An insertion sort that keeps only the first MAX_LIMITS, so the work for each limit is constant. */
function insert(picked: LimitStatus[], limitStatus: LimitStatus): void {
  if (picked.length === MAX_LIMITS && (picked.at(-1)?.usedPercent ?? 0) >= limitStatus.usedPercent) return;
  const same = indexOfLimit(picked, limitStatus.rule);
  if (same >= 0) {
    if ((picked[same]?.usedPercent ?? 0) >= limitStatus.usedPercent) return;
    picked.splice(same, 1);
  }
  let at = picked.push(limitStatus) - 1;
  for (; at > 0; at--) {
    const before = picked[at - 1];
    if (before === undefined || before.usedPercent >= limitStatus.usedPercent) break;
    picked[at] = before;
  }
  picked[at] = limitStatus;
  if (picked.length > MAX_LIMITS) picked.pop();
}

function indexOfLimit(picked: readonly LimitStatus[], rule: LimitRule): number {
  const { name } = textOf(rule);
  for (let at = 0; at < picked.length; at++) {
    const other = picked[at]?.rule;
    if (other !== undefined && textOf(other).name === name) return at;
  }
  return -1;
}

function toState({ rule, remaining, usedPercent, resetMs }: LimitStatus): RateLimitState {
  return {
    text: textOf(rule),
    remaining,
    resetSeconds: Number.isFinite(resetMs) && rule.shape.windowMs > 0 ? resetMs / 1_000 : undefined,
    warnUsedPercent: usedPercent >= (rule.warnAt[0] ?? Number.POSITIVE_INFINITY) ? usedPercent : undefined,
  };
}

function textOf(rule: LimitRule): LimitText {
  let text = texts.get(rule);
  if (text === undefined) {
    text = toLimitText({
      name: limitName(rule.policy, rule.limit),
      unit: rule.unit,
      quota: rule.quota,
      windowSeconds: windowSecondsOf(rule.shape),
    });
    texts.set(rule, text);
  }
  return text;
}
